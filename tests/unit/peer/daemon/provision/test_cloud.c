/* Cloud images: which are refused, the templates of seeds, and the guests that an order describes.
 * tests/net/test_cloud.py reads whole seeds with other programs. */
#include <string.h>

#include "peer/base/rng.h"
#include "peer/daemon/provision/core_internal.h"
#include "peer/daemon/provision/seed.h"
#include "tests/unit/unit.h"
#include "xen/disks/image/cloud_image.h"

#define ROUNDS 20000

static const struct vi_id job = {{5}}, env = {{6}};
static char why[PROVISION_WHY];

/* Whatever else a header has, one that names a file is refused, and one without is taken. */
static void headers(void **state)
{
    struct cloud_image image;
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 1);

    for (unsigned i = 0; i < ROUNDS; i++) {
        uint8_t head[CLOUD_IMAGE_HEAD];
        vi_rng_bytes(&rng, head, sizeof head);
        memcpy(head, "QFI\xfb\0\0\0\3\0\0\0\0\0\0\0\0", 16);
        memcpy(head + 24, "\0\0\0\1\0\0\0\0\0\0\0\0", 12);
        bool backing = vi_rng_below(&rng, 2), data_file = head[79] & 4;
        if (backing)
            head[8 + vi_rng_below(&rng, 8)] = (uint8_t)(1 + vi_rng_below(&rng, 255));

        assert_int_equal(cloud_image_judge(head, 1000, &image) != NULL, backing || data_file);
        assert_true(image.qcow2 && image.bytes == UINT64_C(1) << 32);
    }
}

static void other_files(void **state)
{
    static const uint8_t xz[CLOUD_IMAGE_HEAD] = "\3757zXZ", vmdk[CLOUD_IMAGE_HEAD] = "KDMV",
                         raw[CLOUD_IMAGE_HEAD] = "\xeb\x63\x90";
    struct cloud_image image;
    (void)state;

    assert_non_null(strstr(cloud_image_judge(xz, 1000, &image), "unpack"));
    assert_non_null(strstr(cloud_image_judge(vmdk, 1000, &image), "neither"));
    assert_null(cloud_image_judge(raw, 1000, &image));
    assert_true(!image.qcow2 && image.bytes == 1000);
}

/* The longest template fits into its image and into a seed. So does each damaged one that is still
 * accepted. */
static void templates(void **state)
{
    struct seed_template t = {.gateway = "10.9.0.1", .n_dns = 1, .dns = {"::1"}}, back;
    uint8_t bytes[SEED_TEMPLATE_MAX], disk[FAT_BYTES];
    const struct hv_description d = {.name = "web-1", .n_vifs = 2};
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 2);
    for (size_t i = 0; i < SEED_KEYS; i++)
        t.keys[i] = "\" AAAA\\\n"[i % 8];
    memset(t.user_data, '!', SEED_USER_DATA);
    t.user_data[0] = '#';

    int n = seed_template_encode(&t, bytes);
    assert_true(n > 0);
    assert_int_equal(seed_template_decode(&back, bytes, (size_t)n), 0);
    assert_memory_equal(&back, &t, sizeof t);
    assert_int_equal(seed_write(disk, &t, &d), 0);

    for (unsigned i = 0; i < ROUNDS / 100; i++) {
        uint8_t *at = bytes + vi_rng_below(&rng, (uint32_t)n), was = *at;
        *at = (uint8_t)vi_rng_below(&rng, 256);
        if (!seed_template_decode(&back, bytes, (size_t)n))
            assert_int_equal(seed_write(disk, &back, &d), 0);
        *at = was;
    }
}

static struct provision_spec pc(void)
{
    return (struct provision_spec){.vcpus = 1,
                                   .kb = 1 << 20,
                                   .max_kb = 1 << 20,
                                   .weight = 256,
                                   .hvm = true,
                                   .no_kernel = true,
                                   .uefi = true,
                                   .n_disks = 2,
                                   .disk = {{1}, {2}},
                                   .sectors = {4096}};
}

/* Also after a restart of the host that has the job. */
static void describe(const struct provision_spec *s, struct hv_description *d)
{
    struct provision_job j = {.spec = *s}, back;
    uint8_t b[PROVISION_RECORD_MAX];

    assert_int_equal(provision_spec_check(s, why, sizeof why), 0);
    int n = provision_job_encode(&j, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(provision_job_decode(&back, b, (size_t)n), 0);
    assert_int_equal(provision_describe(&back.spec, &job, &env, "web", 3, d), 0);
}

static void a_disc(void **state)
{
    struct provision_spec s = pc();
    struct hv_description d;
    (void)state;
    s.disc = true;

    describe(&s, &d);
    assert_string_equal(d.options,
                        "bios=ovmf\nserial=pty\nviridian=1\ndisk0.cdrom=1\ndisk0.removable=1\n");
    assert_true(d.disks[0].kind == HV_DISK_IMAGE && d.disks[0].hash[0] == 2);
    assert_string_equal(d.disks[0].vdev, "xvdb");
    assert_string_equal(d.disks[1].vdev, "xvda");
    assert_false(seed_belongs_to(&d));
}

/* A newer GRUB on the host doesn't make its guests differ from their file; other keys do. */
static void a_cloud_image_as_pvh(void **state)
{
    struct provision_spec s = pc();
    struct guest_disks disks;
    struct hv_description d;
    (void)state;
    s.hvm = s.no_kernel = s.uefi = false;
    s.cloud = true;
    s.sectors[1] = FAT_SECTORS;
    provision_disks_of_spec(&s, &disks);

    describe(&s, &d);
    assert_true(d.type == HV_PVH && d.has_kernel && seed_belongs_to(&d));
    uint64_t print = provision_spec_hash(&d, &disks);

    s.kernel[0]++;
    describe(&s, &d);
    assert_true(provision_spec_hash(&d, &disks) == print);
    s.disk[1][0]++;
    describe(&s, &d);
    assert_true(provision_spec_hash(&d, &disks) != print);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(headers), cmocka_unit_test(other_files),
                                       cmocka_unit_test(templates), cmocka_unit_test(a_disc),
                                       cmocka_unit_test(a_cloud_image_as_pvh)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
