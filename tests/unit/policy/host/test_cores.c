/* Three busy guests of two vCPUs run on four cores with eight threads. */
#include "policy/host/cores.h"
#include "tests/unit/policy/host/one_host.h"

static int set_up(void **unused)
{
    set_up_empty(unused);
    h.s.cpus = 8;
    h.s.cores = 4;
    for (unsigned i = 0; i < 3; i++)
        h.pct[ph_guest(&h, 512, 256, 512)] = 200;
    return 0;
}

static unsigned peer(uint32_t cores, double demand_pct)
{
    unsigned n = ph_peer(&h, 8000, demand_pct);

    h.peer[n].load.capacity_pct = 775;
    h.peer[n].load.cores = cores;
    return n;
}

static void test_a_guest_goes_to_idle_cores(void **unused)
{
    unsigned shared = peer(4, 380), idle = peer(8, 400);
    (void)unused;

    ph_open(&h);
    assert_int_equal(run_answering(10), 0); /* it may be a peak */
    assert_int_equal(run_answering(20), 1);
    assert_true(vi_id_equal(&h.t.move.peer, &h.peer[idle].id));
    assert_false(ph_probed(&h, shared));
    assert_non_null(strstr(h.t.decision[POLICY_MOVE].text, "idle cores"));
}

static void test_sharing_is_no_shortage(void **unused)
{
    struct policy_shortage shortage;
    (void)unused;

    peer(4, 380);
    ph_open(&h);
    assert_int_equal(run_answering(200), 0);
    assert_false(policy_unrelieved(h.p, &shortage));
    assert_int_equal(h.t.of_kind[POLICY_SHORT] + h.t.of_kind[POLICY_REFUSE], 0);
}

static void test_threads_may_count_in_full(void **unused)
{
    (void)unused;
    peer(4, 0);
    h.cfg.smt_yield = 1;
    ph_open(&h);
    assert_int_equal(run_answering(200), 0);
}

static void test_summaries_tell_cores_and_count_threads(void **unused)
{
    struct policy_load told;
    (void)unused;

    h.s.speed = served_speed_of(2048, 7);
    h.s.node_cores = 2;
    h.s.node_free_kb = 4000 * PH_MIB;
    ph_open(&h);
    ph_run(&h, 2);
    assert_int_equal(policy_summary_decode(&told, h.t.summary.data, h.t.summary.len), 0);
    assert_int_equal(told.cores, 4);
    assert_int_equal(told.speed, h.s.speed);
    assert_int_equal(told.node_cores, 2);
    assert_in_range(told.node_free_kb / PH_MIB, 3900, 4000);
    assert_false(told.paused || told.drained);
    assert_true(near(told.capacity_pct, 800));
    assert_true(near(served_work_pct(&told, INFINITY), 400 + 400.0 / 4));
}

static void test_cores_of_dom0_are_not_idle(void **unused)
{
    const struct policy_load threads = {.cores = 16, .capacity_pct = 3200 - 800};
    const struct policy_load plain = {.cores = 16, .capacity_pct = 1600 - 425};
    const struct policy_load hybrid = {.cores = 24, .capacity_pct = 3200};
    (void)unused;

    assert_true(near(served_work_pct(&threads, INFINITY), 1200 + 1200.0 / 4));
    assert_true(near(served_work_pct(&plain, INFINITY), plain.capacity_pct));
    assert_true(near(served_work_pct(&hybrid, INFINITY), 2400 + 800.0 / 4));
}

static void test_an_idle_core_may_be_slower(void **unused)
{
    (void)unused;
    h.s.speed = 2600;
    h.peer[peer(4, 0)].load.speed = 600;
    ph_open(&h);
    assert_int_equal(run_answering(100), 0);

    h.peer[0].load.speed = 2000;
    assert_int_equal(run_answering(20), 1);
}

static void test_rates_count_only_within_a_kind(void **unused)
{
    const uint32_t old = served_speed_of(3000, 1), new = served_speed_of(2000, 2);
    (void)unused;

    assert_true(near(served_speed(old, new), 1));
    assert_true(near(served_speed(old, served_speed_of(2000, 1)), 1.5));
    assert_true(near(served_speed(served_speed_of(1000, 0), new), 0.5));
    assert_int_equal(served_slower(old, new), new);
    assert_int_equal(served_faster(new, old), old);
}

static void test_servers_stay_in_a_peak(void **unused)
{
    (void)unused;
    peer(4, 0);
    for (unsigned i = 0; i < 3; i++)
        h.guest[i].vcpus = 4, h.pct[i] = 50;
    ph_open(&h);
    assert_int_equal(run_answering(1000), 0);

    h.pct[0] = h.pct[1] = h.pct[2] = 200;
    assert_int_equal(run_answering(120), 0);
    assert_int_equal(run_answering(2000), 1);
}

/* The first guest is in a serial phase, while the second makes the host short. */
static void test_a_wide_guest_stays_off_a_narrow_host(void **unused)
{
    (void)unused;
    h.s.cores = 8;
    h.s.n_guests = 2;
    h.guest[0].vcpus = h.guest[1].vcpus = 8;
    h.pct[0] = 100, h.steal[0] = 10;
    h.pct[1] = 700, h.steal[1] = 80;
    h.peer[peer(2, 0)].load.capacity_pct = 200;
    ph_open(&h);
    assert_int_equal(run_answering(200), 0);
    assert_non_null(strstr(ph_choice(&h, 0, 0), "fewer CPUs"));

    struct vi_id to;
    char why[100];
    unsigned wide = peer(8, 600);
    assert_int_equal(policy_operator_choice(h.p, h.now, &h.guest[0].uuid, &to, why, sizeof why), 0);
    assert_true(vi_id_equal(&to, &h.peer[wide].id));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rates_count_only_within_a_kind),
        cmocka_unit_test_setup_teardown(test_an_idle_core_may_be_slower, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_servers_stay_in_a_peak, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_wide_guest_stays_off_a_narrow_host, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_cores_of_dom0_are_not_idle, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_goes_to_idle_cores, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_sharing_is_no_shortage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_threads_may_count_in_full, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_summaries_tell_cores_and_count_threads, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
