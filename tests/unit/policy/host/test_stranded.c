/* Guests of two vCPUs wait on a host of 16 CPUs, most of which are idle. */
#include "tests/unit/policy/host/one_host.h"

#define MINUTE 12

static struct policy_stranded told;

static int set_up(void **unused)
{
    set_up_empty(unused);
    h.s.cpus = 16;
    h.pct[ph_guest(&h, 256, 128, 256)] = 200; /* the cheapest to move, but it doesn't wait */
    return 0;
}

static unsigned waiting(double gets_pct, uint32_t cpus)
{
    unsigned g = ph_guest(&h, 512, 256, 512);

    h.guest[g].cpus = cpus;
    h.pct[g] = gets_pct;
    h.steal[g] = 200 - gets_pct;
    return g;
}

static bool takes_guests(void)
{
    char why[POLICY_REASON];
    return !policy_take_beyond(h.p, &(struct policy_needs){.kb = 1, .pct = 100}, 0, why);
}

static void a_guest_that_waits_for_long_leaves(void **unused)
{
    unsigned g = waiting(134, 0), empty = ph_peer(&h, 8000, 0);
    (void)unused;

    ph_open(&h);
    assert_int_equal(run_answering(MINUTE - 1), 0);
    assert_int_equal(run_answering(MINUTE), 1);
    assert_true(goes_to(g, empty));
    assert_non_null(strstr(h.t.decision[POLICY_MOVE].text, "although some are idle"));
}

static void peaks_and_noise_are_no_shortage(void **unused)
{
    unsigned g = waiting(134, 0);
    (void)unused;

    waiting(192, 0);
    ph_peer(&h, 8000, 0);
    ph_open(&h);
    for (unsigned i = 0; i < 20; i++) {
        h.steal[g] = i % 2 ? 0 : 66;
        assert_int_equal(run_answering(MINUTE / 2), 0);
    }
}

static void a_host_with_a_full_pool_takes_nobody(void **unused)
{
    (void)unused;
    for (unsigned i = 0; i < 4; i++)
        h.guest[waiting(100, 4)].has_whole_pool = true;
    ph_open(&h);
    ph_run(&h, 2 * MINUTE);
    assert_true(policy_stranded(h.p, NULL, &told) && near(told.served, 0.5));
    assert_string_equal(told.cause, "its CPU pool has only 4 CPUs");
    assert_false(takes_guests());
    assert_true(place_claimed_pct(policy_own_load(h.p)) >= 1600);

    memset(h.steal, 0, sizeof h.steal);
    ph_run(&h, 2);
    assert_false(policy_stranded(h.p, NULL, &told));
    assert_true(takes_guests());
}

static void a_guest_stays_that_would_take_its_cause_along(void **unused)
{
    struct policy_shortage shortage;
    unsigned g = waiting(100, 1);
    (void)unused;

    ph_peer(&h, 8000, 0);
    ph_open(&h);
    assert_int_equal(run_answering(10 * MINUTE), 0);
    assert_true(policy_unrelieved(h.p, &shortage) && takes_guests());
    assert_true(policy_stranded(h.p, &h.guest[g].uuid, &told));
    assert_string_equal(told.cause, "its affinity allows only 1 CPU");
    assert_false(policy_stranded(h.p, &h.guest[0].uuid, &told));
}

static void a_wide_mask_is_not_the_cause(void **unused)
{
    (void)unused;
    h.s.has_runqueues = true;
    h.cfg.automatic = false;
    waiting(134, 12);
    ph_open(&h);
    ph_run(&h, 2 * MINUTE);
    assert_true(policy_stranded(h.p, NULL, &told));
    assert_non_null(strstr(told.cause, "runqueues"));
    assert_non_null(strstr(told.remedy, "violin mode auto"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_guest_that_waits_for_long_leaves),
        TEST(peaks_and_noise_are_no_shortage),
        TEST(a_host_with_a_full_pool_takes_nobody),
        TEST(a_guest_stays_that_would_take_its_cause_along),
        TEST(a_wide_mask_is_not_the_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
