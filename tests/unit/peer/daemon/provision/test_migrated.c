/* The keeper and a guest that an operator made, and that has migrated here: in the world of
 * world.h. */
#include "tests/unit/peer/daemon/provision/world.h"

#include "peer/base/array.h"

static struct host *const h = &w.host[0];
static struct vi_id guest;

static int set_up(void **state)
{
    struct vi_id job = an_id(1000);
    struct hv_description d;
    struct guest_record come = {.origin = ORIGIN_MIGRATED};
    (void)state;
    world_new();
    assert_int_equal(provision_describe(&spec, &job, &w.env, "web", 1, &d), 0);
    assert_int_equal(guest_describe(&come, &d), 0);
    come.uuid = guest = d.uuid;
    h->domain[0] = (struct domain){true, true, guest, 77};
    assert_int_equal(keeper_set_owner(h->keeper, w.now, &guest, &h->id, 2), 0);
    return keeper_arrived(h->keeper, w.now, &come, true);
}

static int tear_down(void **state)
{
    (void)state;
    world_free();
    return 0;
}

static void comes_back_after(enum fault fault)
{
    w.fault = fault;
    strike(h);
    run_for(30 * VI_SEC);
}

static void test_only_a_reboot_starts_it(void **state)
{
    (void)state;
    h->domain[0].used = false;
    comes_back_after(F_KILL);
    assert_int_equal(domains(false), 0);

    comes_back_after(F_REBOOT);
    assert_int_equal(domains(true), 1);
    assert_string_equal(h->told, "web-1 is started again after the reboot of this host");
}

/* Returns for how many whole seconds it was down. */
static unsigned crash(bool restart)
{
    struct kept_guest *g = keeper_find(h->keeper, &guest);
    unsigned down = 0;
    for (unsigned i = 0; i < ARRAY_SIZE(h->domain); i++)
        if (h->domain[i].used) {
            h->domain[i].used = false;
            keeper_crashed(h->keeper, w.now, g, h->domain[i].domid, restart);
        }

    for (run_for(VI_SEC); !domains(true) && down < 1000; down++)
        run_for(VI_SEC);
    run_for(5 * VI_SEC);
    keeper_look_at_crashes(h->keeper, w.now, g);
    return down;
}

static void test_crashes(void **state)
{
    static const unsigned waits[] = {2, 4, 8, 16, 32, 64, 128, 256, 300, 300};
    struct kept_guest *g = keeper_find(h->keeper, &guest);
    (void)state;
    h->no_restarts = true; /* that is about reboots of the host */
    for (unsigned i = 0; i < ARRAY_SIZE(waits); i++)
        assert_in_range(crash(true), waits[i] - 1, waits[i] + 3);
    assert_string_equal(h->told, "web-1 is started again after its crash");

    run_for(11 * VI_MIN);
    keeper_look_at_crashes(h->keeper, w.now, g);
    assert_in_range(crash(true), 1, 5);

    assert_int_equal(crash(false), 1000);
    assert_true(g->crashes.down);
}

static void test_it_waits_for_what_it_needs(void **state)
{
    (void)state;
    h->no_restarts = h->shuts_down = true;
    w.env_known = false;
    h->elsewhere = ELSEWHERE_UNKNOWN;
    h->moving = guest;
    comes_back_after(F_REBOOT);
    for (unsigned met = 1; met <= 5; met++) {
        assert_int_equal(domains(false), 0);
        h->no_restarts = false;
        h->shuts_down = met < 2;
        w.env_known = met >= 3;
        h->elsewhere = met >= 4 ? ELSEWHERE_NO : ELSEWHERE_UNKNOWN;
        h->moving = met >= 5 ? an_id(0) : guest;
        run_for(10 * VI_SEC);
    }
    assert_int_equal(domains(true), 1);
}

static void test_another_host_has_it(void **state)
{
    (void)state;
    h->elsewhere = ELSEWHERE_YES;
    comes_back_after(F_REBOOT);
    assert_string_equal(h->told, "web-1 isn't started again here, because it is on south");

    h->elsewhere = ELSEWHERE_NO;
    comes_back_after(F_REBOOT);
    assert_int_equal(domains(false), 0);
    assert_string_equal(keeper_find(h->keeper, &guest)->is.name, "web-1");
    assert_false(guest_has_namesake(&keeper_find(h->keeper, &guest)->is, w.now));
}

static void test_a_namesake_is_remembered(void **state)
{
    (void)state;
    h->elsewhere = ELSEWHERE_YES;
    h->namesake = true;
    comes_back_after(F_REBOOT);
    comes_back_after(F_KILL);
    assert_int_equal(domains(false), 0);
    assert_string_equal(keeper_find(h->keeper, &guest)->is.namesake_on, "south");
}

static void test_a_full_disk_does_not_keep_it_off(void **state)
{
    (void)state;
    h->disk_until = w.now + VI_HOUR;
    comes_back_after(F_REBOOT);
    assert_int_equal(domains(true), 1);
}

/* xendomains restores it from a file just after Violin's own start has failed. */
static void test_its_owner_is_written_when_there_is_room(void **state)
{
    (void)state;
    assert_int_equal(keeper_set_owner(h->keeper, w.now, &guest, &w.host[1].id, 3), 0);
    w.fault = F_DISK;
    strike(h);
    assert_int_not_equal(keeper_set_owner(h->keeper, w.now, &guest, &h->id, 4), 0);
    run_for(5 * VI_MIN);

    comes_back_after(F_REBOOT);
    assert_true(keeper_owns(h->keeper, &guest));
    assert_int_equal(domains(true), 1);
}

static void test_a_domain_of_others_is_left_paused(void **state)
{
    (void)state;
    h->create_until = w.now + VI_HOUR;
    comes_back_after(F_REBOOT);
    assert_string_equal(keeper_find(h->keeper, &guest)->why, "as the test says");

    while (keeper_find(h->keeper, &guest)->busy)
        turn();
    h->domain[0] = (struct domain){true, false, guest, 78};
    comes_back_after(F_KILL);
    assert_int_equal(domains(true), 0);
}

static void test_forgetting_keeps_the_epoch(void **state)
{
    (void)state;
    assert_int_equal(keeper_forget(h->keeper, keeper_find(h->keeper, &guest)), 0);
    comes_back_after(F_REBOOT);
    assert_int_equal(domains(false), 0);
    assert_int_equal(keeper_find(h->keeper, &guest)->is.owner.epoch, 2);
}

/* Of other hosts' guests the oldest gives way, and never one of this host's. */
static void test_a_full_table(void **state)
{
    struct vi_id first = an_id(5000), last = an_id(5000 + KEEPER_GUESTS);
    (void)state;
    h->dying = true; /* nothing is stored: the world has no room for that */
    for (unsigned i = 0; i <= KEEPER_GUESTS; i++) {
        struct vi_id other = an_id(5000 + i);
        assert_int_equal(keeper_set_owner(h->keeper, w.now + 1 + i, &other, &w.host[1].id, 2), 0);
    }
    assert_null(keeper_find(h->keeper, &first));
    assert_false(keeper_owns(h->keeper, &last));
    assert_non_null(keeper_kept(h->keeper, &guest, ORIGIN_MIGRATED));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(test_only_a_reboot_starts_it),
                                       TEST(test_crashes),
                                       TEST(test_it_waits_for_what_it_needs),
                                       TEST(test_another_host_has_it),
                                       TEST(test_a_namesake_is_remembered),
                                       TEST(test_a_full_disk_does_not_keep_it_off),
                                       TEST(test_its_owner_is_written_when_there_is_room),
                                       TEST(test_a_domain_of_others_is_left_paused),
                                       TEST(test_forgetting_keeps_the_epoch),
                                       TEST(test_a_full_table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
