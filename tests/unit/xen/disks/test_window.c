/* A copy's window on a line that is simulated, and the set of its marked regions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "peer/base/rng.h"
#include "xen/disks/copy/marks.h"
#include "xen/disks/copy/window.h"

#define REQUEST  (512 << 10)
#define LEAST    (4 << 20) /* the sender's own room */
#define REQUESTS 4000
#define MBIT     (1e6 / 8)

/* Sends requests as the window allows, over a line of so many bytes a second. Returns the part of
 * that rate which the second half of them has reached. */
static double send_over(struct window *w, double rate, vi_time round_trip)
{
    vi_time queued_at[REQUESTS], answered_at[REQUESTS];
    unsigned answered_before[REQUESTS];
    vi_time now = 0, free_at = 0, each = (vi_time)(REQUEST / rate * VI_SEC);

    for (unsigned queued = 0, done = 0; done < REQUESTS; done++) {
        for (; queued < REQUESTS &&
               (size_t)(queued - done) * REQUEST < (w->bytes > LEAST ? w->bytes : LEAST);
             queued++) {
            free_at = (free_at > now ? free_at : now) + each;
            queued_at[queued] = now;
            answered_at[queued] = free_at + round_trip;
            answered_before[queued] = done;
        }
        now = answered_at[done];
        window_answered(w, (uint64_t)(done + 1 - answered_before[done]) * REQUEST,
                        now - queued_at[done]);
    }
    return (double)each * REQUESTS / 2 / (double)(now - answered_at[REQUESTS / 2 - 1]);
}

static void a_line_is_kept_full_with_a_short_queue(void **state)
{
    static const struct {
        unsigned mbit, ms;
    } lines[] = {{10, 40}, {100, 40}, {100, 600}, {1000, 1}, {1000, 40}, {1000, 300}, {10000, 40}};
    (void)state;

    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        struct window w = {0};
        double rate = lines[i].mbit * MBIT, holds = rate * lines[i].ms / 1000 + REQUEST;
        assert_true(send_over(&w, rate, lines[i].ms * VI_MSEC) > 0.99);
        assert_true((double)w.bytes < 4.1 * holds && w.bytes <= WINDOW_MOST);
    }
}

static void it_shrinks_with_the_line_and_not_when_little_is_sent(void **state)
{
    struct window w = {0};
    (void)state;

    (void)send_over(&w, 1000 * MBIT, 100 * VI_MSEC);
    size_t wide = w.bytes;
    for (int i = 0; i < 100; i++)
        window_answered(&w, 4096, 110 * VI_MSEC);
    assert_int_equal(w.bytes, wide);

    (void)send_over(&w, 100 * MBIT, 100 * VI_MSEC);
    assert_true(w.bytes < wide / 5);
}

static void each_mark_is_taken_once(void **state)
{
    enum { REGIONS_MOST = 300, REGION = DISK_REGION * DISK_SECTOR };
    const uint64_t seed = 31;
    struct vi_rng rng;
    (void)state;
    print_message("seed %llu\n", (unsigned long long)seed);
    vi_rng_seed(&rng, seed);

    for (uint32_t regions = 1; regions <= REGIONS_MOST; regions++) {
        bool marked[REGIONS_MOST] = {0};
        struct marks m;
        assert_true(marks_init(&m, (uint64_t)regions * DISK_REGION));

        for (int turn = 0; turn < 40 || m.n; turn++) {
            uint64_t at = vi_rng_below(&rng, regions * REGION), first,
                     len = 1 + vi_rng_below(&rng, 5 * REGION) % (regions * REGION - at);
            if (turn == (int)regions % 80) {
                at = 0;
                len = regions * REGION;
            }
            for (uint64_t r = at / REGION; turn < 40 && r * REGION < at + len; r++)
                marked[r] = true;
            if (turn < 40)
                marks_add(&m, at, len);

            for (uint64_t n = marks_take(&m, vi_rng_below(&rng, 4), &first); n > 0; n--) {
                assert_true(marked[first]);
                marked[first++] = false;
            }
        }
        for (uint32_t r = 0; r < regions; r++)
            assert_false(marked[r]);
        marks_free(&m);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_is_kept_full_with_a_short_queue),
        cmocka_unit_test(it_shrinks_with_the_line_and_not_when_little_is_sent),
        cmocka_unit_test(each_mark_is_taken_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
