/* The memory of guests that have other guest tools than Violin's reporter. */
#include "tests/sim/balance/policy_host.h"
#include "tests/unit/unit.h"

#define LOOKS_EVERY (2 * VI_MIN)

static struct policy_host h;

static void open_with(uint64_t mib, uint64_t used_mib)
{
    ph_init(&h);
    ph_guest(&h, mib, used_mib, 8192);
    h.silent[0] = h.guest[0].by_tools = true;
    ph_nearly_full(&h);
    ph_open(&h);
}

static void writes(uint64_t free_kb)
{
    h.guest[0].sequence = h.guest[0].available_kb = free_kb;
}

static void pass(vi_time t)
{
    for (vi_time until = h.now + t; h.now < until;) {
        h.guest[0].total_kb = h.guest[0].current_kb;
        ph_evaluate(&h);
    }
}

/* Its figure differs a little each time, as it does in Linux. */
static void runs_for(vi_time t)
{
    for (unsigned i = 0; i < t / LOOKS_EVERY; i++) {
        assert_true(h.guest[0].current_kb > h.used_kb[0]);
        writes(h.guest[0].current_kb - h.used_kb[0] - i % 2 * 4);
        pass(LOOKS_EVERY);
    }
}

static struct policy_view view(void)
{
    struct policy_view v;
    assert_true(policy_view(h.p, h.now, &h.guest[0].uuid, &v));
    return v;
}

static void shrinks_into_its_range_and_grows(void **unused)
{
    double use;
    (void)unused;
    open_with(4096, 300);
    runs_for(2 * VI_HOUR);
    use = (double)h.used_kb[0] / (double)h.guest[0].current_kb;
    assert_true(use >= h.cfg.range_low && use <= h.cfg.range_high);

    h.used_kb[0] = h.guest[0].current_kb * 9 / 10;
    runs_for(2 * LOOKS_EVERY);
    assert_int_equal(h.t.of_kind[POLICY_GROW], 1);
    ph_close(&h);
}

static void a_figure_of_unknown_age_does_nothing(void **unused)
{
    (void)unused;
    open_with(1024, 0);
    writes(10 * PH_MIB);
    pass(VI_HOUR);
    assert_int_equal(h.t.memories, 0);
    assert_true(view().plausible_report && view().report_age == VI_NEVER);
    ph_close(&h);
}

/* The last figure would make the smaller guest look emptier than ever. */
static void tools_that_die_after_a_step(void **unused)
{
    (void)unused;
    open_with(4096, 100);
    for (unsigned i = 0; i < 1000 && !h.t.memories; i++) {
        writes(3996 * PH_MIB - i % 2 * 4);
        pass(h.cfg.period);
    }
    assert_int_equal(h.t.memories, 1);
    h.guest[0].available_kb = h.guest[0].current_kb; /* even if it were plausible */
    pass(VI_HOUR);
    assert_int_equal(h.t.memories, 1);
    assert_false(view().fresh_report);
    ph_close(&h);
}

static void more_than_it_has(void **unused)
{
    (void)unused;
    open_with(1024, 0);
    for (unsigned i = 0; i < 30; i++) {
        writes(900 * PH_MIB * 1024 + i); /* bytes */
        pass(LOOKS_EVERY);
    }
    assert_int_equal(h.t.memories, 0);
    assert_false(view().plausible_report);
    ph_close(&h);
}

static void open_as_borrower(uint64_t mib, uint64_t used_mib)
{
    ph_init(&h);
    ph_guest(&h, mib, used_mib, 8192);
    h.guest[0].own_kb = 1024 * PH_MIB;
    h.guest[0].min_kb = 0;
    h.silent[0] = h.guest[0].by_tools = true;
    ph_open(&h);
}

static void a_start_leaves_a_borrower_its_peak(void **unused)
{
    (void)unused;
    open_as_borrower(4096, 2100);
    runs_for(2 * LOOKS_EVERY);
    h.used_kb[0] = 300 * PH_MIB;
    runs_for(LOOKS_EVERY);

    h.s.reserved_kb = h.s.total_kb;
    pass(VI_MIN);
    assert_in_range(h.guest[0].target_kb, 2800 * PH_MIB, 2900 * PH_MIB);
    ph_close(&h);
}

static void a_figure_from_before_its_growth_frees_nothing(void **unused)
{
    (void)unused;
    open_as_borrower(1024, 300);
    runs_for(2 * LOOKS_EVERY);
    h.used_kb[0] = 900 * PH_MIB;
    runs_for(LOOKS_EVERY);

    h.s.reserved_kb = h.s.total_kb;
    pass(VI_MIN);
    assert_int_equal(h.guest[0].target_kb, 2048 * PH_MIB);
    ph_close(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shrinks_into_its_range_and_grows),
        cmocka_unit_test(a_figure_of_unknown_age_does_nothing),
        cmocka_unit_test(tools_that_die_after_a_step),
        cmocka_unit_test(a_start_leaves_a_borrower_its_peak),
        cmocka_unit_test(a_figure_from_before_its_growth_frees_nothing),
        cmocka_unit_test(more_than_it_has)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
