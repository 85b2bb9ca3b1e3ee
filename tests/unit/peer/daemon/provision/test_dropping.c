/* A job is undone after its host has restarted. */
#include "tests/unit/peer/daemon/provision/world.h"

static void test_a_restart_drops_a_paused_guest_soon(void **state)
{
    (void)state;
    world_new();
    w.host[1].busy_until = VI_NEVER; /* so the job can't commit */
    begin(4, false);
    run_for(10 * VI_SEC);
    assert_true(w.host[0].domain[0].used);

    w.host[0].dying = true;
    run_for(10 * VI_SEC);
    assert_int_equal(domains(false), 0);
    assert_int_equal(records(PROVISION_RECORD_GUEST), 0);
    world_free();
}

static void test_a_failed_job_outlasts_its_guests(void **state)
{
    (void)state;
    world_new();
    w.host[1].busy_until = VI_NEVER; /* so the job can't commit */
    begin(4, false);
    run_for(10 * VI_SEC);

    w.host[0].dying = w.host[0].reboot = true;
    assert_true(run_until_over(180 * VI_SEC));
    assert_int_equal(w.over_err, VI_EREFUSED);
    assert_int_equal(records(PROVISION_RECORD_GUEST), 0);
    world_free();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_restart_drops_a_paused_guest_soon),
        cmocka_unit_test(test_a_failed_job_outlasts_its_guests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
