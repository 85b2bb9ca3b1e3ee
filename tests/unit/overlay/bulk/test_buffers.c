/* The buffers of a connection on modelled lines. */
#include "overlay/bulk/buffers.h"
#include "tests/unit/unit.h"

#define MIB (1U << 20)

/* The window after five seconds. It begins as the kernel's own. */
static size_t window_on(double bytes_per_second, vi_time round_trip)
{
    struct buffers b = {0};
    size_t window = 3 * MIB;
    double carried = 0;

    for (vi_time now = VI_SEC; now < 6 * VI_SEC; now += BUFFERS_LOOK) {
        size_t wanted = buffers_wanted(&b, now, (uint64_t)carried, round_trip);
        if (wanted) {
            assert_true(wanted > window);
            window = wanted;
        }

        double most = (double)window * VI_SEC / (double)round_trip;
        carried += (most < bytes_per_second ? most : bytes_per_second) * BUFFERS_LOOK / VI_SEC;
    }
    return window;
}

static void slow_or_short_lines_keep_the_kernels(void **state)
{
    (void)state;
    assert_int_equal(window_on(12e6, 40 * VI_MSEC), 3 * MIB);
    assert_int_equal(window_on(1200e6, VI_MSEC), 3 * MIB);
}

static void long_lines_get_twice_what_they_hold(void **state)
{
    (void)state;
    assert_in_range(window_on(120e6, 40 * VI_MSEC), 8500000, 9600001);
    assert_in_range(window_on(120e6, 100 * VI_MSEC), 21000000, 24000001);
    assert_int_equal(window_on(1200e6, 300 * VI_MSEC), BUFFERS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(slow_or_short_lines_keep_the_kernels),
                                       cmocka_unit_test(long_lines_get_twice_what_they_hold)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
