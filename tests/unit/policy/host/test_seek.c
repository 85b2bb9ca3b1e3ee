/* The only host with room is one of more than are drawn, or its summary is old. */
#include "tests/sim/balance/policy_host.h"
#include "tests/unit/unit.h"

static struct policy_host h;
static struct place_host *const roomy = &h.peer[PH_PEERS - 1];

static bool next_peer(void *arg, vi_time now, size_t *pos, struct place_host *out)
{
    (void)arg, (void)now;
    if (*pos == h.n_peers)
        return false;
    *out = h.peer[(*pos)++];
    return true;
}

static unsigned first_peers(void *arg, vi_time now, struct place_host *out, unsigned most)
{
    for (size_t pos = 0; pos < most;)
        next_peer(arg, now, &pos, out++);
    return most;
}

static void begin(vi_time age, bool drain)
{
    ph_close(&h);
    ph_init(&h);
    ph_open(&h);
    h.cfg.peers = first_peers;
    h.cfg.next_peer = next_peer;
    assert_true(policy_configure(h.p, &h.cfg));
    while (h.n_peers < PH_PEERS)
        ph_peer(&h, 8192, 420);
    h.peer[0].age = VI_HOUR; /* full and old: not worth a question */
    roomy->load.demand_pct = 0;
    roomy->age = age;
    for (unsigned k = 0; k < 3; k++)
        h.pct[ph_guest(&h, 256, 150, 256)] = drain ? 10 : 150;
    ph_run(&h, 2);
    policy_set_draining(h.p, h.now, drain);
    for (unsigned k = 0; k < 10 && !h.t.refreshes && !h.t.probes && !h.t.moves; k++)
        ph_evaluate(&h);
}

static void a_second_later(void)
{
    assert_int_equal(policy_deadline(h.p), h.now + VI_SEC);
    h.cfg.period = VI_SEC;
    ph_evaluate(&h);
}

static void a_host_that_was_not_drawn_is_found(void **state)
{
    (void)state;
    begin(VI_SEC, false);
    assert_true(ph_probed(&h, PH_PEERS - 1));
    begin(VI_SEC, true);
    assert_true(vi_id_equal(&h.t.move.peer, &roomy->id));
    assert_int_equal(h.t.refreshes, 0);
}

static void an_old_summary_is_renewed_first(void **state)
{
    (void)state;
    for (int drain = 0; drain < 2; drain++) {
        begin(10 * VI_MIN, drain);
        assert_int_equal(h.t.refreshes, 1);
        assert_true(vi_id_equal(&h.t.refresh.peer, &roomy->id));
        assert_int_equal(h.t.probes + h.t.moves + h.t.of_kind[POLICY_REFUSE], 0);
        roomy->age = VI_SEC;
        a_second_later();
        assert_int_equal(drain ? h.t.moves : h.t.probes, 1);
    }
}

static void a_silent_host_is_not_waited_for(void **state)
{
    (void)state;
    begin(10 * VI_MIN, false);
    a_second_later();
    assert_int_equal(h.t.of_kind[POLICY_REFUSE], 1);
    ph_run(&h, 58);
    assert_in_range(h.t.refreshes, 2, 6);
    assert_int_equal(h.t.probes, 0);
    ph_close(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_host_that_was_not_drawn_is_found),
                                       cmocka_unit_test(an_old_summary_is_renewed_first),
                                       cmocka_unit_test(a_silent_host_is_not_waited_for)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
