/* The handover of a guest that is off, and has no disks. tests/net/test_off.py has one with a disk.
 */
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/policy/handover/handover_pair.h"

static struct handover_effect record[2]; /* the latest of each side */

static void written(unsigned n)
{
    assert_int_equal(taken[HANDOVER_FX_PERSIST], 1);
    record[n] = last[HANDOVER_FX_PERSIST];
    tell(n, HANDOVER_EV_PERSISTED, 0);
    assert_null(handovers_broken(core[n]));
}

static void asked(unsigned n, enum handover_op op)
{
    assert_int_equal(taken[HANDOVER_FX_HV], 1);
    assert_int_equal(last[HANDOVER_FX_HV].op, op);
    assert_null(handovers_broken(core[n]));
}

static void finds(unsigned n, struct handover_domain d)
{
    struct handover_event ev = {.kind = HANDOVER_EV_HV, .id = handover_id(1), .domain = d};
    asked(n, HANDOVER_OP_QUERY);
    ev.domain.known = true;
    handovers_step(core[n], now, &ev);
    drain(n);
}

static void finds_nothing(unsigned n)
{
    finds(n, (struct handover_domain){0});
}

static void reboot(unsigned n)
{
    struct handover_config c = core[n]->cfg;
    struct handover_event ev = {.kind = HANDOVER_EV_RECORD,
                                .id = handover_id(1),
                                .data = record[n].data,
                                .len = record[n].len};
    c.boot.b[0]++;
    handovers_free(core[n]);
    core[n] = handovers_new(&c, &rng, now);
    assert_int_equal(handovers_step(core[n], now, &ev), 0);
    tell(n, HANDOVER_EV_RECORDS_END, 0);
}

static void to_the_check(void)
{
    struct vi_id h = handover_id(1);
    guest.off = HANDOVER_STARTS;
    guest.domid = 0;
    assert_int_equal(begin(1), 0);
    pass(0, 1); /* PART */
    assert_int_equal(last[HANDOVER_FX_ADMIT].guest->off, HANDOVER_STARTS);
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0); /* RESERVE */
    pass(0, 1); /* MEMORY, ACCEPT */
    written(1);
    assert_false(handover_expects_stream(core[1], &h, &id[0]));
    pass(1, 0); /* READY */

    written(0);
    assert_int_equal(taken[HANDOVER_FX_HV], 0);
    written(0);
    wait_for(0, 5 * VI_SEC); /* the first SYNCED is lost */
    pass(0, 1);
    written(1);
    pass(1, 0); /* RESTORED */
}

static void to_the_record(void)
{
    to_the_check();
    finds_nothing(0);
    written(0);
    pass(0, 1); /* GO */
    finds_nothing(1);
    written(1);
    asked(1, HANDOVER_OP_KEEP);
}

static void to_the_end(void)
{
    tell(1, HANDOVER_EV_HV, 0);
    finds_nothing(1);
    written(1);
    pass(1, 0); /* RUNNING */
    assert_int_equal(taken[HANDOVER_FX_HV], 0);
    written(0);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_DONE);
}

static void the_source_waits_until_the_record_is_stored(void **state)
{
    (void)state;
    to_the_record();
    for (unsigned i = 0; i < 3; i++) {
        tell(1, HANDOVER_EV_HV, VI_EIO);
        wait_for(1, 15 * VI_SEC);
        finds_nothing(1);
        asked(1, HANDOVER_OP_KEEP);
        assert_int_equal(taken[HANDOVER_FX_SEND] + taken[HANDOVER_FX_PERSIST], 0);
    }
    to_the_end();
}

static void a_reboot_of_its_new_host_loses_nothing(void **state)
{
    (void)state;
    to_the_record();
    reboot(1);
    assert_int_equal(last[HANDOVER_FX_ACTIVATE].guest->off, HANDOVER_STARTS);
    asked(1, HANDOVER_OP_KEEP);
    to_the_end();
}

static void it_stays_if_somebody_uses_its_disk(void **state)
{
    (void)state;
    to_the_check();
    finds(0, (struct handover_domain){.disk_taken = true});
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ABORTING);
}

/* The source has forgotten the guest at GO, so only its journal has it then. */
static void it_is_stored_again_if_it_comes_back(void **state)
{
    (void)state;
    to_the_check();
    finds_nothing(0);
    written(0);
    pass(0, 1); /* GO */
    finds(1, (struct handover_domain){.there = true, .running = true, .domid = 3});
    written(1);
    assert_int_equal(taken[HANDOVER_FX_HV], 0); /* that domain is somebody else's */
    pass(1, 0);                                 /* ABORTED */
    written(0);

    reboot(0);
    finds_nothing(0);
    asked(0, HANDOVER_OP_KEEP);
    tell(0, HANDOVER_EV_HV, VI_EIO);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_RESUMING);
    wait_for(0, 15 * VI_SEC);
    finds_nothing(0);
    tell(0, HANDOVER_EV_HV, 0);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ABORTED);
}

static void to_the_saved_file(void)
{
    struct vi_id h = handover_id(1);

    guest.off = HANDOVER_STAYS_OFF;
    guest.domid = 0;
    guest.saved_len = 3;
    memcpy(guest.saved, "abc", 3);
    assert_int_equal(begin(1), 0);
    pass(0, 1); /* PART */
    assert_memory_equal(last[HANDOVER_FX_ADMIT].guest->saved, "abc", 3);
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0); /* RESERVE */
    pass(0, 1); /* MEMORY, ACCEPT */
    written(1);
    assert_true(handover_expects_stream(core[1], &h, &id[0]));
    pass(1, 0); /* READY */
    written(0);
    asked(0, HANDOVER_OP_SUSPEND);

    /* The source has sent all, but its word isn't enough. */
    tell(0, HANDOVER_EV_HV, 0);
    written(0);
    wait_for(0, 5 * VI_SEC);
    pass(0, 1);
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_READY);
    tell(1, HANDOVER_EV_ARRIVING, 0);
    asked(1, HANDOVER_OP_RESTORE);
}

static void a_saved_guest_is_given_away_only_after_its_file(void **state)
{
    (void)state;
    to_the_saved_file();
    tell(1, HANDOVER_EV_HV, 0);
    written(1);
    pass(1, 0); /* RESTORED */
    finds_nothing(0);
    written(0);
    pass(0, 1); /* GO */
    finds_nothing(1);
    written(1);

    reboot(1);
    assert_int_equal(last[HANDOVER_FX_ACTIVATE].guest->saved_len, 3);
    asked(1, HANDOVER_OP_KEEP);
    to_the_end();
}

static void a_saved_guest_stays_if_its_file_is_not_stored(void **state)
{
    (void)state;
    to_the_saved_file();
    tell(1, HANDOVER_EV_HV, VI_EFULL);
    written(1);
    pass(1, 0); /* ABORTED */
    written(0);
    finds_nothing(0);
    asked(0, HANDOVER_OP_KEEP);
    assert_int_equal(last[HANDOVER_FX_HV].guest->saved_len, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_source_waits_until_the_record_is_stored, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_reboot_of_its_new_host_loses_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_stays_if_somebody_uses_its_disk, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_is_stored_again_if_it_comes_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_saved_guest_is_given_away_only_after_its_file, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_saved_guest_stays_if_its_file_is_not_stored, set_up,
                                        tear_down),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
