/* What must always hold between the fields of the handover core. Tests ask after every step. */
#include "policy/handover/handover.h"

#include "peer/base/array.h"
#include "policy/handover/internal.h"
#include "tests/sim/invariants/invariants.h"

#define OF(state) (UINT64_C(1) << (state))

/* The handover was read from the journal, and hasn't continued yet. It has a state, and its other
 * fields don't count. */
static bool only_read(const struct handover *h)
{
    return h->retry == 0;
}

static bool foreign_state(const struct handover *h)
{
    bool source = h->state < HANDOVER_DEST_ADMITTING;
    return !h->over && (h->role == HANDOVER_SOURCE) != source;
}

/* For each state, the records that may have been requested last. An earlier state must not do what
 * a later state's record allows, or the other side would learn of something that a crash undoes. */
static const uint64_t records[] = {
    [HANDOVER_SOURCE_OFFERED] = OF(0),
    [HANDOVER_SOURCE_ACCEPTED] = OF(0),
    [HANDOVER_SOURCE_MIRRORING] = OF(HANDOVER_SOURCE_MIRRORING),
    [HANDOVER_SOURCE_STREAMING] = OF(HANDOVER_SOURCE_STREAMING) | OF(HANDOVER_SOURCE_SUSPENDED),
    [HANDOVER_SOURCE_SUSPENDED] = OF(HANDOVER_SOURCE_SUSPENDED),
    [HANDOVER_SOURCE_SYNCING] = OF(HANDOVER_SOURCE_SUSPENDED),
    [HANDOVER_SOURCE_SYNCED] = OF(HANDOVER_SOURCE_SUSPENDED),
    [HANDOVER_SOURCE_CHECKING] = OF(HANDOVER_SOURCE_SUSPENDED) | OF(HANDOVER_SOURCE_GO),
    [HANDOVER_SOURCE_GO] = OF(HANDOVER_SOURCE_GO),
    [HANDOVER_SOURCE_DESTROYING] = OF(HANDOVER_SOURCE_GO) | OF(HANDOVER_SOURCE_DONE),
    [HANDOVER_SOURCE_DONE] = OF(HANDOVER_SOURCE_DONE),
    [HANDOVER_SOURCE_ABORTING] = OF(HANDOVER_SOURCE_MIRRORING) | OF(HANDOVER_SOURCE_STREAMING) |
                                 OF(HANDOVER_SOURCE_SUSPENDED) | OF(HANDOVER_SOURCE_GO) |
                                 OF(HANDOVER_SOURCE_ABORTED),
    [HANDOVER_SOURCE_RESUMING] = OF(HANDOVER_SOURCE_ABORTED),
    [HANDOVER_SOURCE_ABORTED] = OF(HANDOVER_SOURCE_ABORTED),
    [HANDOVER_DEST_ADMITTING] = OF(0),
    [HANDOVER_DEST_RESERVED] = OF(0),
    [HANDOVER_DEST_PREPARING] = OF(HANDOVER_DEST_READY),
    [HANDOVER_DEST_READY] = OF(HANDOVER_DEST_READY),
    [HANDOVER_DEST_RESTORING] = OF(HANDOVER_DEST_READY) | OF(HANDOVER_DEST_RESTORED),
    [HANDOVER_DEST_RESTORED] = OF(HANDOVER_DEST_RESTORED),
    [HANDOVER_DEST_COMPLETING] = OF(HANDOVER_DEST_RESTORED) | OF(HANDOVER_DEST_COMPLETE),
    [HANDOVER_DEST_COMPLETE] = OF(HANDOVER_DEST_COMPLETE),
    [HANDOVER_DEST_CHECKING] =
        OF(HANDOVER_DEST_RESTORED) | OF(HANDOVER_DEST_COMPLETE) | OF(HANDOVER_DEST_OWNED),
    [HANDOVER_DEST_OWNED] =
        OF(HANDOVER_DEST_OWNED) | OF(HANDOVER_DEST_RUNNING) | OF(HANDOVER_DEST_LOST),
    [HANDOVER_DEST_RUNNING] = OF(HANDOVER_DEST_RUNNING),
    [HANDOVER_DEST_ABORTING] = OF(HANDOVER_DEST_READY) | OF(HANDOVER_DEST_RESTORED) |
                               OF(HANDOVER_DEST_COMPLETE) | OF(HANDOVER_DEST_OWNED) |
                               OF(HANDOVER_DEST_ABORTED),
    [HANDOVER_DEST_ABORTED] = OF(HANDOVER_DEST_ABORTED) | OF(HANDOVER_DEST_LOST),
    [HANDOVER_DEST_LOST] = OF(HANDOVER_DEST_LOST),
};

static bool ahead_of_its_record(const struct handover *h)
{
    if (h->overruled && h->state == HANDOVER_SOURCE_DESTROYING)
        return false; /* the register is its record */
    return !h->over && !(records[h->state] & OF(h->recorded));
}

/* For each operation, the states in which it may be under way. One that has begun continues while
 * the handover is given up. */
static const uint64_t doing[] = {
    [HANDOVER_OP_SUSPEND] = OF(HANDOVER_SOURCE_STREAMING) | OF(HANDOVER_SOURCE_ABORTING),
    [HANDOVER_OP_RESTORE] = OF(HANDOVER_DEST_RESTORING) | OF(HANDOVER_DEST_ABORTING),
    [HANDOVER_OP_QUERY] = OF(HANDOVER_SOURCE_CHECKING) | OF(HANDOVER_SOURCE_RESUMING) |
                          OF(HANDOVER_SOURCE_ABORTING) | OF(HANDOVER_DEST_CHECKING) |
                          OF(HANDOVER_DEST_OWNED) | OF(HANDOVER_DEST_ABORTING),
    [HANDOVER_OP_RESUME] = OF(HANDOVER_SOURCE_RESUMING),
    [HANDOVER_OP_UNPAUSE] = OF(HANDOVER_DEST_OWNED),
    [HANDOVER_OP_DESTROY] =
        OF(HANDOVER_SOURCE_DESTROYING) | OF(HANDOVER_DEST_ABORTING) | OF(HANDOVER_DEST_LOST),
    [HANDOVER_OP_MIRROR] = OF(HANDOVER_SOURCE_MIRRORING) | OF(HANDOVER_SOURCE_ABORTING),
    [HANDOVER_OP_FINISH] = OF(HANDOVER_SOURCE_SYNCING) | OF(HANDOVER_SOURCE_ABORTING),
    [HANDOVER_OP_UNMIRROR] = OF(HANDOVER_SOURCE_RESUMING),
    [HANDOVER_OP_RETIRE] = OF(HANDOVER_SOURCE_DESTROYING),
    [HANDOVER_OP_MAKE] = OF(HANDOVER_DEST_PREPARING) | OF(HANDOVER_DEST_ABORTING),
    [HANDOVER_OP_COMPLETE] = OF(HANDOVER_DEST_COMPLETING) | OF(HANDOVER_DEST_ABORTING),
    [HANDOVER_OP_OWN] = OF(HANDOVER_DEST_OWNED) | OF(HANDOVER_DEST_LOST),
    [HANDOVER_OP_KEEP] = OF(HANDOVER_SOURCE_RESUMING) | OF(HANDOVER_DEST_OWNED),
    [HANDOVER_OP_DISCARD] = OF(HANDOVER_DEST_ABORTING) | OF(HANDOVER_DEST_LOST),
};

static bool does_what_is_not_its_turn(const struct handover *h)
{
    return h->wait == WAIT_HV && !(doing[h->op] & OF(h->state));
}

static bool waits_for_nobody(const struct handover *h)
{
    return !h->over && (h->state == HANDOVER_DEST_ADMITTING) != (h->wait == WAIT_ADMIT);
}

static bool over_and_waits(const struct handover *h)
{
    return h->over && (h->wait != WAIT_NONE || h->undecided);
}

/* In these states a handover can't have ended, because a restart finds them on disk and continues
 * from there. */
static bool over_too_early(const struct handover *h)
{
    const uint64_t open = OF(HANDOVER_SOURCE_MIRRORING) | OF(HANDOVER_SOURCE_STREAMING) |
                          OF(HANDOVER_SOURCE_SUSPENDED) | OF(HANDOVER_SOURCE_GO) |
                          OF(HANDOVER_DEST_READY) | OF(HANDOVER_DEST_RESTORED) |
                          OF(HANDOVER_DEST_COMPLETE) | OF(HANDOVER_DEST_OWNED) |
                          OF(HANDOVER_DEST_RUNNING) | OF(HANDOVER_DEST_LOST);
    bool of_role = (h->role == HANDOVER_SOURCE) == (h->state < HANDOVER_DEST_ADMITTING);
    return h->over && of_role && open & OF(h->state);
}

static bool go_without_transfer(const struct handover *h)
{
    return h->state == HANDOVER_SOURCE_CHECKING && h->recorded == HANDOVER_SOURCE_GO &&
           h->transfer_len == 0;
}

/* GO may follow CHECKING. No guest may start with disks that lack a write. */
static bool disks_incomplete(const struct handover *h)
{
    if (!h->guest.n_disks)
        return false;
    return (h->state == HANDOVER_SOURCE_CHECKING && !h->complete) ||
           (h->state == HANDOVER_DEST_CHECKING && h->recorded == HANDOVER_DEST_RESTORED);
}

static bool runs_on_foreign_disks(const struct handover *h)
{
    return h->wait == WAIT_HV && h->op == HANDOVER_OP_UNPAUSE && h->guest.n_disks && !h->disks_done;
}

static bool resumed_with_mirror(const struct handover *h)
{
    return h->wait == WAIT_HV && h->op == HANDOVER_OP_RESUME && h->guest.n_disks && !h->disks_done;
}

/* The source resumes the guest because of ABORTED. A handover that ended earlier has nothing on
 * disk. If a copy was lost, an operator has decided. */
static bool copy_left(const struct handover *h)
{
    return h->state == HANDOVER_DEST_ABORTED && h->recorded == HANDOVER_DEST_ABORTED && h->domid;
}

static bool disks_left(const struct handover *h)
{
    return h->state == HANDOVER_DEST_ABORTED && h->recorded == HANDOVER_DEST_ABORTED &&
           h->guest.n_disks && !h->disks_done;
}

static bool nobody_decides(const struct handover *h)
{
    return h->state == HANDOVER_DEST_LOST && !h->over && h->wait == WAIT_NONE && !h->undecided &&
           !h->gives_back;
}

static bool undecided_without_reason(const struct handover *h)
{
    const uint64_t open = OF(HANDOVER_SOURCE_GO) | OF(HANDOVER_DEST_RESTORED) |
                          OF(HANDOVER_DEST_COMPLETING) | OF(HANDOVER_DEST_COMPLETE) |
                          OF(HANDOVER_DEST_OWNED) | OF(HANDOVER_DEST_LOST);
    return h->undecided && !(open & OF(h->state));
}

/* The other side relies on such a state ending in time. Only a source that was suspended when its
 * host rebooted asks for ever. */
static bool outlasts_its_time(const struct handover *h)
{
    const uint64_t timed = OF(HANDOVER_SOURCE_OFFERED) | OF(HANDOVER_SOURCE_ACCEPTED) |
                           OF(HANDOVER_SOURCE_SUSPENDED) | OF(HANDOVER_SOURCE_SYNCED) |
                           OF(HANDOVER_DEST_RESERVED) | OF(HANDOVER_DEST_READY);
    return !h->over && h->wait == WAIT_NONE && timed & OF(h->state) && !h->restarted &&
           h->next > h->until;
}

static const struct {
    bool (*broken)(const struct handover *h);
    const char *says;
} of_one[] = {
    {foreign_state, "a handover is in a state of the other side"},
    {ahead_of_its_record, "a handover's state is not what is written of it"},
    {does_what_is_not_its_turn, "a handover does what its state does not allow"},
    {waits_for_nobody, "a handover is to be admitted, and nobody is asked"},
    {over_and_waits, "a handover is over, and still waits for something"},
    {over_too_early, "a handover is over while its guest is on the way"},
    {go_without_transfer, "GO is written without the signed transfer"},
    {disks_incomplete, "a guest is taken over whose disks are not complete"},
    {runs_on_foreign_disks, "a guest is unpaused before its disks here are the true ones"},
    {resumed_with_mirror, "a guest is resumed before its mirror is taken down"},
    {copy_left, "the destination has given up and still has a copy of the guest"},
    {disks_left, "the destination has given up and still has copies of the disks"},
    {nobody_decides, "a lost guest can't be decided on any more"},
    {undecided_without_reason, "a handover is undecided that can be gone on with"},
    {outlasts_its_time, "a handover is looked at again only after its time is over"},
};

/* Does this handover decide where the guest is? Not if it was given up and waits for the other side
 * to hear that. Not if the guest runs here and only the source has to finish, because the guest may
 * migrate again meanwhile. */
static bool holds_guest(const struct handover *h)
{
    return !h->over && h->recorded != HANDOVER_SOURCE_ABORTED &&
           h->recorded != HANDOVER_DEST_ABORTED && h->state != HANDOVER_DEST_RUNNING;
}

static const char *two_broken(const struct handover *a, const struct handover *b)
{
    if (vi_id_equal(&a->id, &b->id))
        return "two handovers have the same id";
    if (holds_guest(a) && holds_guest(b) && vi_id_equal(&a->guest.uuid, &b->guest.uuid))
        return "a guest is in two handovers";
    return NULL;
}

const char *handovers_broken(const struct handovers *s)
{
    const struct handover *used[HANDOVERS_MAX];
    unsigned n = 0;
    for (unsigned i = 0; i < HANDOVERS_MAX; i++)
        if (s->h[i].used && !only_read(&s->h[i]))
            used[n++] = &s->h[i];
    for (unsigned i = 0; i < n; i++) {
        for (unsigned k = 0; k < ARRAY_SIZE(of_one); k++)
            if (of_one[k].broken(used[i]))
                return of_one[k].says;
        for (unsigned k = 0; k < i; k++) {
            const char *broken = two_broken(used[i], used[k]);
            if (broken)
                return broken;
        }
    }
    return NULL;
}
