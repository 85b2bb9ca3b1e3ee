/* The destination owns a guest and can't unpause it, because its device model hangs. */
#include "tests/unit/policy/handover/handover_pair.h"

#define COPY 21 /* the destination's domain */

/* Until the destination unpauses the guest for the first time. */
static void to_the_unpause(void)
{
    to_the_stream();
    to_the_answer(COPY, 0);
    domain(0, 7, false, false, true);
    tell(0, HANDOVER_EV_PERSISTED, 0);
    pass(0, 1); /* GO */
    domain(1, COPY, false, true, false);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_OWNED);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_UNPAUSE);
}

static struct handover_view seen(void)
{
    struct vi_id i = handover_id(1);
    struct handover_view v;
    assert_true(handover_find(core[1], &i, &v));
    return v;
}

/* Fails `n` times. Each time nothing is asked before the next tick. */
static void fails(unsigned n)
{
    while (n--) {
        tell(1, HANDOVER_EV_HV, VI_EIO);
        assert_int_equal(taken[HANDOVER_FX_HV], 0);
        assert_non_null(strstr(seen().why, "(no)"));
        wait_for(1, 15 * VI_SEC);
        assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_QUERY);
        domain(1, COPY, false, true, false);
        assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_UNPAUSE);
    }
}

static void resolve(bool keep)
{
    struct handover_event ev = {.kind = HANDOVER_EV_RESOLVE, .id = handover_id(1), .keep = keep};
    assert_int_equal(handovers_step(core[1], now, &ev), 0);
    drain(1);
}

static void it_is_tried_until_it_runs(void **state)
{
    (void)state;
    to_the_unpause();
    fails(UNPAUSES - 1);
    assert_false(seen().undecided);
    fails(20);
    assert_true(seen().undecided);
    tell(1, HANDOVER_EV_HV, 0);
    domain(1, COPY, true, false, false);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_RUNNING);
    assert_false(seen().undecided);
    pass(1, 0); /* RUNNING */
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_DESTROYING);
}

/* Its revocation stands for the source's last word, but decides nothing before that. */
static void the_source_is_revoked(void **state)
{
    (void)state;
    to_the_unpause();
    tell(1, HANDOVER_EV_REVOKED, 0);
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_OWNED);

    tell(1, HANDOVER_EV_HV, 0);
    domain(1, COPY, true, false, false);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    assert_false(seen().over);
    tell(1, HANDOVER_EV_REVOKED, 0);
    assert_true(seen().over);
}

/* The intervals grow, so that a hanging device model isn't asked all the time. */
static void it_waits_longer(void **state)
{
    vi_time began;
    (void)state;
    to_the_unpause();
    began = now;
    for (unsigned i = 0; i < 10; i++) {
        tell(1, HANDOVER_EV_HV, VI_EIO);
        for (unsigned k = 0; k < 60 && !taken[HANDOVER_FX_HV]; k++)
            wait_for(1, VI_SEC / 2);
        domain(1, COPY, false, true, false);
    }
    assert_in_range(now - began, 60 * VI_SEC, 150 * VI_SEC);
}

static void to_the_decision(void)
{
    to_the_unpause();
    fails(UNPAUSES);
    tell(1, HANDOVER_EV_HV, VI_EIO);
}

static void an_operator_keeps_it(void **state)
{
    (void)state;
    to_the_decision();
    resolve(true);
    assert_false(seen().undecided);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_QUERY);
    domain(1, COPY, false, true, false);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_UNPAUSE);
}

/* The source's copy goes on only when the one here is gone. */
static void an_operator_gives_it_back(void **state)
{
    (void)state;
    to_the_decision();
    resolve(false);
    domain(1, COPY, false, true, false);
    assert_int_equal(taken[HANDOVER_FX_HV], 0); /* LOST is on its way to the disk */
    assert_int_equal(taken[HANDOVER_FX_PERSIST], 1);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    assert_int_equal(taken[HANDOVER_FX_RETURNED], 1);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_DESTROY);
    assert_int_equal(last[HANDOVER_FX_HV].domid, COPY);
    assert_int_equal(taken[HANDOVER_FX_SEND], 0);
    tell(1, HANDOVER_EV_HV, VI_EIO); /* the tick tries again */
    assert_int_equal(taken[HANDOVER_FX_SEND], 0);
    wait_for(1, 15 * VI_SEC);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_DESTROY);
    tell(1, HANDOVER_EV_HV, 0);
    pass(1, 0); /* ABORTED */
    tell(0, HANDOVER_EV_PERSISTED, 0);
    domain(0, 7, false, false, true);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_RESUME);
    tell(0, HANDOVER_EV_HV, 0);
    pass(0, 1); /* ABORT */
    assert_true(seen().over);
}

/* It runs after all, so the decision comes too late. */
static void given_back_too_late(void **state)
{
    (void)state;
    to_the_decision();
    resolve(false);
    domain(1, COPY, true, false, false);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_RUNNING);
}

/* The peer dies before it has destroyed the copy. */
static void given_back_after_a_restart(void **state)
{
    struct handover_event ev = {.kind = HANDOVER_EV_RECORD, .id = handover_id(1)};
    struct handover_config c = {.self = id[1], .key_of = key_of};
    static struct handover_effect record;
    (void)state;
    to_the_decision();
    resolve(false);
    domain(1, COPY, false, true, false);
    record = last[HANDOVER_FX_PERSIST];
    c.boot = core[1]->cfg.boot;
    handovers_free(core[1]);
    core[1] = handovers_new(&c, &rng, now);
    ev.data = record.data;
    ev.len = record.len;
    assert_int_equal(handovers_step(core[1], now, &ev), 0);
    ev.kind = HANDOVER_EV_RECORDS_END;
    handovers_step(core[1], now, &ev);
    drain(1);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_DESTROY);
    assert_int_equal(taken[HANDOVER_FX_SEND], 0);
    tell(1, HANDOVER_EV_HV, VI_ENOTFOUND);
    pass(1, 0); /* ABORTED */
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ABORTING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_is_tried_until_it_runs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_source_is_revoked, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_waits_longer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_operator_keeps_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_operator_gives_it_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(given_back_too_late, set_up, tear_down),
        cmocka_unit_test_setup_teardown(given_back_after_a_restart, set_up, tear_down),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
