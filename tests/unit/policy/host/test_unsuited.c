/* Hosts where a guest can't run, because of their CPU or Xen: no migration goes there, for whatever
 * reason it is made, and people read why. Hosts where it would read the time slowly come last. */
#include "peer/base/err.h"
#include "tests/unit/policy/host/one_host.h"

static const char no[] = "Xen there is 4.17";
static unsigned guest, old, slow;

static unsigned exclusions(void *arg, const struct vi_id *g, const struct place_exclusion **out)
{
    static struct place_exclusion x = {.reason = PLACE_XEN};

    (void)arg, (void)g;
    x.host = h.peer[old].id;
    strcpy(x.text, no);
    *out = &x;
    return 1;
}

static bool slows_clock(void *arg, const struct vi_id *g, const struct vi_id *host)
{
    (void)arg, (void)g;
    return vi_id_equal(host, &h.peer[slow].id);
}

/* A full host with a guest that wants more, and two others. */
static int set_up(void **unused)
{
    (void)unused;
    ph_init(&h);
    guest = hungry_guest();
    old = ph_peer(&h, 12000, 0);
    slow = ph_peer(&h, 9000, 0);
    h.cfg.exclusions = exclusions;
    h.cfg.slows_clock = slows_clock;
    return 0;
}

static void test_policy(void **unused)
{
    unsigned fast = ph_peer(&h, 4000, 0);
    (void)unused;
    ph_open(&h);
    ph_run(&h, 3);
    assert_int_equal(h.t.probes, 2);
    assert_false(ph_probed(&h, old));
    assert_string_equal(ph_choice(&h, guest, old), no);
    ph_answer(&h, slow, true);
    ph_answer(&h, fast, true);
    assert_true(vi_id_equal(&h.t.move.peer, &h.peer[fast].id)); /* though the other is emptier */
    assert_string_equal(ph_choice(&h, guest, slow),
                        "it would fit, but reading the time would be slower there");
}

static void test_failed_host_is_not_asked_beside_others(void **unused)
{
    unsigned failed = ph_peer(&h, 12000, 0);
    (void)unused;
    h.peer[failed].load.has_failed = true;
    ph_open(&h);
    ph_run(&h, 3);
    assert_true(ph_probed(&h, slow) && !ph_probed(&h, failed));
    assert_string_equal(ph_choice(&h, guest, failed), place_reason_text(PLACE_FAILED));
}

static void test_other_cpu_pools_are_told(void **unused)
{
    struct policy_load l;
    (void)unused;
    h.s.pool_cpus = 1;
    h.guest[guest].in_other_pool = true;
    h.pct[guest] = 90;
    ph_open(&h);
    ph_run(&h, 2);
    assert_int_equal(policy_summary_decode(&l, h.t.summary.data, h.t.summary.len), 0);
    assert_in_range(l.other_pools_pct, 88, 92);
}

static void test_slow_is_better_than_none(void **unused)
{
    (void)unused;
    ph_open(&h);
    ph_run(&h, 3);
    ph_answer(&h, slow, true);
    assert_true(vi_id_equal(&h.t.move.peer, &h.peer[slow].id));
}

static void test_drain(void **unused)
{
    (void)unused;
    h.peer[slow].load.free_kb = 0;
    ph_open(&h);
    policy_set_draining(h.p, h.now, true);
    ph_run(&h, 2);
    assert_int_equal(h.t.moves, 0);
    assert_non_null(strstr(h.t.decision[POLICY_REFUSE].text, no));
    h.peer[slow].load.free_kb = 9000 * PH_MIB;
    ph_run(&h, 1);
    assert_int_equal(h.t.moves, 1);
    assert_true(vi_id_equal(&h.t.move.peer, &h.peer[slow].id));
}

static void test_operator(void **unused)
{
    struct vi_id peer;
    char why[160];
    (void)unused;
    ph_open(&h);
    ph_run(&h, 2);
    assert_int_equal(
        policy_operator_choice(h.p, h.now, &h.guest[guest].uuid, &peer, why, sizeof why), 0);
    assert_true(vi_id_equal(&peer, &h.peer[slow].id));
    h.peer[slow].load.free_kb = 0;
    ph_evaluate(&h);
    assert_int_equal(
        policy_operator_choice(h.p, h.now, &h.guest[guest].uuid, &peer, why, sizeof why), VI_EFULL);
    assert_non_null(strstr(why, no));
}

/* Page tables and the like count for the room that the guest needs. */
static void test_extra_memory(void **unused)
{
    struct policy_needs needs;
    (void)unused;
    h.guest[guest].extra_kb = 40 * PH_MIB;
    h.used_kb[guest] = 400 * PH_MIB;
    ph_open(&h);
    ph_run(&h, 1);
    assert_int_equal(policy_needs(h.p, &h.guest[guest].uuid, &needs), 0);
    assert_int_equal(needs.kb, (768 + 40) * PH_MIB);
}

static void test_told_to_others(void **unused)
{
    struct policy_load l, full = {.capacity_pct = 6553600,
                                  .demand_pct = 6553600,
                                  .lasting_pct = 6553600,
                                  .lasting_known = true,
                                  .spread_pct = 6553600,
                                  .total_kb = PH_MIB << 30,
                                  .charged_kb = PH_MIB << 30,
                                  .free_kb = PH_MIB << 30,
                                  .guests = 100000,
                                  .arrivals = 1000,
                                  .cpu = UINT64_MAX,
                                  .tsc = ((uint64_t)1 << 34) - 1,
                                  .drained = true,
                                  .paused = true};
    uint8_t b[POLICY_SUMMARY];
    int n;
    (void)unused;
    h.s.cpu = 77;
    h.s.tsc = 88;
    ph_open(&h);
    ph_run(&h, 1);
    assert_int_equal(policy_summary_decode(&l, h.t.summary.data, h.t.summary.len), 0);
    assert_true(l.cpu == 77 && l.tsc == 88);
    n = policy_summary_encode(&full, b, sizeof b); /* the largest one fits */
    assert_in_range(n, 1, POLICY_SUMMARY);
    assert_int_equal(policy_summary_decode(&l, b, (size_t)n), 0);
    assert_true(l.cpu == full.cpu && l.tsc == full.tsc && l.drained && l.paused);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_policy, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_failed_host_is_not_asked_beside_others, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_other_cpu_pools_are_told, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_slow_is_better_than_none, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_drain, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_operator, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_extra_memory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_told_to_others, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
