/* When an agent holds programs back, and which. tests/guest/ tries that on a real kernel. */
#include "tests/unit/unit.h"
#include "xen/memory_hold.h"

#define MIB     UINT64_C(1024)
#define GIB     (1024 * MIB)
#define HOLD_KB (120 * MIB)
#define LOOK    (10 * VI_MSEC)

/* Programs take memory until a hold begins. Returns what is available then, or 0. */
static uint64_t fill(struct memory_watch *w, uint64_t total_kb, uint64_t from_kb, uint64_t step_kb)
{
    struct memory_look look = {w->last.at, total_kb, from_kb};

    for (; look.available_kb > step_kb; look.available_kb -= step_kb) {
        look.at += LOOK;
        (void)memory_watch_look(w, &look);
        if (w->hold_kb)
            return look.available_kb;
    }
    return 0;
}

static void a_hold_begins_above_earlyooms_tenth(void **unused)
{
    (void)unused;
    for (uint64_t total = 512 * MIB; total <= 256 * GIB; total *= 2) {
        for (uint64_t looks = 50; looks <= 6400; looks *= 2) {
            struct memory_watch w = {.limit_kb = 2 * total};
            assert_in_range(fill(&w, total, total, total / looks), total / 10, total / 3);
        }
    }
}

static void high_steady_use_is_not_held(void **unused)
{
    struct memory_watch w = {.limit_kb = 64 * GIB};
    (void)unused;

    for (unsigned i = 0; i < 1000; i++) {
        struct memory_look look = {i * LOOK, 32 * GIB, 32 * GIB * 12 / 100 - i % 50 * 4 * MIB};
        (void)memory_watch_look(&w, &look);
        assert_false(w.hold_kb);
    }
}

static void after_a_hold_in_vain_the_next_job_is_held(void **unused)
{
    struct memory_watch w = {.limit_kb = 2 * GIB};
    (void)unused;

    uint64_t held_at_kb = fill(&w, GIB, GIB, 4 * MIB);
    w.last.at += WATCH_PATIENCE;
    assert_false(fill(&w, GIB, held_at_kb, 4 * MIB));
    assert_true(fill(&w, GIB, GIB, 4 * MIB));
}

static void a_full_guest_waits_only_for_a_little(void **unused)
{
    struct memory_watch w = {.limit_kb = 512 * GIB};
    (void)unused;

    uint64_t held_at_kb = fill(&w, 256 * GIB, 13 * GIB, 64 * MIB);
    assert_true(w.hold_kb);
    (void)memory_watch_look(
        &w, &(struct memory_look){w.last.at + VI_SEC, 259 * GIB, held_at_kb + 3 * GIB});
    assert_false(w.hold_kb);
}

static unsigned choose(struct cgroup_use *all, unsigned n)
{
    struct hold_choice choice = {0};
    unsigned held = 0;

    for (unsigned i = 0; i < n; i++)
        hold_choice_add(&choice, &all[i]);
    for (unsigned i = 0; i < n; i++)
        held += hold_choice_apply(&choice, &all[i], HOLD_KB);
    return held;
}

static void only_growing_programs_are_held(void **unused)
{
    enum { DATABASE, BACKUP, JOB, N };
    struct cgroup_use all[N] = {0};
    (void)unused;

    cgroup_use_measure(&all[DATABASE], 8 * GIB, 0, false);
    cgroup_use_settle(&all[DATABASE]);
    cgroup_use_measure(&all[DATABASE], 8 * GIB + 3 * MIB, 0, true);
    cgroup_use_measure(&all[BACKUP], GIB, GIB, true);
    assert_int_equal(choose(all, N), 0);

    cgroup_use_measure(&all[JOB], 300 * MIB, 0, true);
    assert_true(choose(all, N) == 1 && all[JOB].held);

    /* Slow growth adds up for as long as the hold lasts. */
    for (uint64_t mib = 4; mib < 30; mib++)
        cgroup_use_measure(&all[DATABASE], 8 * GIB + mib * MIB, 0, true);
    assert_true(choose(all, N) == 2 && all[DATABASE].held);
}

static void many_small_cgroups_are_held(void **unused)
{
    struct cgroup_use all[128] = {0};
    (void)unused;

    for (unsigned i = 0; i < 128; i++)
        cgroup_use_measure(&all[i], (2 + i % 8) * MIB, 0, true);
    assert_int_equal(choose(all, 128), 128);
}

static void cache_is_no_way_around_a_hold(void **unused)
{
    struct cgroup_use u = {0};
    uint64_t programs = GIB, high;
    (void)unused;

    cgroup_use_measure(&u, programs + 400 * MIB, 400 * MIB, true);
    assert_int_equal(choose(&u, 1), 1);
    assert_true(cgroup_use_high_kb(&u, HOLD_KB, 1) >= programs + 400 * MIB);

    for (; programs < (high = cgroup_use_high_kb(&u, HOLD_KB, 1)); programs += MIB)
        cgroup_use_measure(&u, high, high - programs, true);
    assert_true(programs < GIB + HOLD_KB / 2);
}

static void surveys_of_many_cgroups_stay_cheap(void **unused)
{
    const vi_time cost = 100 * VI_MSEC;
    struct memory_watch w = {.limit_kb = 2 * GIB, .rise_kb = GIB / 4, .last = {0, GIB, GIB / 2}};
    struct survey_plan plan = {0};
    struct rereads rereads = {0};
    vi_time spent = 0;
    (void)unused;

    for (; w.last.at < VI_MIN; w.last.at += LOOK, rereads.refault_kb += MIB) {
        if (survey_plan_for_growth(&plan, &w) ||
            survey_plan_for_report(&plan, &w, &rereads, true)) {
            survey_plan_done(&plan, &w, cost);
            spent += cost;
        }
    }
    assert_in_range(spent, cost, VI_MIN / 20);

    survey_plan_done(&plan, &w, cost);
    w.hold_kb = HOLD_KB;
    assert_true(survey_plan_for_growth(&plan, &w));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hold_begins_above_earlyooms_tenth),
        cmocka_unit_test(high_steady_use_is_not_held),
        cmocka_unit_test(after_a_hold_in_vain_the_next_job_is_held),
        cmocka_unit_test(a_full_guest_waits_only_for_a_little),
        cmocka_unit_test(only_growing_programs_are_held),
        cmocka_unit_test(many_small_cgroups_are_held),
        cmocka_unit_test(cache_is_no_way_around_a_hold),
        cmocka_unit_test(surveys_of_many_cgroups_stay_cheap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
