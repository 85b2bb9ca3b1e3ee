/* The room that a destination keeps for a guest of another domain. */
#include "tests/unit/policy/envmove/played.h"

static unsigned leases(void)
{
    struct envmove_view v;
    unsigned pos = 0, n = 0;
    while (envmove_next(t.s, &pos, &v))
        n += v.part == ENVMOVE_LEASE;
    return n;
}

static void take_lease_of(const struct vi_id *move, const struct vi_id *uuid, uint64_t kb)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_LEASE,
                            .move = *move,
                            .env = t.env[0],
                            .home = t.domain,
                            .guest = *uuid,
                            .peer = t.foreign,
                            .kb = kb,
                            .pct = 50,
                            .n = 1};
    struct envmove_event done = {.kind = ENVMOVE_EV_PERSISTED};
    say(&t.host[1], &m);
    for (unsigned i = 0; i < t.n_fx; i++)
        if (t.fx[i].kind == ENVMOVE_FX_PERSIST) {
            done.id = t.fx[i].id;
            step(&done);
            return;
        }
}

static void take_lease(const struct vi_id *move, const struct vi_id *uuid)
{
    take_lease_of(move, uuid, GIB);
}

static void test_a_lease_grows_and_does_not_shrink(void **state)
{
    struct vi_id move = {{5}}, uuid = {{2}};
    uint64_t kb;
    double pct;

    (void)state;
    take_lease_of(&move, &uuid, GIB);
    take_lease_of(&move, &uuid, 2 * GIB);
    take_lease_of(&move, &uuid, GIB);
    assert_int_equal(envmove_leased(t.s, &kb, &pct), 1);
    assert_int_equal(kb, 2 * GIB);
}

static void test_a_lease_is_dropped_while_it_is_written(void **state)
{
    struct envmove_msg m = {.kind = ENVMOVE_MSG_LEASE, .move = {{5}}, .guest = {{2}}, .kb = GIB};
    struct envmove_event written = {.kind = ENVMOVE_EV_PERSISTED};
    uint64_t kb;
    double pct;

    (void)state;
    say(&t.host[1], &m);
    assert_int_equal(envmove_leased(t.s, &kb, &pct), 1);
    written.id = t.fx[0].id;

    m.kind = ENVMOVE_MSG_DROP;
    say(&t.host[1], &m);
    assert_int_equal(envmove_leased(t.s, &kb, &pct), 0);
    step(&written);
    assert_true(t.n_fx == 1 && t.fx[0].kind == ENVMOVE_FX_FORGET);
    assert_false(envmove_lease_in(t.s, &m.guest, &m.env, &kb));
}

/* It comes, and is gone before anybody sees it in the list of guests: its lease goes with it, and
 * isn't given again for the move that brought it. Its environment is known to have moved. */
static void test_it_comes_and_goes(void **state)
{
    struct envmove_event came = {.kind = ENVMOVE_EV_CAME};
    struct vi_id move = {{5}}, other = {{6}};
    uint64_t kb;
    double pct;
    (void)state;
    id_of(&came.guest, 2, 1);
    take_lease(&move, &came.guest);
    assert_int_equal(leases(), 1);
    t.arriving = true;
    t.now += VI_MIN; /* longer than its term: a handover is under way */
    tick();
    assert_int_equal(leases(), 1);
    t.arriving = false;
    step(&came);
    assert_int_equal(envmove_leased(t.s, &kb, &pct), 1); /* until it is listed */
    t.now += ENVMOVE_CAME_FOR;
    tick();
    assert_int_equal(leases(), 0);
    assert_true(envmove_recent(t.s, t.now, &t.env[0]) && !envmove_recent(t.s, t.now, &t.env[1]));
    take_lease(&move, &came.guest);
    assert_int_equal(leases(), 0);
    take_lease(&other, &came.guest);
    assert_int_equal(leases(), 1);
}

static void test_a_lease_admits_any_cpu_demand(void **state)
{
    struct vi_id move = {{5}}, uuid = {{2}};
    struct policy_needs needs = {.pct = 100};
    uint64_t kb = 0;
    double pct = 0;
    bool leased;
    (void)state;
    assert_int_equal(survey_admit(t.s, t.now, &uuid, &t.host[0], false, &needs, &kb, &pct, &leased),
                     0);
    assert_false(needs.crowds);
    take_lease(&move, &uuid);
    assert_int_equal(survey_admit(t.s, t.now, &uuid, &t.foreign, true, &needs, &kb, &pct, &leased),
                     0);
    assert_true(needs.crowds);
}

/* One that failed may be tried again: its lease stays. */
static void test_it_does_not_come(void **state)
{
    struct vi_id move = {{5}}, uuid;
    (void)state;
    id_of(&uuid, 2, 1);
    take_lease(&move, &uuid);
    t.arriving = true;
    tick();
    t.arriving = false;
    t.now += ENVMOVE_TERM / 2;
    tick();
    assert_int_equal(leases(), 1);
    t.now += ENVMOVE_TERM / 2;
    tick();
    assert_int_equal(leases(), 0);
}

static void test_a_lease_stays_while_the_guests_are_unknown(void **state)
{
    struct vi_id move = {{5}}, uuid = {{2}};
    (void)state;
    take_lease(&move, &uuid);
    t.here = t.busy = true;
    t.now += VI_SEC;
    tick();
    assert_int_equal(leases(), 1);

    t.busy = false;
    t.now += VI_SEC;
    tick();
    assert_int_equal(leases(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_lease_grows_and_does_not_shrink, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lease_is_dropped_while_it_is_written, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_it_comes_and_goes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lease_admits_any_cpu_demand, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_it_does_not_come, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_lease_stays_while_the_guests_are_unknown, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
