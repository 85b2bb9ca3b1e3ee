/* No number of an environment gets two guests, whoever makes them and whatever fails. */
#include "tests/unit/peer/daemon/provision/world.h"

#include "peer/daemon/envs/record.h"

static unsigned jobs;
static struct vi_id confirmed;

static void resize(unsigned host, const struct provision_spec *s, unsigned guests, bool force)
{
    struct vi_id job = an_id(3000 + jobs++);
    char why[PROVISION_WHY];

    assert_int_equal(provision_resize(w.host[host].core, w.now, &job, &w.env, "web", s, guests,
                                      force, &confirmed, why, sizeof why),
                     0);
}

static int resized(unsigned host, const struct provision_spec *s, unsigned guests, bool force)
{
    resize(host, s, guests, force);
    assert_true(run_until_over(120 * VI_SEC));
    return w.over_err;
}

static void test_on_all_hosts_at_once(void **state)
{
    (void)state;
    world_new();
    for (unsigned i = 0; i < HOSTS; i++)
        resize(i, &spec, 3, false);
    while (w.over < HOSTS) {
        assert_true(run_until_over(60 * VI_SEC));
        assert_int_equal(w.over_err, 0);
    }

    unsigned made = 0;
    for (unsigned i = 0; i < HOSTS; i++)
        made += w.host[i].next_domid - 1;
    assert_int_equal(made, 3);
    world_free();
}

static void test_without_the_lock(void **state)
{
    (void)state;
    for (vi_time lead = 0; lead < 3 * VI_SEC; lead += 4 * STEP) {
        world_new();
        w.own_arbiters = true;
        resize(0, &spec, 2, false);
        run_for(lead);
        resize(1, &spec, 2, false);
        while (w.over < 2)
            assert_true(run_until_over(120 * VI_SEC));
        assert_int_equal(resized(2, &spec, 2, false), 0);
        assert_int_equal(domains(false), 2);
        world_free();
    }
}

static void test_a_host_is_silent(void **state)
{
    (void)state;
    world_new();
    assert_int_equal(resized(0, &spec, HOSTS, false), 0);
    w.host[2].cut_until = VI_NEVER;
    assert_int_not_equal(resized(0, &spec, HOSTS, false), 0);
    assert_non_null(strstr(w.over_text, "doesn't answer"));
    assert_int_equal(domains(false), HOSTS);
    world_free();
}

/* Its hosts have dropped their paused guests, and another job has made those anew. */
static void test_a_job_returns_late(void **state)
{
    (void)state;
    for (unsigned point = 1; point < 12; point++) {
        world_new();
        w.host[0].no_image = w.first_is_empty = true;
        w.fault = F_CUT_LONG;
        w.victim = 0;
        w.target = point;
        resize(0, &spec, 2, false);
        run_for(200 * VI_SEC);
        resize(1, &spec, 2, false);
        run_for(260 * VI_SEC);
        assert_int_equal(w.over, 2);
        assert_int_equal(domains(false), 2);
        world_free();
    }
}

static void test_resize(void **state)
{
    (void)state;
    world_new();
    w.spec = &with_disks;
    begin(2, true);
    assert_true(run_until_over(120 * VI_SEC));
    assert_int_not_equal(resized(1, NULL, 3, false), 0);
    assert_non_null(strstr(w.over_text, "no template"));

    assert_int_equal(resized(1, &with_disks, 60, false), 0);
    assert_int_equal(resized(2, &with_disks, 60, false), 0); /* each list has two pages */
    assert_int_not_equal(resized(2, &with_disks, 1, false), 0);
    assert_int_equal(disks(false), 61);

    assert_int_equal(resized(3, NULL, 0, true), 0);
    assert_int_equal(disks(false), 1);
    assert_int_equal(records(PROVISION_RECORD_JOB), 0);
    world_free();
}

static struct vi_id asked_to_shrink(unsigned guests)
{
    struct provision_job_view v;
    struct vi_id job = an_id(3000 + jobs);

    assert_int_not_equal(resized(0, &spec, guests, false), 0);
    assert_true(provision_find_job(w.host[0].core, &job, &v) && v.surplus[guests + 1]);
    return v.surplus_id;
}

/* Before the answer, somebody makes guest 2 anew, or adds guest 3. */
static void test_an_answer_binds(void **state)
{
    (void)state;
    for (unsigned guests = 2; guests <= 3; guests++) {
        world_new();
        assert_int_equal(resized(0, &spec, 2, false), 0);
        struct vi_id asked = asked_to_shrink(1);
        assert_int_equal(resized(1, &spec, guests - 1, true), 0);
        assert_int_equal(resized(1, &spec, guests, false), 0);

        confirmed = asked;
        assert_int_not_equal(resized(0, &spec, 1, true), 0);
        assert_int_equal(domains(false), guests);
        confirmed = asked_to_shrink(1);
        assert_int_equal(resized(0, &spec, 1, true), 0);
        assert_int_equal(domains(false), 1);
        confirmed = (struct vi_id){0};
        world_free();
    }
}

static void test_the_largest_template(void **state)
{
    struct provision_spec s = {128,
                               1 << 30,
                               1ULL << 32,
                               65535,
                               .has_ramdisk = true,
                               .n_disks = GUEST_DISKS,
                               .net = true,
                               .net4 = {10},
                               .prefix = 8,
                               .source = UINT64_MAX,
                               .spread = true,
                               .gateway = "10.100.100.100"};
    struct env_template_part part = {.head = {.version = UINT64_MAX, .cert_len = ENV_CERT_MAX},
                                     .len = ENV_TEMPLATE_PART};
    uint8_t b[ENV_RECORD_MAX], key[64] = {1};
    struct provision_spec read;
    (void)state;

    assert_true(encode_signed(env_template_part, &part, key, b, sizeof b) > 0);
    memset(s.cmdline, 'x', sizeof s.cmdline - 1);
    memset(s.disk, 7, sizeof s.disk);
    for (unsigned i = 0; i < GUEST_DISKS; i++)
        s.sectors[i] = DISK_SECTORS_MAX - i;

    int len = provision_spec_encode(&s, b, ENV_TEMPLATE_MAX);
    assert_int_equal(provision_spec_decode(&read, b, (size_t)len), 0);
    assert_memory_equal(&read, &s, sizeof s);
    while (len--)
        assert_int_not_equal(provision_spec_decode(&read, b, (size_t)len), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_on_all_hosts_at_once),
                                       cmocka_unit_test(test_without_the_lock),
                                       cmocka_unit_test(test_a_host_is_silent),
                                       cmocka_unit_test(test_a_job_returns_late),
                                       cmocka_unit_test(test_resize),
                                       cmocka_unit_test(test_an_answer_binds),
                                       cmocka_unit_test(test_the_largest_template)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
