/* Where a guest goes whose disks have a standby copy. */
#include "policy/envmove/survey.h"
#include "policy/host/growth/standby.h"
#include "policy/host/internal.h"
#include "tests/unit/policy/host/one_host.h"

static unsigned hungry;
static struct policy_host other;

/* It wants more memory than its host has. */
static int set_up(void **unused)
{
    (void)unused;
    ph_init(&h);
    hungry = hungry_guest();
    h.guest[hungry].has_standby = true;
    return 0;
}

/* Its disk would take too long to copy. */
static void test_a_protected_guest_goes_only_to_its_standby(void **unused)
{
    unsigned idle = ph_peer(&h, 9000, 0), standby = ph_peer(&h, 4000, 0);
    (void)unused;
    h.guest[hungry].disk_kb = (uint64_t)(h.cfg.bandwidth_kbps * (double)h.cfg.horizon / 1e6);
    ph_open(&h);
    ph_run(&h, 3);
    assert_int_equal(h.t.probes, 0);
    assert_non_null(strstr(h.t.decision[POLICY_REFUSE].text, "it is protected"));

    h.guest[hungry].swaps_with = h.peer[standby].id;
    ph_evaluate(&h);
    assert_int_equal(h.t.probes, 1);
    assert_non_null(strstr(ph_choice(&h, hungry, idle), "only if it goes to its standby"));
    ph_answer(&h, standby, true);
    assert_int_equal(h.t.moves, 1);
    assert_true(vi_id_equal(&h.t.move.peer, &h.peer[standby].id));
}

static void test_an_order_prefers_the_standby(void **unused)
{
    unsigned idle = ph_peer(&h, 9000, 0), standby = ph_peer(&h, 4000, 0);
    char why[POLICY_REASON];
    struct vi_id to;
    (void)unused;
    h.guest[hungry].swaps_with = h.peer[standby].id;
    h.cfg.automatic = false;
    ph_open(&h);
    ph_run(&h, 1);

    h.peer[standby].load.draining = true;
    assert_int_equal(
        policy_operator_choice(h.p, h.now, &h.guest[hungry].uuid, &to, why, sizeof why), 0);
    assert_true(vi_id_equal(&to, &h.peer[idle].id));
    h.peer[standby].load.draining = false;
    assert_int_equal(
        policy_operator_choice(h.p, h.now, &h.guest[hungry].uuid, &to, why, sizeof why), 0);
    assert_true(vi_id_equal(&to, &h.peer[standby].id));

    policy_set_draining(h.p, h.now, true);
    ph_evaluate(&h);
    assert_string_equal(ph_choice(&h, hungry, standby), "chosen: it has the standby copy");
}

static bool takes(unsigned peer, uint64_t mib)
{
    struct policy_needs needs = {.kb = mib * PH_MIB};
    struct vi_id from = ph_id('p', peer);
    uint8_t question[POLICY_PROBE], answer[POLICY_PROBE];
    struct policy_room room;
    int len = encode_as(policy_needs, &needs, question, sizeof question);

    len = policy_probe_answer(h.p, h.now, &from, question, (size_t)len, 0, 0, 0, answer);
    assert_int_equal(decode_as(policy_room, &room, answer, (size_t)len), 0);
    return room.fits;
}

static void balancing_leaves_what_a_failover_needs(void **unused)
{
    struct policy_failover guest = {ph_id('p', 0), 10000 * PH_MIB};
    (void)unused;
    h.s.failovers = &guest;
    h.s.n_failovers = 1;
    ph_open(&h);
    ph_run(&h, 2);

    assert_true(takes(1, 5000));
    assert_false(takes(1, 10000));
    assert_false(takes(0, 10000)); /* its size doesn't make it the protected guest */

    struct envmove_seen seen;
    struct vi_id any = {0}, home = ph_id('d', 0);
    survey_look(h.p, h.now, 0, 0, NULL, 0, &any, &home, &seen);
    assert_in_range(seen.free_kb, 5000 * PH_MIB, policy_own_load(h.p)->free_kb - guest.kb);
}

static void only_failovers_that_fit_are_kept(void **unused)
{
    struct policy_failover guest = {ph_id('p', 0), 10000 * PH_MIB}, both[] = {guest, guest};
    (void)unused;
    h.s.failovers = both;
    h.s.n_failovers = 2;
    ph_open(&h);
    ph_run(&h, 2);

    assert_in_range(failover_kept_kb(h.p, h.now), guest.kb, 10200 * PH_MIB);
    assert_true(takes(1, 5000));
    assert_false(takes(1, 7000));
}

static void a_guest_that_must_grow_gets_what_is_kept_for_it(void **unused)
{
    struct policy_failover guest = {ph_id('p', 9), h.guest[hungry].own_kb};
    uint8_t question[POLICY_PROBE], answer[POLICY_PROBE];
    struct policy_room room;
    (void)unused;
    ph_init(&other);
    other.s.total_kb = (512 + 128 + 1800) * PH_MIB;
    other.s.failovers = &guest;
    other.s.n_failovers = 1;
    ph_open(&other);
    ph_run(&other, 2);

    h.guest[hungry].swaps_with = h.peer[ph_peer(&h, 1800, 0)].id;
    ph_open(&h);
    for (unsigned i = 0; i < 10 && !h.t.probes; i++)
        ph_evaluate(&h);

    const struct policy_effect *first = &h.t.probe[0];
    int len = policy_probe_answer(other.p, other.now, &guest.host, first->data, first->len, 0, 0, 0,
                                  answer);
    size_t n = failover_ask_again(h.p, &first->guest, answer, (size_t)len, question);
    assert_true(n > 0);

    len = policy_probe_answer(other.p, other.now, &guest.host, question, n, 0, 0, 0, answer);
    assert_int_equal(decode_as(policy_room, &room, answer, (size_t)len), 0);
    assert_true(room.fits);
    assert_int_equal(failover_ask_again(h.p, &first->guest, answer, (size_t)len, question), 0);
    ph_close(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_failovers_that_fit_are_kept, set_up_empty, tear_down),
        cmocka_unit_test_setup_teardown(a_guest_that_must_grow_gets_what_is_kept_for_it, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(balancing_leaves_what_a_failover_needs, set_up_empty,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_protected_guest_goes_only_to_its_standby, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_an_order_prefers_the_standby, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
