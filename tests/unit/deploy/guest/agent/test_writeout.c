/* When the caches are written out well enough for a freeze. */
#include "tests/unit/unit.h"

#include "deploy/guest/agent/writeout.c" /* NOLINT(bugprone-suspicious-include) */

#define MIB 1024

static void an_idle_guest_needs_one_pass_each_time(void **state)
{
    struct writeout w = {0};

    (void)state;
    assert_false(writeout_suffices(&w, 0) || writeout_lasts(&w, 0));
    writeout_passed(&w, 20, 100);
    assert_true(writeout_suffices(&w, 200));
    assert_false(writeout_lasts(&w, 200));
}

static void a_copy_that_began_during_a_pass_needs_another(void **state)
{
    struct writeout w = {0};

    (void)state;
    writeout_passed(&w, 4000, 600 * MIB);
    assert_false(writeout_suffices(&w, 50 * MIB));
    writeout_passed(&w, 300, 2 * MIB);
    assert_false(writeout_suffices(&w, 50 * MIB));
}

static void a_steady_writer_is_frozen_if_that_is_short_enough(void **state)
{
    struct writeout w = {0};

    (void)state;
    writeout_passed(&w, 4000, 600 * MIB);
    writeout_passed(&w, 4000, 600 * MIB);
    assert_true(writeout_suffices(&w, 620 * MIB) && writeout_lasts(&w, 620 * MIB));
    assert_false(writeout_lasts(&w, 900 * MIB));

    writeout_passed(&w, 8000, 600 * MIB);
    assert_false(writeout_suffices(&w, 600 * MIB));
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_guest_needs_one_pass_each_time),
        cmocka_unit_test(a_copy_that_began_during_a_pass_needs_another),
        cmocka_unit_test(a_steady_writer_is_frozen_if_that_is_short_enough),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
