/* The owner of a guest: which entry it wants in the register, when its guest needs the fence, and
 * when it starts the guest or leaves it to a standby. */
#include "peer/base/err.h"
#include "policy/survive/internal.h"

#define STARTS_TRIED 3 /* then a standby may do better */

int owner_protect(struct survive *s, const struct vi_id *guest)
{
    struct survive_note note = {
        .role = SURVIVE_OWNER,
        .free = true,
        .boot = s->boot,
        .entry = {.guest = *guest, .state = SURVIVE_KEPT, .owner.host = s->cfg.self}};

    if (replica_of_guest(s, guest))
        return VI_EEXIST;
    if (!s->booted || s->stay == STAY_STOPPING || handover_has_guest(s->cfg.handovers, guest))
        return VI_EAGAIN;

    vi_rng_id(s->rng, &note.name);
    return replica_add(s, &note) ? 0 : VI_EFULL;
}

/* ---- the entry that it wants ---- */

bool owner_parks(const struct survive *s, const struct replica *r)
{
    unsigned staying = voters_answering(s, r, STAY_DRAINED);
    /* Witnesses that have stopped are silent, so a kept guest waits until a quorum is back. */
    bool they_stop =
        r->note.entry.state == SURVIVE_KEPT || staying != voters_answering(s, r, STAY_STOPPING);

    if (off_rests(r))
        return false;
    return s->stay == STAY_STOPPING || (they_stop && !survive_quorum(&r->note.entry, staying));
}

/* A guest that reboots is gone for a moment, and stays protected. So does one that is kept. */
static bool has_ended(const struct survive *s, const struct replica *r)
{
    if (r->note.role == SURVIVE_TAKING)
        return !r->facts.wanted && r->failures >= STARTS_TRIED;
    return !r->facts.wanted || (!r->facts.kept && s->now - r->seen_at > s->cfg.tenure);
}

static enum survive_state wanted_state(const struct survive *s, const struct replica *r)
{
    if (migration_is_open(r))
        return r->yielding && !r->withdrawing ? SURVIVE_GIVEN : SURVIVE_RUNS;
    if (r->note.entry.state == SURVIVE_ENDED || (r->facts.known && has_ended(s, r)))
        return SURVIVE_ENDED;
    return owner_parks(s, r) || (r->note.free && !r->facts.here && !r->note.off) ? SURVIVE_KEPT
                                                                                 : SURVIVE_RUNS;
}

static bool needs_fence(enum survive_state state)
{
    return state == SURVIVE_RUNS || state == SURVIVE_GIVEN;
}

/* Standbys of another recipe go first, unless they only need to fetch the new one. */
static bool standbys_fit(const struct replica *r, const struct survive_entry *e)
{
    bool is_amended = r->facts.amends && r->facts.amends == e->recipe;

    return (r->facts.recipe == e->recipe || is_amended) && r->facts.disks == e->disks;
}

static void describe(const struct replica *r, struct survive_entry *e)
{
    if (r->note.role != SURVIVE_OWNER || !r->facts.known || !r->facts.wanted ||
        migration_is_open(r))
        return;

    e->env = r->facts.env;
    e->order = r->facts.order;
    if (e->epoch < r->facts.epoch)
        e->epoch = r->facts.epoch;

    if (!standbys_best(r) || standbys_fit(r, e)) {
        e->recipe = r->facts.recipe;
        e->disks = r->facts.disks;
    }
}

void owner_wish(struct survive *s, struct replica *r, struct survive_entry *e)
{
    enum survive_state state = wanted_state(s, r);
    bool fenced = !r->note.free && (needs_fence(e->state) || (!r->dirty && fencing_holds(s, r)));

    e->state = needs_fence(state) && !fenced ? SURVIVE_KEPT : state;
    e->lease = survive_lease(s->cfg.tenure, s->fence.watchdog);
    if (r->withdrawing || vi_id_is_zero(&r->note.target.host))
        e->target = (struct survive_copy){0};
    else if (!r->dirty)
        e->target = r->note.target;

    describe(r, e);
    standbys_wish(r, e);
}

static bool wants_standbys(const struct survive *s, const struct replica *r)
{
    enum survive_state state = wanted_state(s, r);
    const struct survive_entry *e = &r->note.entry;

    if (state == SURVIVE_ENDED || r->facts.disk_grows)
        return false;
    if (migration_is_open(r))
        return true; /* but of disks only those that swap_keeps() */
    if (r->note.role == SURVIVE_TAKING || state == SURVIVE_KEPT)
        return !e->disks;
    return !r->facts.known || standbys_fit(r, e);
}

/* ---- what it does ---- */

static bool waits_for_another(const struct survive *s, const struct replica *r)
{
    for (unsigned i = 0; i < s->n_replicas; i++) {
        const struct replica *o = s->replica[i];
        if (o->note.entry.order < r->note.entry.order && o->note.role != SURVIVE_OWNER &&
            o->phase != SURVIVE_WATCHING && !o->failures && !migration_is_open(o))
            return s->now - r->since < s->cfg.tenure;
    }
    return false;
}

static bool may_start(const struct survive *s, const struct replica *r)
{
    return r->note.role == SURVIVE_TAKING && s->stay != STAY_STOPPING &&
           (r->note.free || (r->chosen && fencing_lets_run(s, r))) && !migration_is_open(r) &&
           !swap_holds_guest(r) && !handover_has_guest(s->cfg.handovers, &r->note.entry.guest) &&
           !waits_for_another(s, r);
}

/* A free guest is taken by nobody, and the next entry that lets anybody lists no broken copy. */
static bool may_unmirror(const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    return r->note.free || (r->chosen && !(e->disks && survive_has_standby(e)));
}

static void work(struct survive *s, struct replica *r)
{
    if (r->mirror_left) {
        if (may_unmirror(r))
            replica_work(s, r, SURVIVE_FX_UNMIRROR);
    } else if (successor_may_switch(r)) {
        replica_work(s, r, SURVIVE_FX_SWITCH);
    } else if (r->released || (r->chosen && r->note.entry.state == SURVIVE_ENDED)) {
        r->over = !r->working && !standbys_mirrored(r);
    } else if (may_start(s, r)) {
        replica_work(s, r, SURVIVE_FX_START);
    }
}

/* A quorum has the entry, so the next one may follow. */
static void hold(struct survive *s, struct replica *r)
{
    struct survive_entry e = r->note.entry;
    bool free = !needs_fence(e.state) && !needs_fence(wanted_state(s, r));

    if (free != r->note.free) {
        r->note.free = free;
        r->dirty = true;
        if (r->note.role == SURVIVE_OWNER)
            r->note.boot = s->boot;
        reach(s, free ? "survive.freed" : "survive.fenced");
    }

    standbys_tend(s, r, wants_standbys(s, r));
    work(s, r);
    if (r->over)
        return;

    owner_wish(s, r, &e);
    voters_wish(s, r, &e);
    register_write(s, r, &e);
}

/* No entry but the first was ever written, so nobody can take the guest. */
static bool is_unfounded(const struct replica *r)
{
    return r->phase == SURVIVE_WATCHING && r->note.free && r->note.stamp.serial <= 1;
}

static void found(struct survive *s, struct replica *r)
{
    struct survive_entry e;

    r->note.entry.n_voters = r->note.entry.old_voters = r->note.entry.new_voters = 0;
    e = r->note.entry;
    if (!r->facts.known || !s->fence.known || r->working)
        return;

    r->over = !r->facts.wanted || !(r->facts.here || r->facts.kept);
    if (r->over || handover_has_guest(s->cfg.handovers, &e.guest) || !voters_choose(s, r, &e))
        return;

    owner_wish(s, r, &e);
    register_found(s, r, &e);
}

/* Does the guest stand still for want of a record that can't be stored? That may be a handover's,
 * so the store is tried from time to time. */
static bool is_stranded(struct survive *s, struct replica *r)
{
    bool stands = r->note.role == SURVIVE_TAKING && !r->role_saved;

    stands |= r->facts.known && (r->facts.suspended || !r->facts.here) && !r->working;
    if (!stands)
        r->stands_since = s->now;
    if (s->now - r->stands_since <= s->cfg.tenure)
        return false;

    if (s->now >= r->next_probe) {
        r->next_probe = s->now + s->cfg.tenure;
        r->dirty = true;
    }
    return s->store_fails && (r->note.role == SURVIVE_TAKING || migration_is_open(r));
}

/* Is the guest better off with a standby? If none has taken it after some time, this host tries
 * again, unless its disk is lost. */
static bool resigns(struct survive *s, struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;

    if (r->note.free || !needs_fence(e->state) || !is_self(s, &e->owner.host))
        return false;
    if (is_stranded(s, r))
        return true;
    if (e->state != SURVIVE_RUNS || !survive_has_standby(e))
        return false;

    if (r->note.role == SURVIVE_TAKING && r->failures > STARTS_TRIED) {
        r->failures = 1;
        r->resigns_until = s->now + RESIGNED_LEASES * e->lease;
    }

    /* The disks of a guest that is still arriving aren't the true ones yet. */
    return s->now < r->resigns_until || fencing_hangs(s) ||
           (r->facts.known && r->facts.disk_failed &&
            (r->facts.here || vi_id_is_zero(&r->note.incoming)));
}

static enum survive_lack lack_of(const struct survive *s, const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    const struct invitation *best = standbys_best(r);
    unsigned others = voters_answering(s, r, STAY_DRAINED);

    for (unsigned i = 0; i < e->n_voters; i++)
        if (is_self(s, &e->voter[i].host))
            others &= ~(1U << i);
    if (!e->n_voters)
        return SURVIVE_LACKS_WITNESSES;
    if (!r->note.free && r->until <= s->now)
        return SURVIVE_LACKS_TENURE;
    if (!needs_fence(e->state) || r->note.role == SURVIVE_TAKING)
        return SURVIVE_LACKS_ENTRY;
    if (e->disks && migration_is_open(r) && !swap_has_copy(r))
        return SURVIVE_LACKS_MIGRATES;
    if (!best || best->doomed)
        return SURVIVE_LACKS_STANDBY;
    if (!best->listed || best->fitness == SURVIVE_GETTING_READY || best->off != off_is_told(r))
        return SURVIVE_LACKS_WHOLE_COPY;
    if (best->fitness != SURVIVE_FIT && !best->drained)
        return SURVIVE_LACKS_ROOM;

    return survive_quorum(e, others & ~voters_ailing(s, r)) ? SURVIVE_LACKS_NOTHING
                                                            : SURVIVE_LACKS_QUORUM;
}

void owner_tend(struct survive *s, struct replica *r)
{
    enum survive_lack lack;

    r->facts = (struct survive_facts){0};
    s->cfg.hooks.facts(s->cfg.hooks.arg, &r->note.entry.guest, &r->facts);
    if (r->facts.here || r->facts.starting || !r->facts.known || migration_is_open(r))
        r->seen_at = s->now;
    off_look(s, r);
    r->resigned = resigns(s, r);

    if (r->released) {
        work(s, r);
    } else if (is_unfounded(r)) {
        found(s, r);
    } else {
        register_tend(s, r);
        if (r->chosen)
            hold(s, r);
        else if (is_owner(r))
            work(s, r);
    }

    lack = lack_of(s, r);
    if ((lack == SURVIVE_LACKS_NOTHING) != (r->lack == SURVIVE_LACKS_NOTHING))
        r->since = s->now;
    r->lack = lack;
}
