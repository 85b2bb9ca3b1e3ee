/* When a standby syncs each write. What it does then: tool_flush_probe.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "xen/disks/copy/flushes.h"

#define ROUND_TRIP 200

static bool saved(bool does, unsigned flushes, vi_time each)
{
    const struct flushes_load load = {
        .writes = 100, .flushes = flushes, .flushing = flushes * each};
    return flushes_are_saved(does, &load, ROUND_TRIP);
}

static void only_for_a_guest_that_flushes_nearly_each_write(void **state)
{
    (void)state;
    assert_true(saved(false, 100, 0));
    assert_false(saved(false, 60, 0));
    assert_true(saved(true, 60, 0));
    assert_false(saved(true, 40, 0));
    assert_false(saved(true, 0, 0));
}

static void only_if_the_own_disk_is_faster_than_the_line(void **state)
{
    (void)state;
    assert_true(saved(false, 100, ROUND_TRIP / 2));
    assert_false(saved(false, 100, ROUND_TRIP - 1));
    assert_true(saved(true, 100, ROUND_TRIP - 1));
    assert_false(saved(true, 100, ROUND_TRIP));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_for_a_guest_that_flushes_nearly_each_write),
        cmocka_unit_test(only_if_the_own_disk_is_faster_than_the_line),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
