/* Of two guests that both run, exactly one is paused, although answers are late. */
#include "peer/daemon/handover/standoff.h"
#include "tests/unit/unit.h"

/* Both hosts ask every second, and hear of the other guest's age `late_ms` later. Returns the index
 * of the one that is paused. */
static int paused(struct standoff_side a, struct standoff_side b, uint32_t late_ms)
{
    const struct standoff_side side[2] = {a, b};
    for (vi_time lasts = 0; lasts <= STANDOFF_DRAW; lasts += VI_SEC) {
        bool yields[2];
        for (int i = 0; i < 2; i++) {
            struct standoff_side told = side[!i];
            told.for_ms -= told.for_ms == UINT32_MAX ? 0 : late_ms;
            yields[i] = standoff_yields(&side[i], &told, lasts);
        }
        assert_false(yields[0] && yields[1]);
        assert_false(lasts < STANDOFF_SURE && (yields[0] || yields[1]));
        if (yields[0] || yields[1])
            return yields[1];
    }
    fail_msg("both run on");
    return -1;
}

static struct standoff_side side(uint8_t host, uint32_t for_ms, uint64_t epoch)
{
    return (struct standoff_side){for_ms, epoch, {.b = {host}}};
}

static void the_later_one_is_paused(void **unused)
{
    (void)unused;
    for (uint32_t late = 0; late <= 2500; late += 500)
        for (uint32_t age = 80000; age <= 120000; age += 100) {
            int which = paused(side(1, 100000, 7), side(2, age, 1), late);
            if (age < 94000 || age > 106000)
                assert_int_equal(which, age < 100000);
        }
}

static void unknown_ages(void **unused)
{
    (void)unused;
    assert_int_equal(paused(side(1, 900000, 5), side(2, UINT32_MAX, 1), 100), 0);
    assert_int_equal(paused(side(1, UINT32_MAX, 1), side(2, UINT32_MAX, 2), 100), 0);
    assert_int_equal(paused(side(1, UINT32_MAX, 2), side(2, UINT32_MAX, 2), 100), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_later_one_is_paused),
                                       cmocka_unit_test(unknown_ages)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
