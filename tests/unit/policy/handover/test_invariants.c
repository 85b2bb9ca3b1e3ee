/* Each statement about the handover core's fields names a state that breaks it. That they hold in
 * good states every other test of the core shows, for it asks for them after each step. */
#include "tests/sim/invariants/invariants.h"
#include "tests/unit/policy/handover/handover_pair.h"

#define ASKED(what) .wait = WAIT_HV, .op = HANDOVER_OP_##what
#define DISK        .guest.n_disks = 1

/* Beside what is said here: its role follows from its state, and it is looked at again in time. */
static const struct {
    const char *says;
    struct handover is;
} broken[] = {
    {"a handover's state is not what is written of it",
     {.state = HANDOVER_SOURCE_GO, .recorded = HANDOVER_SOURCE_SUSPENDED}},
    {"a handover's state is not what is written of it",
     {.state = HANDOVER_DEST_OWNED, .recorded = HANDOVER_DEST_RESTORED}},
    {"a handover does what its state does not allow",
     {.state = HANDOVER_DEST_CHECKING, .recorded = HANDOVER_DEST_RESTORED, ASKED(UNPAUSE)}},
    {"a handover is to be admitted, and nobody is asked", {.state = HANDOVER_DEST_ADMITTING}},
    {"a handover is over, and still waits for something",
     {.over = true,
      .state = HANDOVER_SOURCE_DONE,
      .recorded = HANDOVER_SOURCE_DONE,
      .wait = WAIT_PERSIST}},
    {"a handover is over while its guest is on the way",
     {.over = true, .state = HANDOVER_SOURCE_GO, .recorded = HANDOVER_SOURCE_GO}},
    {"GO is written without the signed transfer",
     {.state = HANDOVER_SOURCE_CHECKING, .recorded = HANDOVER_SOURCE_GO, .wait = WAIT_PERSIST}},
    {"a guest is taken over whose disks are not complete",
     {.state = HANDOVER_SOURCE_CHECKING, .recorded = HANDOVER_SOURCE_SUSPENDED, DISK}},
    {"a guest is taken over whose disks are not complete",
     {.state = HANDOVER_DEST_CHECKING, .recorded = HANDOVER_DEST_RESTORED, DISK}},
    {"a guest is unpaused before its disks here are the true ones",
     {.state = HANDOVER_DEST_OWNED, .recorded = HANDOVER_DEST_OWNED, DISK, ASKED(UNPAUSE)}},
    {"a guest is resumed before its mirror is taken down",
     {.state = HANDOVER_SOURCE_RESUMING, .recorded = HANDOVER_SOURCE_ABORTED, DISK, ASKED(RESUME)}},
    {"the destination has given up and still has a copy of the guest",
     {.state = HANDOVER_DEST_ABORTED, .recorded = HANDOVER_DEST_ABORTED, .domid = 7}},
    {"the destination has given up and still has copies of the disks",
     {.state = HANDOVER_DEST_ABORTED, .recorded = HANDOVER_DEST_ABORTED, DISK}},
    {"a lost guest can't be decided on any more",
     {.state = HANDOVER_DEST_LOST, .recorded = HANDOVER_DEST_LOST}},
    {"a handover is undecided that can be gone on with",
     {.state = HANDOVER_SOURCE_SYNCED, .recorded = HANDOVER_SOURCE_SUSPENDED, .undecided = true}},
    {"a handover is looked at again only after its time is over",
     {.state = HANDOVER_DEST_READY, .recorded = HANDOVER_DEST_READY, .until = VI_SEC}},
};

static struct handover *put(unsigned i, const struct handover *is)
{
    struct handover *h = &core[0]->h[i];
    *h = *is;
    h->used = true;
    h->id = handover_id((uint8_t)i);
    memset(h->guest.uuid.b, 0x20 + (int)i, VI_ID_SIZE);
    h->role = h->state < HANDOVER_DEST_ADMITTING ? HANDOVER_SOURCE : HANDOVER_DESTINATION;
    h->retry = RETRY;
    h->next = now + RETRY;
    h->until = is->until ? is->until : now + LEASE;
    return h;
}

static void test_each_is_seen(void **state)
{
    (void)state;
    assert_null(handovers_broken(core[0]));
    for (unsigned i = 0; i < sizeof broken / sizeof *broken; i++) {
        put(0, &broken[i].is);
        assert_string_equal(handovers_broken(core[0]), broken[i].says);
    }
    put(0, &(struct handover){.state = HANDOVER_SOURCE_OFFERED})->role = HANDOVER_DESTINATION;
    assert_string_equal(handovers_broken(core[0]), "a handover is in a state of the other side");
}

static void test_between_two(void **state)
{
    static const struct handover offered = {.state = HANDOVER_SOURCE_OFFERED},
                                 reserved = {.state = HANDOVER_DEST_RESERVED},
                                 given_up = {.state = HANDOVER_SOURCE_ABORTED,
                                             .recorded = HANDOVER_SOURCE_ABORTED};
    struct handover *a = put(0, &offered), *b = put(1, &reserved);
    (void)state;
    assert_null(handovers_broken(core[0]));
    b->guest.uuid = a->guest.uuid;
    assert_string_equal(handovers_broken(core[0]), "a guest is in two handovers");
    b = put(1, &given_up); /* the other side hasn't heard of it yet: the guest may move again */
    b->guest.uuid = a->guest.uuid;
    assert_null(handovers_broken(core[0]));
    b->id = a->id;
    assert_string_equal(handovers_broken(core[0]), "two handovers have the same id");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_each_is_seen, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_between_two, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
