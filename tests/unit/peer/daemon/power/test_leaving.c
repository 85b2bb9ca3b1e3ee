/* What is done with each guest while its host shuts down. */
#include "peer/daemon/power/leaving.h"
#include "tests/unit/unit.h"

/* 400 s from 1000 s on: migrations until 1200, heads wait until 1300. */
static const struct leaving_time t = {1000 * VI_SEC, 1400 * VI_SEC};

static enum leaving_step at(vi_time s, struct leaving_guest g)
{
    return leaving_next(&t, s * VI_SEC, &g);
}

static void test_waits_for_a_host(void **unused)
{
    (void)unused;
    assert_int_equal(at(1000, (struct leaving_guest){.running = true}), LEAVING_WAIT);
    assert_int_equal(at(1199, (struct leaving_guest){.running = true}), LEAVING_WAIT);
    assert_int_equal(at(1200, (struct leaving_guest){.running = true}), LEAVING_POWER_OFF);
    assert_int_equal(at(1000, (struct leaving_guest){.running = true, .hopeless = true}),
                     LEAVING_POWER_OFF);
}

static void test_a_migration_goes_on(void **unused)
{
    (void)unused;
    struct leaving_guest g = {
        .running = true, .migrating = true, .hopeless = true, .again = true, .asked = 1};
    assert_int_equal(at(1001, g), LEAVING_WAIT);
    assert_int_equal(at(1399, g), LEAVING_WAIT);
}

static void test_is_asked_again(void **unused)
{
    (void)unused;
    struct leaving_guest g = {.running = true, .hopeless = true, .asked = 1010 * VI_SEC};
    assert_int_equal(at(1029, g), LEAVING_WAIT);
    assert_int_equal(at(1030, g), LEAVING_POWER_OFF);
    g.again = true; /* its on_poweroff is `restart` */
    assert_int_equal(at(1011, g), LEAVING_DESTROY);
}

static void test_head_comes_last(void **unused)
{
    (void)unused;
    struct leaving_guest g = {.running = true, .hopeless = true, .head = true};
    assert_int_equal(at(1299, g), LEAVING_WAIT);
    assert_int_equal(at(1300, g), LEAVING_POWER_OFF);
    g.head = false; /* the others are gone */
    assert_int_equal(at(1001, g), LEAVING_POWER_OFF);
}

static void test_paused(void **unused)
{
    (void)unused;
    assert_int_equal(at(1399, (struct leaving_guest){.hopeless = true}), LEAVING_WAIT);
}

static void test_waits_for_removal(void **unused)
{
    (void)unused;
    assert_true(leaving_awaits_removal(&t, 1159 * VI_SEC, 1100 * VI_SEC));
    assert_false(leaving_awaits_removal(&t, 1160 * VI_SEC, 1100 * VI_SEC));
    assert_false(leaving_awaits_removal(&t, 1400 * VI_SEC, 1399 * VI_SEC));
}

static void a_guest_is_saved_if_a_failure_leaves_time_to_power_off(void **state)
{
    struct leaving_guest g = {.running = true, .hopeless = true, .save_takes = 60 * VI_SEC};
    (void)state;
    assert_int_equal(at(1230, g), LEAVING_SAVE);
    assert_int_equal(at(1231, g), LEAVING_POWER_OFF);

    g.saving = true;
    assert_int_equal(at(1399, g), LEAVING_WAIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_guest_is_saved_if_a_failure_leaves_time_to_power_off),
        cmocka_unit_test(test_waits_for_a_host),
        cmocka_unit_test(test_a_migration_goes_on),
        cmocka_unit_test(test_is_asked_again),
        cmocka_unit_test(test_head_comes_last),
        cmocka_unit_test(test_paused),
        cmocka_unit_test(test_waits_for_removal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
