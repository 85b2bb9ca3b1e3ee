/* A host's load of the past day, and how it tells that and its guests' details to another. */
#include <string.h>

#include "peer/daemon/answers/details/wire.h"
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

static void make_up(struct details_guest *g, struct vi_rng *rng)
{
    vi_rng_id(rng, &g->uuid);
    g->vcpus = vi_rng_below(rng, 128);
    if ((g->started_here = vi_rng_below(rng, 2)))
        g->uptime_s = vi_rng_below(rng, UINT32_MAX);
    if ((g->measured = vi_rng_below(rng, 2)))
        g->cpu_used_pct = vi_rng_below(rng, 12800);
    if ((g->reports = vi_rng_below(rng, 2)))
        g->used_kb = vi_rng_u64(rng) >> 20;
    if ((g->tells_holds = vi_rng_below(rng, 2))) {
        g->holds = vi_rng_below(rng, UINT32_MAX);
        g->held_ms = vi_rng_u64(rng) >> 11;
    }
    g->disks_kb = vi_rng_u64(rng) >> 20;
    g->n_macs = vi_rng_below(rng, DETAILS_MACS + 1);
    g->n_addresses = vi_rng_below(rng, DETAILS_ADDRESSES + 1);
    vi_rng_bytes(rng, g->mac, g->n_macs * sizeof *g->mac);
    vi_rng_bytes(rng, g->address, g->n_addresses * sizeof *g->address);
}

/* A page has the guests that fit, unchanged, and the next one begins behind them. */
static void test_guests(void **unused)
{
    struct details_page p, back;
    uint8_t b[CALL_BODY_MAX];
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 31);
    for (unsigned round = 0; round < 300; round++) {
        int len;
        memset(&p, 0, sizeof p);
        p.n_guests = 1 + vi_rng_below(&rng, DETAILS_GUESTS);
        for (unsigned i = 0; i < p.n_guests; i++)
            make_up(&p.guest[i], &rng);
        len = details_page_encode(&p, 200, b, sizeof b);
        assert_in_range(len, 1, sizeof b);
        assert_int_equal(decode_as(details_page, &back, b, (size_t)len), 0);
        assert_in_range(back.n_guests, 1, p.n_guests);
        assert_int_equal(back.next, back.n_guests < p.n_guests ? 200 + back.n_guests : 0);
        assert_memory_equal(back.guest, p.guest, back.n_guests * sizeof *p.guest);
        assert_true(decode_as(details_page, &back, b, vi_rng_below(&rng, (uint32_t)len)) < 0);
    }
}

static void test_largest_steps_fit(void **unused)
{
    struct details_page p = {.next = LOAD_STEPS, .n_steps = DETAILS_STEPS};
    uint8_t b[CALL_BODY_MAX];
    (void)unused;
    for (unsigned i = 0; i < p.n_steps; i++)
        p.step[i] = (struct load_step){UINT32_MAX, UINT32_MAX, 4e9, 4e9, 4e9, 4e9};
    assert_true(details_page_encode(&p, 0, b, sizeof b) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_means), cmocka_unit_test(test_any_clock),
        cmocka_unit_test(test_guests), cmocka_unit_test(test_largest_steps_fit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
