/* How an agent makes guests from images, and what it refuses to make. Needs root and /dev/net/tun,
 * and is skipped without. */
#include "tests/unit/peer/root/agent/agent_world.h"

static void environments_are_open(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct result r = env_open(&hosts[i]);
        if (r.err && access("/dev/net/tun", R_OK))
            skip();
        assert_int_equal(r.err, 0);
        close(r.tap);
    }
}

static void on_image(void *arg, int err, const char *detail, const uint8_t hash[HV_HASH_SIZE])
{
    on_done(arg, err, detail);
    memcpy(((struct result *)arg)->d.kernel, hash, HV_HASH_SIZE);
}

static struct result image(struct host *h, const char *name)
{
    struct result r = {.done = false};
    ASK(r, h->hv->ops->image(h->hv, name, on_image, &r));
    return r;
}

static struct result create(struct host *h, const struct hv_description *d, bool only_ask)
{
    struct result r = {.done = false};
    if (only_ask)
        ASK(r, h->hv->ops->can_create(h->hv, d, on_done, &r));
    else
        ASK(r, h->hv->ops->create(h->hv, d, on_restore, &r));
    return r;
}

/* What an enemy may try: an environment that isn't open, none at all, an interface to the outside
 * where none is allowed, and images that this host lacks. */
static void refused_to_make(struct host *h, const struct hv_description *good)
{
    struct hv_description d = *good;
    memset(&d.vifs[0].environment, 0xee, 16); /* not open here */
    assert_int_equal(create(h, &d, false).err, VI_ESTATE);
    memset(&d.vifs[0].environment, 0, 16); /* only an interface to the outside */
    assert_int_equal(create(h, &d, false).err, VI_ESTATE);
    d = *good;
    d.n_vifs = 0;
    assert_int_equal(create(h, &d, false).err, VI_EINVAL);
    d = *good; /* two interfaces to the outside */
    d.n_vifs = 3;
    memcpy(d.vifs[1].mac, "\x06\x01\x01\x01\x01\x01", 6);
    memcpy(d.vifs[2].mac, "\x06\x01\x01\x01\x01\x02", 6);
    assert_int_equal(create(h, &d, false).err, VI_ESTATE);
    d.n_vifs = 2; /* one, on a host whose configuration may name no bridge for it */
    assert_int_equal(create(h, &d, true).err, h == &hosts[1] ? 0 : VI_EUNSUPPORTED);
    d = *good;
    d.kernel[5] ^= 1;
    assert_int_equal(create(h, &d, false).err, VI_ENOTFOUND);
    d = *good;
    d.n_disks = 1;
    d.disks[0] =
        (struct hv_disk){.kind = HV_DISK_IMAGE, .readonly = true, .vdev = "xvda", .hash = {7}};
    assert_int_equal(create(h, &d, true).err, VI_ENOTFOUND);
    d = *good;
    d.target_kb = d.max_kb = 1 << 30;
    assert_int_equal(create(h, &d, false).err, VI_EFULL);
}

static void a_guest_is_made_from_an_image(void **state)
{
    struct host *h = &hosts[1];
    struct hv_description d = {.name = "made",
                               .type = HV_PVH,
                               .vcpus = 1,
                               .target_kb = 64 * 1024,
                               .max_kb = 64 * 1024,
                               .weight = 256,
                               .n_vifs = 1,
                               .has_kernel = true,
                               .kept = true};
    struct result r, un = {.done = false}, off = {.done = false};
    (void)state;
    for (int i = 0; i < 2; i++)
        folder_put(hosts[i].dir, "vmlinuz", "a kernel");
    assert_int_equal(image(h, "nosuch").err, VI_ENOTFOUND);
    for (const char *const *bad = (const char *const[]){"../vmlinuz", ".hidden", "", NULL}; *bad;
         bad++)
        assert_int_equal(image(h, *bad).err, VI_EPROTO);
    r = image(h, "vmlinuz");
    assert_int_equal(r.err, 0);
    memcpy(d.kernel, r.d.kernel, HV_HASH_SIZE);
    d.uuid = id("d1b2c3d4-0000-4000-8000-000000000004");
    d.vifs[0].environment = id(ENV);
    memcpy(d.vifs[0].mac, "\x06\x01\x02\x03\x04\x05", 6);
    refused_to_make(h, &d);
    refused_to_make(&hosts[0], &d);
    assert_int_equal(create(h, &d, true).err, 0);
    r = create(h, &d, false);
    assert_string_equal(r.detail, "");
    assert_int_equal(create(h, &d, false).err, VI_EEXIST); /* its UUID exists here */
    d.uuid.b[0] ^= 1;
    assert_int_equal(create(h, &d, false).err, VI_EEXIST); /* its name and MAC exist here */
    d.uuid.b[0] ^= 1;
    assert_int_equal(ASK(un, h->hv->ops->unpause(h->hv, r.domid, &d.uuid, on_done, &un)), 0);
    assert_int_equal(ASK(off, h->hv->ops->shutdown(h->hv, r.domid, &d.uuid, on_done, &off)),
                     0); /* and then on_poweroff was carried out, so the guest is gone: */
    assert_int_equal(ASK(off, h->hv->ops->shutdown(h->hv, r.domid, &d.uuid, on_done, &off)),
                     VI_ENOTFOUND);
}

static int pause_new(struct host *h, const char *name, const char *uuid, const char *more)
{
    char line[200], answer[64];
    struct result r = {.done = false};
    struct vi_id u = id(uuid);
    snprintf(line, sizeof line, "create name=%s uuid=%s memory=64 maxmem=64 vcpus=1%s", name, uuid,
             more);
    sim(h, line, answer, sizeof answer);
    assert_memory_equal(answer, "ok domid=", 9);

    return ASK(r,
               h->hv->ops->pause(h->hv, (uint32_t)strtoul(answer + 9, NULL, 10), &u, on_done, &r));
}

static void a_guest_with_unknown_cards_is_not_one_without(void **state)
{
    struct host *h = &hosts[0];
    struct agent_bridge none = {.name = "none"};
    struct vi_id e = id(ENV);
    struct result r = env_open(h);
    (void)state;
    if (r.err && access("/dev/net/tun", R_OK))
        skip();
    close(r.tap);

    assert_int_equal(ASK(r, agent_env_bridge(h->client, &e, &none, on_done, &r)), 0);
    assert_int_equal(pause_new(h, "alone", "c1b2c3d4-0000-4000-8000-000000000001", ""), 0);
    assert_int_equal(pause_new(h, "unread", "c1b2c3d4-0000-4000-8000-000000000002", " unread=yes"),
                     VI_ENOTFOUND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(environments_are_open),
        cmocka_unit_test(a_guest_is_made_from_an_image),
        cmocka_unit_test(a_guest_with_unknown_cards_is_not_one_without),
    };
    if (geteuid() != 0) {
        printf("test_agent_create needs root: skipped\n");
        return 0;
    }
    return cmocka_run_group_tests(tests, setup, teardown);
}
