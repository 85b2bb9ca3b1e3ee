/* What a source reports when a migration fails, and the destination's word comes last. */
#include "tests/unit/policy/handover/handover_pair.h"

static void fails(unsigned n, enum handover_event_kind kind, int err, const char *why)
{
    struct handover_event ev = {.kind = kind, .id = handover_id(1), .err = err, .why = why};

    handovers_step(core[n], now, &ev);
    drain(n);
}

/* Its suspend fails. It finds the guest running, and says ABORT. */
static void let_the_source_give_up(void)
{
    fails(0, HANDOVER_EV_HV, VI_EIO, "saving failed");
    tell(0, HANDOVER_EV_PERSISTED, 0);
    domain(0, 7, true, false, false);
    pass(0, 1);
}

static const char *reported(void)
{
    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0); /* ABORTED */
    assert_int_equal(taken[HANDOVER_FX_OVER], 1);
    return last[HANDOVER_FX_OVER].why;
}

static void the_memory_stream_is_cut(void **state)
{
    (void)state;
    to_the_stream();
    fails(1, HANDOVER_EV_HV, VI_EIO, "no bridge");
    fails(0, HANDOVER_EV_STREAM, VI_EIO, "reset");
    let_the_source_give_up();
    assert_string_equal(reported(), "saving failed; the destination says: no bridge");
}

static void a_long_reason_displaces_the_symptom(void **state)
{
    char why[121] = "", said[HANDOVER_WHY];

    (void)state;
    memset(why, 'x', sizeof why - 1);
    snprintf(said, sizeof said, "the destination says: %s", why);
    to_the_stream();
    fails(1, HANDOVER_EV_HV, VI_EIO, why);
    fails(0, HANDOVER_EV_CANCEL, VI_EIO, "the stream of a disk was cut");
    let_the_source_give_up();
    assert_string_equal(reported(), said);
}

static void the_destination_only_obeys(void **state)
{
    (void)state;
    to_the_stream();
    fails(0, HANDOVER_EV_CANCEL, VI_EIO, "the stream of a disk was cut");
    let_the_source_give_up();
    fails(1, HANDOVER_EV_HV, VI_EIO, "the stream has ended");
    assert_string_equal(reported(), "the stream of a disk was cut");
}

static void the_source_knows_why(void **state)
{
    (void)state;
    to_the_stream();
    fails(0, HANDOVER_EV_CANCEL, 0, "cancelled");
    fails(0, HANDOVER_EV_STREAM, VI_EIO, "reset");
    fails(0, HANDOVER_EV_CANCEL, VI_EIO, "the stream of a disk was cut");
    fails(1, HANDOVER_EV_HV, VI_EIO, "the stream has ended");
    let_the_source_give_up();
    assert_string_equal(reported(), "cancelled");
}

/* Or the end of the first would take the guest back from the second one's destination. */
static void the_next_handover_has_another_epoch(void **state)
{
    (void)state;
    to_the_stream();
    let_the_source_give_up();
    uint64_t first = last[HANDOVER_FX_STATE].epoch;

    assert_int_equal(begin(2), 0);
    assert_true(last[HANDOVER_FX_STATE].epoch > first);
}

static void a_lost_cancellation_is_repeated(void **state)
{
    (void)state;
    assert_int_equal(begin(1), 0);
    pass(0, 1); /* OFFER */
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0); /* RESERVE */
    pass(0, 1); /* MEMORY, ACCEPT */
    tell(0, HANDOVER_EV_CANCEL, 0);

    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0); /* READY */
    pass(0, 1); /* ABORT */
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_ABORTING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_memory_stream_is_cut, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_reason_displaces_the_symptom, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_destination_only_obeys, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_source_knows_why, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lost_cancellation_is_repeated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_next_handover_has_another_epoch, set_up, tear_down),
    };

    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
