/* The level that a sender comes to, beside a line and a receiver that are only numbers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "overlay/pack/effort.h"
#include "peer/base/array.h"

/* Bytes a second that each level packs, and what it leaves of them. */
static const double speed[] = {2000e6, 650e6, 330e6, 250e6, 115e6, 80e6},
                    left[] = {1, 0.42, 0.31, 0.28, 0.26, 0.25};

static double through(unsigned level, double line, double receiver)
{
    double rate = line / left[level] < speed[level] ? line / left[level] : speed[level];
    return rate < receiver ? rate : receiver;
}

/* Returns the bytes a second of a stream of so many frames. */
static double send_some(struct effort *e, vi_time *now, double line, double receiver,
                        unsigned frames)
{
    vi_time began = *now;

    for (unsigned i = 0; i < frames; i++) {
        double rate = through(e->level, line, receiver), took = PACK_FRAME / rate;

        *now += (vi_time)(took * VI_SEC);
        effort_waited(e, (vi_time)((took - PACK_FRAME / speed[e->level]) * VI_SEC), true);
        effort_delivered(e, (uint64_t)(PACK_FRAME * left[e->level]), 1 - rate / receiver);
        effort_packed(e, *now, PACK_FRAME);
    }
    return (double)frames * PACK_FRAME * VI_SEC / (double)(*now - began);
}

static double send(struct effort *e, vi_time *now, double line, double receiver)
{
    return send_some(e, now, line, receiver, 1000);
}

static double best(double line, double receiver)
{
    double most = 0;
    for (unsigned level = 0; level < ARRAY_SIZE(speed); level++)
        if (through(level, line, receiver) > most)
            most = through(level, line, receiver);
    return most;
}

static void it_is_nearly_as_fast_as_with_the_best_level(void **state)
{
    static const double lines[] = {1e6, 12e6, 50e6, 117e6, 300e6, 1170e6, 5000e6};
    (void)state;

    for (size_t i = 0; i < 2 * ARRAY_SIZE(lines); i++) {
        struct effort e;
        vi_time now = 0;
        double line = lines[i / 2];

        effort_init(&e, now, i % 2 ? 40 * VI_MSEC : 100, 0);
        (void)send(&e, &now, line, 4000e6);
        double share = send(&e, &now, line, 4000e6) / best(line, 4000e6);
        print_message("%.0f MB/s: %.2f\n", line / 1e6, share);
        assert_true(share > 0.8);
    }
}

static void a_slow_receiver_is_no_reason_to_pack(void **state)
{
    struct effort e;
    vi_time now = 0;
    (void)state;

    effort_init(&e, now, 100, 0);
    (void)send(&e, &now, 1170e6, 100e6);
    assert_int_equal(e.level, EFFORT_RAW);
}

static void it_follows_a_line_that_changes(void **state)
{
    struct effort e;
    vi_time now = 0;
    (void)state;

    effort_init(&e, now, 100, 0);
    (void)send(&e, &now, 12e6, 4000e6);
    assert_true(e.level > EFFORT_STRONG);
    (void)send(&e, &now, 5000e6, 4000e6);
    (void)send(&e, &now, 5000e6, 4000e6);
    assert_int_equal(e.level, EFFORT_RAW);
}

static void a_pause_of_the_stream_changes_nothing(void **state)
{
    struct effort e;
    vi_time now = 0;
    (void)state;

    effort_init(&e, now, 100, 0);
    (void)send(&e, &now, 12e6, 4000e6);
    unsigned level = e.level;
    for (unsigned i = 0; i < 10; i++) {
        now += VI_SEC;
        effort_waited(&e, VI_SEC - 100, false);
        effort_packed(&e, now, VI_BLOCK);
    }
    assert_int_equal(e.level, level);
}

static void a_slow_start_is_no_reason_for_the_highest_levels(void **state)
{
    struct effort e;
    vi_time now = 0;
    (void)state;

    effort_init(&e, now, 40 * VI_MSEC, 0);
    unsigned level = e.level;
    (void)send_some(&e, &now, 2e6, 4000e6, 3);
    assert_int_equal(e.level, level);
    (void)send_some(&e, &now, 2e6, 4000e6, 30);
    assert_int_equal(e.level, ARRAY_SIZE(speed) - 1);
}

/* The sender only hashes for three seconds, and the line rests. */
static void known_pages_dont_make_a_slow_line_look_fast(void **state)
{
    struct effort e;
    vi_time now = 0;
    (void)state;

    effort_init(&e, now, 40 * VI_MSEC, 0);
    (void)send_some(&e, &now, 12e6, 4000e6, 30);
    for (unsigned i = 0; i < 750; i++) {
        now += 4 * VI_MSEC;
        effort_delivered(&e, VI_BLOCK, 0.5);
        effort_packed(&e, now, PACK_FRAME);
        assert_true(e.level >= EFFORT_STRONG);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_nearly_as_fast_as_with_the_best_level),
        cmocka_unit_test(a_slow_receiver_is_no_reason_to_pack),
        cmocka_unit_test(it_follows_a_line_that_changes),
        cmocka_unit_test(a_pause_of_the_stream_changes_nothing),
        cmocka_unit_test(a_slow_start_is_no_reason_for_the_highest_levels),
        cmocka_unit_test(known_pages_dont_make_a_slow_line_look_fast),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
