/* Configured memory is a guarantee: who lends, when, and when it comes back. */
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/policy/host/one_host.h"

enum { IDLE, OTHER };

/* Of 10,000 MiB, 1,360 are free: the host isn't nearly full. */
static int set_up(void **unused)
{
    set_up_empty(unused);
    h.cfg.shrink_window = 100 * VI_SEC;
    h.s.total_kb = 10000 * PH_MIB;
    ph_guest(&h, 4000, 230, 4000);
    ph_guest(&h, 4000, 2400, 8000);
    h.guest[IDLE].min_kb = 1000 * PH_MIB;
    ph_open(&h);
    return 0;
}

static void run(unsigned evaluations)
{
    while (evaluations--) {
        ph_evaluate(&h);
        assert_null(policy_broken(h.p));
    }
}

static uint64_t mib_of(unsigned g)
{
    return h.guest[g].current_kb / PH_MIB;
}

static void other_grows(void)
{
    run(30);
    h.used_kb[OTHER] = 3900 * PH_MIB;
    run(10);
}

static void nothing_is_taken_without_need(void **unused)
{
    (void)unused;
    run(200);
    assert_int_equal(h.t.memories, 0);
    assert_int_equal(policy_own_load(h.p)->free_kb, (1360 + 3000) * PH_MIB);
}

static void nothing_is_lent_without_a_minimum(void **unused)
{
    (void)unused;
    h.guest[IDLE].min_kb = 0;
    other_grows();
    h.used_kb[OTHER] = 5300 * PH_MIB;
    run(200);
    assert_int_equal(mib_of(IDLE), 4000);
    assert_true(ph_view(&h, OTHER).short_of_memory);
}

static void a_neighbour_borrows_and_nobody_migrates(void **unused)
{
    (void)unused;
    ph_peer(&h, 16000, 0);
    other_grows();
    assert_int_equal(mib_of(IDLE), 1000);
    assert_int_equal(mib_of(OTHER), 8000);
    assert_int_equal(h.t.probes + h.t.of_kind[POLICY_SHORT], 0);
}

static void one_jump_takes_no_more_than_it_needs(void **unused)
{
    (void)unused;
    h.guest[OTHER].current_kb = h.guest[OTHER].target_kb = h.guest[OTHER].own_kb = 1000 * PH_MIB;
    h.used_kb[OTHER] = 100 * PH_MIB;
    h.s.dom0_kb += 3000 * PH_MIB;
    run(30);

    h.used_kb[OTHER] = 980 * PH_MIB;
    for (int i = 0; i < 15; i++) {
        run(1);
        assert_true(mib_of(IDLE) >= 4000 + 1360 - 1000 - 1000); /* its doubling, and the tenth */
    }
    assert_int_equal(mib_of(OTHER), 2000);
}

static void the_floor_is_a_lower_bound(void **unused)
{
    (void)unused;
    h.cfg.floor_kb = 2000 * PH_MIB;
    assert_true(policy_configure(h.p, &h.cfg));
    other_grows();
    assert_int_equal(mib_of(IDLE), 2000);
}

static void a_promise_is_reclaimed_at_once_and_returned(void **unused)
{
    (void)unused;
    run(30);
    h.s.reserved_kb = 3200 * PH_MIB;
    run(1);
    assert_int_equal(mib_of(IDLE), 4000 + 1360 - 3200 - 50 - 4); /* with its page tables */
    h.s.reserved_kb = 0;
    run(1);
    assert_int_equal(mib_of(IDLE), 4000);
}

/* Memory becomes free in two parts, and the second is ever smaller. */
static void a_loan_that_returns_in_parts_returns_whole(void **unused)
{
    (void)unused;
    for (uint64_t kept_mib = 1500; kept_mib > 200; kept_mib--) {
        h.s.reserved_kb = 3200 * PH_MIB;
        run(30);
        assert_true(mib_of(IDLE) < 2500);

        h.s.reserved_kb = kept_mib * PH_MIB;
        run(3);
        h.s.reserved_kb = 0;
        run(3);
        assert_int_equal(h.guest[IDLE].target_kb, 4000 * PH_MIB);
    }
}

static void a_nearly_full_host_frees_a_tenth_and_rests(void **unused)
{
    (void)unused;
    h.s.dom0_kb += 1300 * PH_MIB;
    run(200);
    assert_int_equal(mib_of(IDLE), 4000 - 940);
    assert_int_equal(h.t.memories, 1);
}

static void borrowed_memory_goes_first(void **unused)
{
    (void)unused;
    h.guest[OTHER].own_kb = 3000 * PH_MIB;
    h.used_kb[OTHER] = 230 * PH_MIB;
    h.s.dom0_kb += 1300 * PH_MIB;
    run(200);
    assert_int_equal(mib_of(IDLE), 4000);
    assert_int_equal(mib_of(OTHER), 3000);
}

static void lent_memory_returns_when_the_borrower_is_done(void **unused)
{
    (void)unused;
    other_grows();
    h.used_kb[OTHER] = 230 * PH_MIB;
    run(60);
    assert_int_equal(mib_of(IDLE), 4000);
}

static void a_lender_in_need_does_not_wait_for_the_window(void **unused)
{
    (void)unused;
    other_grows();
    h.used_kb[IDLE] = 990 * PH_MIB;
    run(5);
    assert_true(mib_of(IDLE) >= 2000);
}

static void a_shrunk_guest_is_restored_without_a_report(void **unused)
{
    (void)unused;
    h.guest[IDLE].current_kb = h.guest[IDLE].target_kb = 325 * PH_MIB;
    h.guest[IDLE].min_kb = 0;
    h.guest[IDLE].report = false;
    h.s.dom0_kb += 1400 * PH_MIB; /* even out of the reserve */
    run(1);
    assert_int_equal(mib_of(IDLE), 4000);
}

static void held_memory_is_given_to_nobody(void **unused)
{
    (void)unused;
    h.guest[IDLE].min_kb = 0;
    h.s.held_kb = 1360 * PH_MIB;
    other_grows();
    assert_int_equal(h.t.memories, 0);
    assert_int_equal(policy_own_load(h.p)->free_kb, 0);
}

static void nobody_lends_what_xen_is_still_freeing(void **unused)
{
    (void)unused;
    run(30);
    h.free_fixed = true;
    h.s.held_kb = 3000 * PH_MIB;
    h.s.total_kb += h.s.held_kb;
    run(5);
    assert_int_equal(h.t.memories, 0);
}

static void a_guarantee_that_cant_be_kept_here_is_kept_elsewhere(void **unused)
{
    struct policy_needs needs;
    (void)unused;
    h.guest[IDLE].current_kb = h.guest[IDLE].target_kb = 1000 * PH_MIB;
    h.guest[IDLE].min_kb = 0;
    h.guest[OTHER].movable = false;
    h.s.dom0_kb += 4400 * PH_MIB;
    unsigned small = ph_peer(&h, 1500, 0), large = ph_peer(&h, 8000, 0);

    for (int i = 0; i < 10 && !h.t.probes; i++)
        run(1);
    assert_true(ph_probed(&h, large));
    assert_false(ph_probed(&h, small));
    assert_int_equal(policy_needs(h.p, &h.guest[IDLE].uuid, &needs), 0);
    assert_int_equal(needs.kb, 4000 * PH_MIB);
}

static void a_guest_that_boots_again_lends_nothing_yet(void **unused)
{
    (void)unused;
    run(30);
    h.guest[IDLE].domid++;
    h.s.dom0_kb += 1300 * PH_MIB;
    run(19);
    assert_int_equal(h.t.memories, 0);
}

static void leaving_auto_returns_all_that_is_not_in_use(void **unused)
{
    (void)unused;
    other_grows();
    h.used_kb[OTHER] = 5400 * PH_MIB;
    policy_set_automatic(h.p, false);
    run(60);
    assert_in_range(mib_of(OTHER), 6350, 6360); /* it uses 85 % */
    assert_in_range(mib_of(IDLE), 3050, 3150);
    assert_int_equal(ph_view(&h, IDLE).guaranteed_kb, 4000 * PH_MIB);

    h.used_kb[OTHER] = 230 * PH_MIB;
    run(30);
    assert_int_equal(mib_of(IDLE), 4000);
    assert_true(mib_of(OTHER) >= 4000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(nothing_is_taken_without_need, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_is_lent_without_a_minimum, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_neighbour_borrows_and_nobody_migrates, set_up, tear_down),
        cmocka_unit_test_setup_teardown(one_jump_takes_no_more_than_it_needs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_floor_is_a_lower_bound, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_promise_is_reclaimed_at_once_and_returned, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_loan_that_returns_in_parts_returns_whole, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_nearly_full_host_frees_a_tenth_and_rests, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(borrowed_memory_goes_first, set_up, tear_down),
        cmocka_unit_test_setup_teardown(lent_memory_returns_when_the_borrower_is_done, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_lender_in_need_does_not_wait_for_the_window, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_shrunk_guest_is_restored_without_a_report, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(held_memory_is_given_to_nobody, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nobody_lends_what_xen_is_still_freeing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_guarantee_that_cant_be_kept_here_is_kept_elsewhere,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_guest_that_boots_again_lends_nothing_yet, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(leaving_auto_returns_all_that_is_not_in_use, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
