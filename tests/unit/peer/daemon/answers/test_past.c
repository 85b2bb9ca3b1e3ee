/* A host's records of its jobs, and of the guests that it has lost. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/rng.h"
#include "peer/daemon/answers/details/job_day.h"
#include "peer/daemon/answers/details/lost_guests.h"
#include "tests/unit/unit.h"

#define START 1800000000U

static struct job_span node_of(unsigned job, enum job_span_state state)
{
    return (struct job_span){
        .job = {{(uint8_t)job, (uint8_t)(job >> 8)}}, .state = state, .vcpus = 2};
}

static void sample_two_nodes(struct job_day *day, uint32_t at, enum job_span_state state)
{
    job_day_add(day, START + at, (struct job_span[]){node_of(1, state), node_of(1, state)}, 2);
}

static void assert_span(const struct job_span *s, enum job_span_state state, uint32_t from,
                        uint32_t to)
{
    assert_int_equal(s->state, state);
    assert_int_equal(s->vcpus, 4);
    assert_int_equal(s->from, START + from);
    assert_int_equal(s->to, START + to);
}

static void test_spans(void **unused)
{
    struct job_day *day = calloc(1, sizeof *day);
    (void)unused;

    sample_two_nodes(day, 0, SPAN_RUNNING);
    day->changed_pages = 0;
    sample_two_nodes(day, 5, SPAN_RUNNING);
    assert_int_equal(day->changed_pages, 0);
    sample_two_nodes(day, 10, SPAN_PARKED);
    sample_two_nodes(day, 20, SPAN_PARKED);
    sample_two_nodes(day, 100, SPAN_PARKED); /* nothing is known of the time between */
    job_day_add(day, START + 101, NULL, 0);
    assert_span(&day->span[0], SPAN_RUNNING, 0, 10);
    assert_span(&day->span[1], SPAN_PARKED, 10, 20);
    assert_span(&day->span[2], SPAN_PARKED, 100, 101);
    assert_false(day->span[2].is_open);

    job_day_add(day, START + 15 + JOB_DAY_S, NULL, 0);
    assert_true(!day->span[0].to && day->span[1].to && !job_day_complete_since(day));
    free(day);
}

static void test_a_full_day_drops_what_ended_first(void **unused)
{
    struct job_day *day = calloc(1, sizeof *day);
    (void)unused;

    for (unsigned i = 0; i < JOB_SPANS + 10; i++) {
        struct job_span sample[] = {node_of(0, SPAN_RUNNING), node_of(i + 1, SPAN_WAITING)};

        job_day_add(day, START + i, sample, 2);
    }
    assert_true(day->span[0].is_open && day->span[0].from == START);
    assert_int_equal(job_day_complete_since(day), START + 12);
    free(day);
}

/* Whatever jobs and the clock do, no span lies in the future, and each page can be stored. */
static void test_any_jobs_and_clock(void **unused)
{
    struct job_day *day = calloc(1, sizeof *day), *back = calloc(1, sizeof *back);
    uint8_t b[JOB_PAGE_BYTES], again[JOB_PAGE_BYTES];
    uint32_t now = START;
    struct vi_rng rng;
    (void)unused;

    vi_rng_seed(&rng, 99);
    for (unsigned i = 0; i < 300; i++) {
        struct job_span sample[8];
        unsigned n = vi_rng_below(&rng, 9), page = vi_rng_below(&rng, 3);

        now += vi_rng_below(&rng, 50) ? vi_rng_below(&rng, 9) : vi_rng_below(&rng, 400) - 200;
        for (struct job_span *s = sample; s < sample + n; s++) {
            *s = node_of(vi_rng_below(&rng, 4), vi_rng_below(&rng, SPAN_STATES));
            s->shares = UINT32_MAX;
            memset(s->name, 'n', JOB_NAME - 1);
            memset(s->group, 'g', JOB_NAME - 1);
            memset(s->domain, 'd', JOB_NAME - 1);
        }
        job_day_add(day, now, sample, n);
        for (const struct job_span *s = day->span; s < day->span + JOB_SPANS; s++)
            assert_true(s->from <= s->to && s->to <= now);

        size_t len = job_day_encode(day, page, b);
        assert_int_equal(job_day_decode(back, page, b, len), 0);
        assert_int_equal(job_day_encode(back, page, again), len);
        assert_memory_equal(again, b, len);
        assert_true(job_day_decode(back, page, b, vi_rng_below(&rng, (uint32_t)len)) < 0);
    }
    free(day);
    free(back);
}

static void test_lost_guests(void **unused)
{
    const struct lost_guests both = {2, {{.name = "db"}, {.name = "web"}}};
    const struct lost_guests db = {1, {{.name = "db"}}}, none = {.n = 0};
    struct lost_guests all = none;
    (void)unused;

    assert_true(lost_guests_update(&all, &both, true, START));
    assert_false(lost_guests_update(&all, &both, true, START));
    assert_true(lost_guests_update(&all, &db, false, START) && all.n == 1); /* it was stopped */

    (void)lost_guests_update(&all, &none, true, START);
    assert_false(lost_guests_update(&all, &none, true, START + 1));
    assert_true(all.n == 1 && all.guest[0].lost_at == START);
    assert_true(lost_guests_update(&all, &db, false, START) && !all.guest[0].lost_at);

    (void)lost_guests_update(&all, &none, true, START);
    assert_true(lost_guests_update(&all, &none, false, START + LOST_FOR_S) && !all.n);
}

static void test_any_guests_are_stored(void **unused)
{
    struct lost_guests all = {.n = 0}, running, back;
    uint8_t b[LOST_BYTES];
    struct vi_rng rng;
    (void)unused;

    vi_rng_seed(&rng, 8);
    for (unsigned i = 0; i < 50; i++) {
        running = (struct lost_guests){.n = vi_rng_below(&rng, LOST_MOST + 1)};
        for (unsigned k = 0; k < running.n; k++)
            snprintf(running.guest[k].name, LOST_NAME, "%063u", vi_rng_below(&rng, 1000));
        (void)lost_guests_update(&all, &running, vi_rng_below(&rng, 2), START + i);

        size_t len = codec_encode_fitting(&lost_guests_codec, &all, b, sizeof b);
        assert_int_equal(decode_as(lost_guests, &back, b, len), 0);
        assert_memory_equal(back.guest, all.guest, all.n * sizeof *all.guest);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_spans), cmocka_unit_test(test_a_full_day_drops_what_ended_first),
        cmocka_unit_test(test_any_jobs_and_clock), cmocka_unit_test(test_lost_guests),
        cmocka_unit_test(test_any_guests_are_stored)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
