/* Jobs leave a recovered guest alone until somebody has chosen. */
#include "tests/unit/peer/daemon/provision/world.h"

/* Its host's other guests have snapshots, which that host's list must tell, too. */
static void test_a_recovered_guest_is_spared_and_named(void **state)
{
    struct provision_job_view stop;
    const struct vi_id id = an_id(3000);
    char why[PROVISION_WHY] = "";
    (void)state;
    world_new();
    begin(2 * HOSTS, false);
    assert_true(run_until_over(120 * VI_SEC));
    assert_true(w.host[0].domain[0].used && w.host[0].domain[1].used);
    w.recovered = w.host[0].domain[0].uuid;
    w.has_snapshots = true;

    assert_int_equal(provision_order(w.host[1].core, w.now, &id, &w.env, "web", PROVISION_STOP,
                                     false, 0, NULL, why, sizeof why),
                     0);
    assert_true(run_until_over(300 * VI_SEC) && provision_find_job(w.host[1].core, &id, &stop));
    assert_true(!stop.err && vi_id_equal(&stop.withholder, &w.host[0].id));
    assert_int_equal(domains(true), 1);

    order(PROVISION_REMOVE, false);
    assert_non_null(strstr(w.over_text, "have snapshots"));
    order(PROVISION_REMOVE, true);
    assert_int_equal(w.over_err, VI_EREFUSED);
    assert_non_null(strstr(w.over_text, "the originals are removed"));
    assert_true(domain_of(&w.host[0], &w.recovered)->running);
    world_free();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_recovered_guest_is_spared_and_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
