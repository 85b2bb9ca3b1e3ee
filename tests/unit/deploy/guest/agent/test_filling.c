/* Which process with an oversized allocation is to blame, on virtual time. */
#include "tests/unit/unit.h"

#include "deploy/guest/agent/filling.c" /* NOLINT(bugprone-suspicious-include) */

#define MIB   1024
#define TOTAL (1000 * MIB)
#define LOOK  (10 * VI_MSEC)

struct world {
    struct filling f;
    unsigned growers;
    bool is_culprit, is_killed;
};

static struct world world_with(uint64_t used_mib, unsigned growers)
{
    struct world w = {.growers = growers};

    filling_begin(&w.f, (struct filling_sample){.at = VI_HOUR, .all_kb = used_mib * MIB});
    return w;
}

/* The process and the rest of the guest take so much, evenly over that time. */
static void take(struct world *w, vi_time span, uint64_t own_mib, uint64_t other_mib)
{
    const struct filling_sample from = w->f.now;

    for (vi_time t = LOOK; t <= span; t += LOOK) {
        uint64_t own_kb = own_mib * MIB * (uint64_t)t / (uint64_t)span;
        uint64_t all_kb = from.all_kb + own_kb + other_mib * MIB * (uint64_t)t / (uint64_t)span;
        const struct filling_guest g = {TOTAL, TOTAL - all_kb, w->growers};

        filling_measure(&w->f, (struct filling_sample){from.at + t, from.own_kb + own_kb, all_kb});
        w->is_culprit = filling_grows(&w->f, TOTAL, w->growers) && filling_is_culprit(&w->f, &g);
        w->is_killed |= w->is_culprit && filling_takes_the_last(&w->f, &g);
    }
}

static void a_runaway_is_ended_whether_fast_or_slow(void **state)
{
    (void)state;
    for (vi_time span = VI_SEC / 2; span < 10 * VI_MIN; span *= 4) {
        struct world w = world_with(600, 1);

        take(&w, span, 400, 0);
        assert_true(w.is_killed);
    }
}

static void runaways_share_the_blame(void **state)
{
    struct world w = world_with(200, 8);

    (void)state;
    take(&w, VI_SEC, 100, 700);
    assert_true(w.is_killed);
}

static void a_small_job_is_not_blamed_for_another(void **state)
{
    struct world w = world_with(100, 1);

    (void)state;
    take(&w, VI_SEC, 40, 0);
    take(&w, 5 * VI_SEC, 0, 845);
    take(&w, VI_SEC, 10, 0);
    assert_false(w.is_culprit || w.is_killed);
}

static void a_job_that_has_stopped_or_creeps_is_left(void **state)
{
    struct world w = world_with(100, 1);

    (void)state;
    take(&w, VI_SEC, 870, 0);
    take(&w, 5 * VI_SEC, 0, 20);
    take(&w, 10 * VI_SEC, 2, 0);
    assert_true(w.is_culprit && !w.is_killed);
    take(&w, 3 * VI_MIN, 0, 0);
    assert_false(w.is_culprit || w.is_killed);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_runaway_is_ended_whether_fast_or_slow),
        cmocka_unit_test(runaways_share_the_blame),
        cmocka_unit_test(a_small_job_is_not_blamed_for_another),
        cmocka_unit_test(a_job_that_has_stopped_or_creeps_is_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
