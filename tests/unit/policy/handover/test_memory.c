/* What two hosts say of a guest's memory when it moves, and that a copy which lacks some is given
 * up. */
#include "tests/unit/policy/handover/handover_pair.h"

/* To where the source looks whether both copies have the same: the guest has `here` KiB, `there`
 * came. */
static void to_the_comparison(uint64_t here, uint64_t there)
{
    struct handover_event seen = {
        .kind = HANDOVER_EV_HV,
        .id = handover_id(1),
        .domain = {.known = true, .there = true, .domid = 7, .suspended = true, .kb = here}};
    guest.boot_kb = 262144;
    guest.wanted_kb = 294912;
    strcpy(guest.options, "~on_watchdog=restart\n");
    to_the_stream();
    assert_int_equal(last[HANDOVER_FX_HV].guest->boot_kb, 262144); /* of RESTORE */
    assert_int_equal(last[HANDOVER_FX_HV].guest->wanted_kb, 294912);
    assert_string_equal(last[HANDOVER_FX_HV].guest->options, "~on_watchdog=restart\n");
    to_the_answer(21, there);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_QUERY);
    handovers_step(core[0], now, &seen);
    drain(0);
}

static void all_of_its_memory_came(void **state)
{
    (void)state;
    to_the_comparison(122944, 122944);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_CHECKING);
    tell(0, HANDOVER_EV_PERSISTED, 0);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_GO);
}

/* The guest was given memory while it was copied: it goes on where it is. */
static void some_of_its_memory_is_missing(void **state)
{
    (void)state;
    to_the_comparison(294976, 184320);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ABORTING);
    tell(0, HANDOVER_EV_PERSISTED, 0);
    assert_int_equal(taken[HANDOVER_FX_GIVEN], 0);
    domain(0, 7, false, false, true);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_RESUME);
    tell(0, HANDOVER_EV_HV, 0);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ABORTED);
    assert_non_null(strstr(last[HANDOVER_FX_STATE].why, "108.1 MiB"));
    pass(0, 1); /* ABORT */
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_ABORTING);
}

/* The copy was ended because of somebody's `xl mem-set`, and the destination was the first to say
 * that it failed. */
static void the_reason_is_the_cause(void **state)
{
    struct handover_event ended = {.kind = HANDOVER_EV_HV,
                                   .id = handover_id(1),
                                   .err = VI_EAGAIN,
                                   .why = "its memory was changed"};
    (void)state;
    begin(1);
    pass(0, 1); /* OFFER */
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0); /* RESERVE */
    pass(0, 1); /* ACCEPT */
    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0); /* READY */
    tell(0, HANDOVER_EV_PERSISTED, 0);
    tell(1, HANDOVER_EV_ARRIVING, 0);
    tell(1, HANDOVER_EV_HV, VI_EIO);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0); /* ABORTED */
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ABORTING);
    assert_string_equal(last[HANDOVER_FX_STATE].why, "no");
    handovers_step(core[0], now, &ended);
    drain(0);
    tell(0, HANDOVER_EV_PERSISTED, 0);
    domain(0, 7, false, false, true); /* it had suspended all the same */
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_RESUME);
    tell(0, HANDOVER_EV_HV, 0);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ABORTED);
    assert_string_equal(last[HANDOVER_FX_STATE].why, "its memory was changed");
}

/* When both were lost, it is asked once more, and
 * then goes on without. */
static void memory_was_not_heard_of(void **state)
{
    struct handover_effect restored;
    (void)state;
    begin(1);
    pass(0, 1); /* OFFER */
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0); /* RESERVE */
    assert_int_equal(taken[HANDOVER_FX_SEND], 2);
    for (unsigned i = 0; i <= BARE_ACCEPTS; i++) {
        assert_int_equal(state_of(1, 1), HANDOVER_DEST_RESERVED);
        message(1, &id[0], &sends[1]); /* ACCEPT alone */
    }
    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0); /* READY */
    tell(0, HANDOVER_EV_PERSISTED, 0);
    tell(1, HANDOVER_EV_ARRIVING, 0);
    tell(0, HANDOVER_EV_HV, 0);
    tell(0, HANDOVER_EV_PERSISTED, 0);
    domain(1, 21, false, true, false);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    restored = last[HANDOVER_FX_SEND];
    assert_int_equal(restored.data[0], 0x93); /* three fields: it says nothing of its memory */
    message(0, &id[1], &restored);
    assert_int_equal(taken[HANDOVER_FX_HV], 0);
    assert_int_equal(taken[HANDOVER_FX_SEND], 2); /* MEMORY, RENEW */
    message(0, &id[1], &restored);
    assert_int_equal(last[HANDOVER_FX_HV].op, HANDOVER_OP_QUERY);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_CHECKING);
}

/* Somebody changes the guest's memory while its disks are copied. */
static void another_target_before_it_is_sent(void **state)
{
    struct handover_event target = {.kind = HANDOVER_EV_TARGET, .id = handover_id(1), .kb = 131072};
    struct vi_id h = handover_id(1);
    struct handover_view v;
    (void)state;
    guest.wanted_kb = 262144;
    begin(1);
    handovers_step(core[0], now, &target);
    pass(0, 1);
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0);
    pass(0, 1);
    assert_true(handover_find(core[1], &h, &v));
    assert_int_equal(v.guest->wanted_kb, 131072);
    tell(1, HANDOVER_EV_PERSISTED, 0);
    pass(1, 0);
    target.kb = 4096; /* that is what it is held at */
    handovers_step(core[0], now, &target);
    assert_true(handover_find(core[0], &h, &v));
    assert_int_equal(v.guest->wanted_kb, 131072);
}

/* What a later release says beside it is passed over. */
static void more_about_memory(void **state)
{
    struct message m;
    struct vi_writer w;
    uint8_t b[100];
    (void)state;
    vi_writer_init(&w, b, sizeof b);
    vi_write_array(&w, 4);
    vi_write_uint(&w, MSG_MEMORY);
    vi_write_uint(&w, 1);
    vi_write_id(&w, &id[0]);
    vi_write_map(&w, 3);
    vi_write_uint(&w, 77);
    vi_write_array(&w, 2);
    vi_write_str(&w, "later");
    vi_write_nil(&w);
    vi_write_uint(&w, 1);
    vi_write_uint(&w, 4096);
    vi_write_uint(&w, 2);
    vi_write_uint(&w, 8192);
    assert_int_equal(handover_message_decode(&m, b, w.len), 0);
    assert_int_equal(m.guest.boot_kb, 4096);
    assert_int_equal(m.guest.wanted_kb, 8192);
    for (size_t n = 0; n < w.len; n++)
        assert_int_not_equal(handover_message_decode(&m, b, n), 0);
}

static void send_options(struct vi_writer *w, uint8_t b[600], const char *options, size_t n)
{
    vi_writer_init(w, b, 600);
    vi_write_array(w, 4);
    vi_write_uint(w, MSG_MEMORY);
    vi_write_uint(w, 1);
    vi_write_id(w, &id[0]);
    vi_write_map(w, 2);
    vi_write_uint(w, 3);
    vi_write_strn(w, options, n);
    vi_write_uint(w, 1);
    vi_write_uint(w, 4096);
}

/* Settings that the guest can do without: a later release may send more than there is room for. */
static void settings_beside_it(void **state)
{
    char many[400];
    struct message m;
    struct vi_writer w;
    uint8_t b[600];
    (void)state;
    send_options(&w, b, "~a=1\n", 5);
    assert_int_equal(handover_message_decode(&m, b, w.len), 0);
    assert_string_equal(m.guest.options, "~a=1\n");
    memset(many, 'a', sizeof many);
    send_options(&w, b, many, sizeof many);
    assert_int_equal(handover_message_decode(&m, b, w.len), 0);
    assert_string_equal(m.guest.options, "");
    assert_int_equal(m.guest.boot_kb, 4096);
    send_options(&w, b, "a\0b", 3);
    assert_int_equal(handover_message_decode(&m, b, w.len), 0);
    assert_string_equal(m.guest.options, "");
}

/* After a restart the destination still says how much has come. */
static void records_have_its_memory(void **state)
{
    struct handover h = {.role = HANDOVER_DESTINATION, .compares = true, .came_kb = 122944}, r;
    uint8_t b[HANDOVER_RECORD_MAX];
    int n;
    (void)state;
    for (unsigned disks = 0; disks < 2; disks++) {
        h.guest = guest;
        h.guest.boot_kb = 262144;
        h.guest.wanted_kb = 294912;
        strcpy(h.guest.options, "~a=1\n");
        h.guest.n_disks = disks;
        h.guest.disks[0] = (struct handover_disk){.id = id[2], .sectors = 8, .generation = 1};
        n = handover_record_encode(&h, HANDOVER_DEST_RESTORED, b, sizeof b);
        assert_true(n > 0);
        memset(&r, 0, sizeof r);
        assert_int_equal(handover_record_decode(&r, b, (size_t)n), 0);
        assert_true(r.compares);
        assert_int_equal(r.came_kb, 122944);
        assert_int_equal(r.guest.boot_kb, 262144);
        assert_int_equal(r.guest.wanted_kb, 294912);
        assert_string_equal(r.guest.options, "~a=1\n");
        assert_int_equal(r.guest.n_disks, disks);
        for (int i = 0; i < n; i++)
            assert_int_not_equal(handover_record_decode(&r, b, (size_t)i), 0);
    }
}

/* A journal may have these. Version 3 lacks the disks' wishes, 2 the memory too, and 1 the disks.
 */
static void shorter_records_are_read(void **state)
{
    struct handover h = {.role = HANDOVER_DESTINATION, .came_kb = 122944, .guest = guest}, r;
    uint8_t b[HANDOVER_RECORD_MAX];
    struct vi_reader fields;
    (void)state;

    h.guest.n_disks = 1;
    h.guest.disks[0] = (struct handover_disk){.id = id[2], .sectors = 8, .generation = 1};
    size_t len = (size_t)handover_record_encode(&h, HANDOVER_DEST_RESTORED, b, sizeof b);
    vi_reader_init(&fields, b, len);
    assert_int_equal(vi_read_array(&fields, 14), 14);
    for (unsigned i = 0; i < 10; i++)
        vi_read_skip(&fields);
    size_t disks_at = (size_t)(fields.p - b);
    vi_read_skip(&fields);
    size_t wish_at = (size_t)(fields.p - b) - 1; /* an empty text */

    b[disks_at + 1]--; /* the number of the disk's fields */
    memmove(b + wish_at, b + wish_at + 1, --len - wish_at);
    const size_t length[] = {[1] = disks_at, wish_at, len};
    const uint8_t array_of[] = {[1] = 0x9a, 0x9b, 0x9e};
    for (uint8_t version = 1; version <= 3; version++) {
        b[0] = array_of[version];
        b[1] = version;
        assert_int_equal(handover_record_decode(&r, b, length[version]), 0);
        assert_string_equal(r.guest.name, guest.name);
        assert_int_equal(r.guest.disks[0].sectors, version > 1 ? 8 : 0);
        assert_int_equal(r.came_kb, version > 2 ? 122944 : 0);
    }
}

static bool for_two_minutes(void *arg)
{
    (void)arg;
    return now < 2 * VI_MIN;
}

static void both_wait_while_memory_is_reclaimed(void **unused)
{
    (void)unused;
    core[1]->cfg.memory_comes = for_two_minutes;
    begin(1);
    pass(0, 1); /* OFFER */
    tell(1, HANDOVER_EV_ADMITTED, 0);
    pass(1, 0); /* RESERVE */
    while (for_two_minutes(NULL)) {
        pass(0, 1); /* ACCEPT */
        pass(1, 0); /* RESERVE */
        wait_for(1, 2 * VI_SEC);
        wait_for(0, 0);
        assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ACCEPTED);
        assert_int_equal(state_of(1, 1), HANDOVER_DEST_RESERVED);
    }
    pass(0, 1);
    assert_int_equal(state_of(1, 1), HANDOVER_DEST_PREPARING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(both_wait_while_memory_is_reclaimed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(all_of_its_memory_came, set_up, tear_down),
        cmocka_unit_test_setup_teardown(some_of_its_memory_is_missing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_reason_is_the_cause, set_up, tear_down),
        cmocka_unit_test_setup_teardown(memory_was_not_heard_of, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_target_before_it_is_sent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(more_about_memory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(settings_beside_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(records_have_its_memory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(shorter_records_are_read, set_up, tear_down),
    };
    if (sodium_init() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
