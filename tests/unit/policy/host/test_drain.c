/* Draining: every guest that can leaves, the largest first, a few at a time; nobody comes. */
#include "peer/base/err.h"
#include "tests/unit/policy/host/one_host.h"

static unsigned small, large, middle, fixed;

static int set_up(void **unused)
{
    (void)unused;
    ph_init(&h);
    small = ph_guest(&h, 256, 128, 512);
    large = ph_guest(&h, 1024, 512, 1024);
    middle = ph_guest(&h, 512, 256, 512);
    fixed = ph_guest(&h, 2048, 1024, 2048);
    h.guest[fixed].movable = false;
    snprintf(h.guest[fixed].why_not, sizeof h.guest[fixed].why_not, "a device is passed through");
    return 0;
}

static bool goes(unsigned guest)
{
    return h.t.moves && vi_id_equal(&h.t.move.guest, &h.guest[guest].uuid);
}

/* The daemon freezes a guest that is being handed over. */
static void gone(unsigned guest, unsigned peer, int err)
{
    ph_moved(&h, guest, peer, err);
    if (!err)
        h.guest[guest].running = false;
}

static void test_all_leave(void **unused)
{
    unsigned a = ph_peer(&h, 8000, 100), b = ph_peer(&h, 9000, 50), c = ph_peer(&h, 12000, 10);
    (void)unused;
    h.cfg.automatic = false; /* an order is carried out all the same */
    ph_open(&h);
    ph_run(&h, 3);
    assert_int_equal(h.t.moves, 0);
    policy_set_draining(h.p, h.now, true);
    ph_evaluate(&h);
    assert_int_equal(h.t.moves, 2); /* the large one, then the middle one, to different hosts */
    assert_true(goes(middle));
    assert_true(h.t.decision[POLICY_MOVE].done);
    assert_non_null(strstr(h.t.decision[POLICY_MOVE].text, "drained"));
    assert_string_equal(ph_choice(&h, large, c), "chosen: the least utilised");
    assert_string_equal(ph_choice(&h, middle, c), "another guest goes there just now");
    assert_string_equal(ph_choice(&h, middle, b), "chosen: the least utilised");
    h.guest[large].frozen = h.guest[middle].frozen = true;
    ph_run(&h, 3);
    assert_int_equal(h.t.moves, 2);
    h.guest[large].frozen = h.guest[middle].frozen = false;
    gone(large, c, 0);
    gone(middle, b, 0);
    ph_evaluate(&h);
    assert_int_equal(h.t.moves, 3);
    assert_true(goes(small));
    gone(small, a, 0);
    ph_run(&h, 5);
    assert_int_equal(h.t.moves, 3); /* the last one can't */
    assert_non_null(strstr(h.t.decision[POLICY_REFUSE].text, "passed through"));
}

static void test_the_only_receiver_comes_last(void **unused)
{
    unsigned other = ph_peer(&h, 8000, 100), receiver = ph_peer(&h, 12000, 0);
    (void)unused;
    h.guest[large].receiver = h.guest[middle].receiver = h.peer[receiver].id;
    h.guest[small].movable = false;
    ph_open(&h);
    policy_set_draining(h.p, h.now, true);
    ph_evaluate(&h);
    assert_int_equal(h.t.moves, 1); /* the second one waits for the same host */
    assert_true(goes_to(large, other));

    gone(large, other, 0);
    h.peer[other].load.draining = true;
    ph_evaluate(&h);
    assert_true(goes_to(middle, receiver));
}

static unsigned leave_at_once(double gbit_s, uint32_t dom0_vcpus, unsigned setting)
{
    ph_close(&h);
    ph_init(&h);
    for (unsigned i = 0; i < 12; i++) {
        ph_guest(&h, 256, 128, 256);
        ph_peer(&h, 8000, 0);
    }
    h.cfg.uplink_bytes_s = gbit_s * 1e9 / 8;
    h.cfg.departures_max = setting;
    h.s.dom0_vcpus = dom0_vcpus;

    ph_open(&h);
    policy_set_draining(h.p, h.now, true);
    ph_evaluate(&h);
    return h.t.moves;
}

static void test_link_and_dom0_decide_how_many_leave(void **unused)
{
    (void)unused;
    assert_int_equal(leave_at_once(0, 16, 0), 2);
    assert_int_equal(leave_at_once(10, 16, 0), 2);
    assert_int_equal(leave_at_once(25, 16, 0), 4);
    assert_int_equal(leave_at_once(25, 6, 0), 3);
    assert_int_equal(leave_at_once(100, 64, 0), 8);
    assert_int_equal(leave_at_once(100, 64, 1), 1);
    assert_int_equal(leave_at_once(1, 1, 10), 10);
}

static void test_nowhere(void **unused)
{
    unsigned full = ph_peer(&h, 100, 0), drained = ph_peer(&h, 9000, 0);
    (void)unused;
    h.peer[drained].load.draining = true;
    ph_open(&h);
    policy_set_draining(h.p, h.now, true);
    ph_run(&h, 3);
    assert_int_equal(h.t.moves, 0);
    assert_true(h.t.of_kind[POLICY_REFUSE] > 0);
    assert_string_equal(ph_choice(&h, large, full), "not enough free memory there");
    assert_string_equal(ph_choice(&h, large, drained), "it is being drained");
    h.peer[drained].load.draining = false;
    ph_evaluate(&h);
    assert_int_equal(h.t.moves, 1); /* one a host and evaluation */
    assert_true(goes(large));
}

static const char *why(unsigned guest, bool *stuck)
{
    return policy_drain_why(h.p, h.now, &h.guest[guest].uuid, stuck);
}

/* Guests that only wait for a host aren't said to find no room. */
static void test_who_waits(void **unused)
{
    unsigned a = ph_peer(&h, 9000, 0);
    bool stuck;
    (void)unused;
    ph_open(&h);
    policy_set_draining(h.p, h.now, true);
    ph_evaluate(&h);
    assert_true(goes(large));
    assert_null(why(middle, &stuck));
    assert_false(stuck);
    assert_non_null(strstr(why(fixed, &stuck), "passed through"));
    assert_true(stuck);
    assert_int_equal(h.t.of_kind[POLICY_REFUSE], 1); /* only the one that can't leave */
    gone(large, a, VI_EREFUSED);
    assert_non_null(strstr(why(large, &stuck), "did not migrate"));
    assert_false(stuck);
    h.peer[a].load.arrivals = 2; /* it takes no more at once */
    ph_evaluate(&h);
    assert_null(why(middle, &stuck));
    h.peer[a].load.free_kb = 0;
    ph_evaluate(&h);
    assert_string_equal(why(middle, &stuck), "no other host has room for it");
    assert_true(stuck);
    h.peer[a].load.free_kb = 9000 * PH_MIB;
    h.peer[a].load.arrivals = 0;
    ph_evaluate(&h);
    assert_true(goes(middle));
}

/* Other hosts hear at once that this one is empty, or paused. */
static void test_others_hear(void **unused)
{
    struct policy_load l;
    (void)unused;
    ph_open(&h);
    ph_evaluate(&h);
    policy_set_draining(h.p, h.now, true);
    ph_evaluate(&h);
    policy_set_drained(h.p, h.now, true);
    assert_int_equal(policy_deadline(h.p), h.now + VI_SEC);
    ph_evaluate(&h);
    assert_int_equal(policy_summary_decode(&l, h.t.summary.data, h.t.summary.len), 0);
    assert_true(l.draining && l.drained && !l.paused);
    policy_set_draining(h.p, h.now, false);
    policy_set_paused(h.p, h.now, true);
    ph_evaluate(&h);
    assert_int_equal(policy_summary_decode(&l, h.t.summary.data, h.t.summary.len), 0);
    assert_true(!l.draining && !l.drained && l.paused);
    policy_set_paused(h.p, h.now, true);
    assert_int_equal(policy_deadline(h.p), h.now + h.cfg.period); /* nothing has changed */
}

/* Figures that somebody waits for come soon, but no more than once a second, and the next full
 * evaluation comes when it would have come anyway. */
static void test_hurry(void **unused)
{
    struct policy_needs needs = {.kb = 13000 * PH_MIB, .pct = 1};
    struct policy_event ev = {.kind = POLICY_EV_EVALUATE};
    char why[120];
    vi_time full;
    unsigned guest;
    (void)unused;
    ph_open(&h);
    ph_run(&h, 3);
    full = policy_deadline(h.p);
    policy_hurry(h.p, h.now);
    assert_int_equal(policy_deadline(h.p), h.now + VI_SEC);
    assert_int_not_equal(policy_can_take(h.p, &needs, 0, 0, 0, why, sizeof why), 0);
    h.now += VI_SEC;
    ev.snapshot = h.s;
    ev.snapshot.guests = h.guest;
    ev.snapshot.envs = h.env;
    ev.snapshot.n_guests--; /* the last one is gone, and its memory is free */
    ev.snapshot.free_kb += h.guest[fixed].current_kb;
    policy_step(h.p, h.now, &ev);
    ph_take_effects(&h);
    assert_int_equal(policy_can_take(h.p, &needs, 0, 0, 0, why, sizeof why), 0);
    assert_int_equal(policy_deadline(h.p), full);
    guest = ph_guest(&h, 256, 128, 512); /* it is known as soon */
    assert_int_equal(policy_needs(h.p, &h.guest[guest].uuid, &needs), VI_ENOTFOUND);
    policy_hurry(h.p, h.now);
    h.now += VI_SEC;
    ev.snapshot.n_guests = h.s.n_guests;
    policy_step(h.p, h.now, &ev);
    assert_int_equal(policy_needs(h.p, &h.guest[guest].uuid, &needs), 0);
    assert_int_equal(policy_deadline(h.p), full);
}

static void test_failed_offer_rests(void **unused)
{
    unsigned a = ph_peer(&h, 9000, 0);
    (void)unused;
    ph_open(&h);
    policy_set_draining(h.p, h.now, true);
    ph_evaluate(&h);
    assert_true(goes(large));
    gone(large, a, VI_EREFUSED);
    ph_evaluate(&h);
    assert_true(goes(middle)); /* the next meanwhile */
    h.guest[middle].frozen = true;
    ph_run(&h, 20);
    assert_true(goes(large) || goes(small));
    assert_true(h.t.moves >= 3);
}

/* Migrations that failed before the order keep no guest here. */
static void test_earlier_failures(void **unused)
{
    unsigned a = ph_peer(&h, 9000, 0);
    bool stuck;
    (void)unused;
    ph_open(&h);
    ph_evaluate(&h);
    for (unsigned i = 0; i < 8; i++)
        gone(large, a, VI_EREFUSED);
    policy_set_draining(h.p, h.now, true);
    assert_null(why(large, &stuck));
    ph_evaluate(&h);
    assert_true(goes(large));
    gone(large, a, VI_EREFUSED);
    policy_set_draining(h.p, h.now, true); /* the same order again */
    assert_non_null(strstr(why(large, &stuck), "did not migrate"));
}

static void test_nobody_comes(void **unused)
{
    struct policy_needs needs = {.kb = 100 * PH_MIB, .pct = 1};
    struct policy_load l;
    char why[120];
    (void)unused;
    ph_open(&h);
    ph_evaluate(&h);
    assert_int_equal(policy_can_take(h.p, &needs, 0, 0, 0, why, sizeof why), 0);
    policy_set_draining(h.p, h.now, true);
    assert_int_equal(policy_can_take(h.p, &needs, 0, 0, 0, why, sizeof why), VI_EAGAIN);
    assert_non_null(strstr(why, "drained"));
    ph_evaluate(&h);
    assert_int_equal(policy_summary_decode(&l, h.t.summary.data, h.t.summary.len), 0);
    assert_true(l.draining && !l.observes);
    policy_set_draining(h.p, h.now, false);
    ph_evaluate(&h);
    assert_int_equal(policy_can_take(h.p, &needs, 0, 0, 0, why, sizeof why), 0);
    assert_int_equal(policy_summary_decode(&l, h.t.summary.data, h.t.summary.len), 0);
    assert_false(l.draining);
}

static void test_a_transient_obstacle_is_no_refusal(void **unused)
{
    bool stuck;
    (void)unused;
    ph_open(&h);
    ph_run(&h, 3);
    policy_set_draining(h.p, h.now, true);
    h.guest[fixed].movable_soon = true;
    ph_evaluate(&h);
    assert_null(policy_drain_why(h.p, h.now, &h.guest[fixed].uuid, &stuck));

    h.guest[fixed].movable_soon = false;
    ph_evaluate(&h);
    assert_non_null(policy_drain_why(h.p, h.now, &h.guest[fixed].uuid, &stuck));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_all_leave, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_link_and_dom0_decide_how_many_leave, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_the_only_receiver_comes_last, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_nowhere, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_who_waits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_others_hear, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_transient_obstacle_is_no_refusal, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_hurry, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_failed_offer_rests, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_earlier_failures, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_nobody_comes, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
