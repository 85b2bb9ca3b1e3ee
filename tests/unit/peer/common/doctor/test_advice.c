/* Each warning of the daemon has its advice. */
#include "peer/daemon/core/internal.h"
#include "peer/common/doctor/doctor.h"
#include "tests/unit/unit.h"

static void test_all_warnings(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < WARNINGS; i++) {
        const struct advice *a;
        assert_non_null(daemon_warning_name(i));
        a = doctor_advice(daemon_warning_name(i));
        assert_non_null(a);
        assert_true(a->effect[0] && a->remedy[0]);
    }
    assert_null(doctor_advice("no such warning"));
}

static struct daemon d;

/* Such as that of a host which gave wrong images. One of a state stays. */
static void test_warnings_lapse(void **unused)
{
    (void)unused;
    d.services = daemon_services_new();
    d.services->events = events_new(8);
    daemon_warn(&d, WARN_IMAGE, "it has happened");
    daemon_warning_lapses(&d, WARN_IMAGE);
    daemon_warn(&d, WARN_GIVEN, "it has happened");
    daemon_warning_lapses(&d, WARN_GIVEN);
    daemon_warn(&d, WARN_GIVEN, "it is so");

    daemon_warnings_turn(&d, daemon_now() + WARNING_LAPSES / 2);
    assert_string_equal(daemon_warning(&d, WARN_IMAGE), "it has happened");
    daemon_warnings_turn(&d, daemon_now() + WARNING_LAPSES);
    assert_string_equal(daemon_warning(&d, WARN_IMAGE), "");
    assert_string_equal(daemon_warning(&d, WARN_GIVEN), "it is so");
    daemon_close(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_all_warnings),
                                       cmocka_unit_test(test_warnings_lapse)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
