/* The pause between periodic jobs. */
#include "peer/base/clock.h"
#include "tests/unit/unit.h"

static vi_time rest(vi_time took)
{
    return vi_rest(took, 50, 2 * VI_SEC, 20 * VI_SEC);
}

static void test_quick_job_keeps_its_period(void **unused)
{
    (void)unused;
    assert_int_equal(rest(0), 2 * VI_SEC);
    assert_int_equal(rest(40 * VI_MSEC), 2 * VI_SEC);
}

static void test_slow_job_keeps_its_share(void **unused)
{
    (void)unused;
    assert_int_equal(rest(100 * VI_MSEC), 5 * VI_SEC);
    assert_int_equal(rest(400 * VI_MSEC), 20 * VI_SEC);
}

static void test_limits(void **unused)
{
    (void)unused;
    assert_int_equal(rest(401 * VI_MSEC), 20 * VI_SEC);
    assert_int_equal(rest(VI_NEVER), 20 * VI_SEC);
    assert_int_equal(vi_rest(VI_SEC, 50, VI_SEC, 800 * VI_MSEC), VI_SEC); /* `least` wins */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_quick_job_keeps_its_period),
        cmocka_unit_test(test_slow_job_keeps_its_share),
        cmocka_unit_test(test_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
