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
    peer(0, 380); /* its cores aren't known */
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

    ph_open(&h);
    ph_run(&h, 2);
    assert_int_equal(policy_summary_decode(&told, h.t.summary.data, h.t.summary.len), 0);
    assert_int_equal(told.cores, 4);
    assert_false(told.paused || told.drained);
    assert_true(near(told.capacity_pct, 800));
    assert_true(near(cores_throughput_pct(h.p, &told), 400 + 400.0 / 4));
}

static void test_cores_of_dom0_are_not_idle(void **unused)
{
    const struct policy_load threads = {.cores = 16, .capacity_pct = 3200 - 800};
    const struct policy_load plain = {.cores = 16, .capacity_pct = 1600 - 425};
    (void)unused;

    ph_open(&h);
    assert_true(near(cores_throughput_pct(h.p, &threads), 1200 + 1200.0 / 4));
    assert_true(near(cores_throughput_pct(h.p, &plain), plain.capacity_pct));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_cores_of_dom0_are_not_idle, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_guest_goes_to_idle_cores, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_sharing_is_no_shortage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_threads_may_count_in_full, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_summaries_tell_cores_and_count_threads, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
