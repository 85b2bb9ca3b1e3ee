/* A host's load of the past day. */
#include <string.h>

#include "peer/daemon/answers/details/load_day.h"
#include "peer/base/rng.h"
#include "peer/daemon/net/call.h"
#include "tests/unit/unit.h"

static void add(struct load_day *day, uint32_t number, double figure)
{
    load_day_add(day, &(struct load_step){number, 0, figure, 2 * figure, 3 * figure, 4 * figure});
}

static void test_means(void **unused)
{
    struct load_day day = {.n = 0};
    const struct load_step mean = {1000, 2, 20, 40, 60, 80};
    (void)unused;
    add(&day, 1000, 10);
    add(&day, 1000, 30);
    add(&day, 1003, 5);
    assert_int_equal(day.n, 2);
    assert_memory_equal(&day.step[0], &mean, sizeof mean);

    add(&day, 1000 + LOAD_STEPS, 5); /* the first one is a day old */
    assert_true(day.n == 2 && day.step[0].number == 1003);
    add(&day, 1004, 5); /* the clock was set back */
    assert_true(day.n == 2 && day.step[1].number == 1004);
}

/* Whatever the clock does, the steps are in order, lie within a day, and can be stored. */
static void test_any_clock(void **unused)
{
    struct load_day day = {.n = 0}, back;
    uint32_t number = UINT32_MAX / 2;
    uint8_t b[LOAD_DAY_BYTES];
    unsigned most = 0;
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 31);
    for (unsigned i = 0; i < 3000; i++) {
        size_t len;
        number += vi_rng_below(&rng, 400) ? vi_rng_below(&rng, 2) : vi_rng_below(&rng, 400) - 200;
        add(&day, number, UINT32_MAX / 4);
        assert_int_equal(day.step[day.n - 1].number, number);
        assert_true(number - day.step[0].number < LOAD_STEPS);
        most = day.n > most ? day.n : most;

        len = load_day_encode(&day, b);
        assert_int_equal(load_day_decode(&back, b, len), 0);
        assert_int_equal(back.n, day.n);
        assert_memory_equal(back.step, day.step, day.n * sizeof *day.step);
        assert_true(load_day_decode(&back, b, vi_rng_below(&rng, (uint32_t)len)) < 0 && !back.n);
    }
    assert_int_equal(most, LOAD_STEPS);

    day = (struct load_day){.n = 2, .step = {{.number = 5}, {.number = 5}}};
    assert_true(load_day_decode(&back, b, load_day_encode(&day, b)) < 0 && !back.n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_means),
                                       cmocka_unit_test(test_any_clock)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
