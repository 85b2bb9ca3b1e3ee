/* An offer in parts. Faults at each part are for tests/sim/handover/handover_main.c. */
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/policy/handover/handover_pair.h"

static struct handover_effect parts[OFFER_PARTS_MAX];
static unsigned n_parts;

static void largest(void)
{
    memset(guest.name, 'n', sizeof guest.name - 1);
    guest.n_macs = TRANSFER_MACS;
    guest.description_len = HANDOVER_DESCRIPTION;
    vi_rng_bytes(&rng, guest.description, guest.description_len);
    for (guest.n_disks = 0; guest.n_disks < HANDOVER_DISKS; guest.n_disks++) {
        struct handover_disk *k = &guest.disks[guest.n_disks];
        *k = (struct handover_disk){.sectors = HANDOVER_SECTORS_MAX, .generation = 1ULL << 48};
        vi_rng_id(&rng, &k->id);
        vi_rng_id(&rng, &k->since);
        memset(k->name, 'a' + (int)guest.n_disks, sizeof k->name - 1);
        memset(k->wish, 'A' + (int)guest.n_disks, sizeof k->wish - 1);
    }
}

static void offer(uint8_t n)
{
    assert_int_equal(begin(n), 0);
    n_parts = taken[HANDOVER_FX_SEND];
    memcpy(parts, sends, sizeof parts);
    for (unsigned i = 0; i < n_parts; i++)
        assert_in_range(parts[i].len, 1, HANDOVER_MESSAGE_MAX);
}

/* Returns how many guests were then asked about. */
static unsigned deliver(const struct vi_id *from, unsigned first, unsigned end)
{
    unsigned asked = 0;
    for (unsigned i = first; i < end; i++) {
        message(1, from, &parts[i]);
        asked += taken[HANDOVER_FX_ADMIT];
    }
    return asked;
}

static void assert_is_the_guest(const struct handover_guest *g)
{
    assert_string_equal(g->name, guest.name);
    assert_int_equal(g->description_len, guest.description_len);
    assert_memory_equal(g->description, guest.description, guest.description_len);
    assert_int_equal(g->n_disks, guest.n_disks);
    assert_memory_equal(g->disks, guest.disks, sizeof guest.disks);
}

static void in_any_order(void **state)
{
    (void)state;
    largest();
    offer(1);
    assert_int_equal(deliver(&id[0], 3, n_parts), 0);
    assert_int_equal(deliver(&id[0], 1, n_parts), 0);
    assert_int_equal(deliver(&id[2], 0, 1), 0); /* another host can't complete it */
    assert_false(handover_has_guest(core[1], &guest.uuid));
    assert_int_equal(deliver(&id[0], 0, 1), 1);
    assert_is_the_guest(last[HANDOVER_FX_ADMIT].guest);
    assert_int_equal(last[HANDOVER_FX_ADMIT].epoch, 4);

    tell(1, HANDOVER_EV_ADMITTED, 0);
    assert_int_equal(deliver(&id[0], 1, n_parts), 0);
    assert_int_equal(taken[HANDOVER_FX_SEND], 0);
    assert_int_equal(deliver(&id[0], 0, 1), 0); /* RESERVE was lost, and is said again */
    pass(1, 0);
    assert_int_equal(state_of(0, 1), HANDOVER_SOURCE_ACCEPTED);
}

static void the_record_has_all(void **state)
{
    struct handover h = {.role = HANDOVER_DESTINATION, .epoch = UINT64_MAX}, r;
    uint8_t b[HANDOVER_RECORD_MAX];
    int n;
    (void)state;
    largest();
    memset(guest.options, 'o', sizeof guest.options - 1);
    memset(h.why, 'y', sizeof h.why - 1);
    h.transfer_len = TRANSFER_MAX;
    h.guest = guest;
    n = handover_record_encode(&h, HANDOVER_DEST_OWNED, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(handover_record_decode(&r, b, (size_t)n), 0);
    assert_is_the_guest(&r.guest);
}

static void only_where_needed(void **state)
{
    struct message m;
    (void)state;
    guest.n_disks = 1;
    guest.disks[0] = (struct handover_disk){.id = id[2], .sectors = 8, .generation = 1};
    offer(1);
    assert_int_equal(handover_message_decode(&m, parts[0].data, parts[0].len), 0);
    assert_int_equal(m.kind, MSG_OFFER);

    guest.uuid.b[0]++;
    strcpy(guest.disks[0].wish, "a volume");
    assert_true(handover_is_small(&guest));
    offer(2);
    assert_int_equal(n_parts, 1);
    assert_int_equal(deliver(&id[0], 0, 1), 1);
    assert_is_the_guest(last[HANDOVER_FX_ADMIT].guest);

    guest.description_len = HANDOVER_SMALL_DESCRIPTION + 1; /* a message would have room */
    assert_false(handover_is_small(&guest));
}

static void one_host_takes_half(void **state)
{
    (void)state;
    largest();
    for (uint8_t n = 1; n <= GATHERINGS; n++) {
        guest.uuid.b[0] = n;
        offer(n);
        assert_int_equal(deliver(&id[2], 0, 1), 0);
    }
    assert_int_equal(deliver(&id[2], 0, n_parts), 0);
    assert_int_equal(deliver(&id[0], 0, n_parts), 1);

    guest.uuid.b[0] = 0;
    offer(0);
    wait_for(1, OFFER_FOR + 1); /* then its unfinished ones are forgotten */
    assert_int_equal(deliver(&id[2], 0, n_parts), 1);
}

static void damaged_parts(void **state)
{
    struct handover_effect bad;
    (void)state;
    largest();
    offer(1);
    for (unsigned round = 0; round < 3000; round++) {
        bad = parts[vi_rng_below(&rng, n_parts)];
        if (round % 3)
            bad.data[vi_rng_below(&rng, 40)] = (uint8_t)vi_rng_u64(&rng);
        else
            bad.len = vi_rng_below(&rng, (uint32_t)bad.len);
        message(1, &id[0], &bad);
        if (taken[HANDOVER_FX_ADMIT])
            assert_true(handover_disks_ok(last[HANDOVER_FX_ADMIT].guest));
        assert_null(handovers_broken(core[1]));
        now += 100 * VI_MSEC;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(in_any_order, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_record_has_all, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_where_needed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(one_host_takes_half, set_up, tear_down),
        cmocka_unit_test_setup_teardown(damaged_parts, set_up, tear_down)};
    return sodium_init() < 0 || cmocka_run_group_tests(tests, NULL, NULL);
}
