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
    if (stake_of_guest(s, guest))
        return VI_EEXIST;
    if (!s->booted || s->stay == STAY_STOPPING || handover_has_guest(s->cfg.handovers, guest))
        return VI_EAGAIN;
    vi_rng_id(s->rng, &note.name);
    return stake_add(s, &note) ? 0 : VI_EFULL;
}

/* ---- the entry that it wants ---- */

bool owner_parks(const struct survive *s, const struct stake *k)
{
    unsigned staying = seats_answering(s, k, STAY_DRAINED);
    /* Witnesses that have stopped are silent, so a kept guest waits until a quorum is back. */
    bool they_stop =
        k->note.entry.state == SURVIVE_KEPT || staying != seats_answering(s, k, STAY_STOPPING);
    if (off_rests(k))
        return false;
    return s->stay == STAY_STOPPING || (they_stop && !survive_quorum(&k->note.entry, staying));
}

/* A guest that reboots is gone for a moment, and stays protected. So does one that is kept. */
static bool has_ended(const struct survive *s, const struct stake *k)
{
    if (k->note.role == SURVIVE_TAKING)
        return !k->facts.wanted && k->failures >= STARTS_TRIED;
    return !k->facts.wanted || (!k->facts.kept && s->now - k->seen_at > s->cfg.tenure);
}

static enum survive_state wanted_state(const struct survive *s, const struct stake *k)
{
    if (migration_is_open(k))
        return k->yielding && !k->withdrawing ? SURVIVE_GIVEN : SURVIVE_RUNS;
    if (k->note.entry.state == SURVIVE_ENDED || (k->facts.known && has_ended(s, k)))
        return SURVIVE_ENDED;
    return owner_parks(s, k) || (k->note.free && !k->facts.here && !k->note.off) ? SURVIVE_KEPT
                                                                                 : SURVIVE_RUNS;
}

static bool needs_fence(enum survive_state state)
{
    return state == SURVIVE_RUNS || state == SURVIVE_GIVEN;
}

static void describe(const struct stake *k, struct survive_entry *e)
{
    if (k->note.role != SURVIVE_OWNER || !k->facts.known || !k->facts.wanted ||
        migration_is_open(k))
        return;
    e->env = k->facts.env;
    e->order = k->facts.order;
    if (e->epoch < k->facts.epoch)
        e->epoch = k->facts.epoch;
    if (!standbys_best(k)) { /* standbys of another recipe go first */
        e->recipe = k->facts.recipe;
        e->disks = k->facts.disks;
    }
}

void owner_wish(struct survive *s, struct stake *k, struct survive_entry *e)
{
    enum survive_state state = wanted_state(s, k);
    bool fenced = !k->note.free && (needs_fence(e->state) || (!k->dirty && fencing_holds(s, k)));
    e->state = needs_fence(state) && !fenced ? SURVIVE_KEPT : state;
    e->lease = survive_lease(s->cfg.tenure, s->fence.watchdog);
    if (k->withdrawing || vi_id_is_zero(&k->note.heir.host))
        e->heir = (struct survive_copy){0};
    else if (!k->dirty)
        e->heir = k->note.heir;
    describe(k, e);
    standbys_wish(k, e);
}

static bool wants_standbys(const struct survive *s, const struct stake *k)
{
    enum survive_state state = wanted_state(s, k);
    const struct survive_entry *e = &k->note.entry;
    if (state == SURVIVE_ENDED || k->facts.disk_grows)
        return false;
    if (migration_is_open(k) || k->note.role == SURVIVE_TAKING || state == SURVIVE_KEPT)
        return !e->disks;
    return !k->facts.known || (k->facts.recipe == e->recipe && k->facts.disks == e->disks);
}

/* ---- what it does ---- */

static bool waits_for_another(const struct survive *s, const struct stake *k)
{
    for (unsigned i = 0; i < s->n_stakes; i++) {
        const struct stake *o = s->stake[i];
        if (o->note.entry.order < k->note.entry.order && o->note.role != SURVIVE_OWNER &&
            o->phase != SURVIVE_WATCHING && !o->failures && !migration_is_open(o))
            return s->now - k->since < s->cfg.tenure;
    }
    return false;
}

static bool may_start(const struct survive *s, const struct stake *k)
{
    return k->note.role == SURVIVE_TAKING && s->stay != STAY_STOPPING &&
           (k->note.free || (k->chosen && fencing_lets_run(s, k))) && !migration_is_open(k) &&
           !handover_has_guest(s->cfg.handovers, &k->note.entry.guest) && !waits_for_another(s, k);
}

/* A free guest is taken by nobody, and the next entry that lets anybody lists no broken copy. */
static bool may_unmirror(const struct stake *k)
{
    const struct survive_entry *e = &k->note.entry;
    return k->note.free || (k->chosen && !(e->disks && survive_has_standby(e)));
}

static void work(struct survive *s, struct stake *k)
{
    if (k->mirror_left) {
        if (may_unmirror(k))
            stake_work(s, k, SURVIVE_FX_UNMIRROR);
    } else if (k->released || (k->chosen && k->note.entry.state == SURVIVE_ENDED)) {
        k->over = !k->working && !standbys_mirrored(k);
    } else if (may_start(s, k)) {
        stake_work(s, k, SURVIVE_FX_START);
    }
}

/* A quorum has the entry, so the next one may follow. */
static void hold(struct survive *s, struct stake *k)
{
    struct survive_entry e = k->note.entry;
    bool free = !needs_fence(e.state) && !needs_fence(wanted_state(s, k));
    if (free != k->note.free) {
        k->note.free = free;
        k->dirty = true;
        if (k->note.role == SURVIVE_OWNER)
            k->note.boot = s->boot;
        reach(s, free ? "survive.freed" : "survive.fenced");
    }
    standbys_tend(s, k, wants_standbys(s, k));
    work(s, k);
    if (k->over)
        return;
    owner_wish(s, k, &e);
    seats_wish(s, k, &e);
    register_write(s, k, &e);
}

/* No entry but the first was ever written, so nobody can take the guest. */
static bool is_unfounded(const struct stake *k)
{
    return k->phase == SURVIVE_WATCHING && k->note.free && k->note.stamp.serial <= 1;
}

static void found(struct survive *s, struct stake *k)
{
    struct survive_entry e;
    k->note.entry.n_seats = k->note.entry.sitting = k->note.entry.coming = 0;
    e = k->note.entry;
    if (!k->facts.known || !s->fence.known || k->working)
        return;
    k->over = !k->facts.wanted || !k->facts.here;
    if (k->over || handover_has_guest(s->cfg.handovers, &e.guest) || !seats_choose(s, k, &e))
        return;
    owner_wish(s, k, &e);
    register_found(s, k, &e);
}

/* Does the guest stand still for want of a record that can't be stored? That may be a handover's,
 * so the store is tried from time to time. */
static bool is_stranded(struct survive *s, struct stake *k)
{
    bool stands = k->note.role == SURVIVE_TAKING && !k->role_saved;
    stands |= k->facts.known && (k->facts.suspended || !k->facts.here) && !k->working;
    if (!stands)
        k->stands_since = s->now;
    if (s->now - k->stands_since <= s->cfg.tenure)
        return false;
    if (s->now >= k->next_probe) {
        k->next_probe = s->now + s->cfg.tenure;
        k->dirty = true;
    }
    return s->store_fails && (k->note.role == SURVIVE_TAKING || migration_is_open(k));
}

/* Is the guest better off with a standby? If none has taken it after some time, this host tries
 * again, unless its disk is lost. */
static bool resigns(struct survive *s, struct stake *k)
{
    const struct survive_entry *e = &k->note.entry;
    if (k->note.free || !needs_fence(e->state) || !is_self(s, &e->owner.host))
        return false;
    if (is_stranded(s, k))
        return true;
    if (e->state != SURVIVE_RUNS || !survive_has_standby(e))
        return false;
    if (k->note.role == SURVIVE_TAKING && k->failures > STARTS_TRIED) {
        k->failures = 1;
        k->resigns_until = s->now + 2 * e->lease;
    }
    return s->now < k->resigns_until || fencing_hangs(s) ||
           (k->facts.known && k->facts.disk_failed);
}

static enum survive_lack lack_of(const struct survive *s, const struct stake *k)
{
    const struct survive_entry *e = &k->note.entry;
    const struct invitation *best = standbys_best(k);
    unsigned others = seats_answering(s, k, STAY_DRAINED);
    for (unsigned i = 0; i < e->n_seats; i++)
        if (is_self(s, &e->seat[i].host))
            others &= ~(1U << i);
    if (!e->n_seats)
        return SURVIVE_LACKS_WITNESSES;
    if (!k->note.free && k->until <= s->now)
        return SURVIVE_LACKS_TENURE;
    if (!needs_fence(e->state) || k->note.role == SURVIVE_TAKING)
        return SURVIVE_LACKS_ENTRY;
    if (e->disks && migration_is_open(k))
        return SURVIVE_LACKS_MIGRATES;
    if (!best || best->doomed)
        return SURVIVE_LACKS_STANDBY;
    if (!best->listed || best->fitness == SURVIVE_GETTING_READY || best->off != k->note.off)
        return SURVIVE_LACKS_WHOLE_COPY;
    if (best->fitness != SURVIVE_FIT)
        return SURVIVE_LACKS_ROOM;
    return survive_quorum(e, others & ~seats_ailing(s, k)) ? SURVIVE_LACKS_NOTHING
                                                           : SURVIVE_LACKS_QUORUM;
}

void owner_tend(struct survive *s, struct stake *k)
{
    enum survive_lack lack;
    k->facts = (struct survive_facts){0};
    s->cfg.hooks.facts(s->cfg.hooks.arg, &k->note.entry.guest, &k->facts);
    if (k->facts.here || k->facts.starting || !k->facts.known || migration_is_open(k))
        k->seen_at = s->now;
    off_look(s, k);
    k->resigned = resigns(s, k);
    if (k->released) {
        work(s, k);
    } else if (is_unfounded(k)) {
        found(s, k);
    } else {
        register_tend(s, k);
        if (k->chosen)
            hold(s, k);
        else if (is_owner(k))
            work(s, k);
    }
    lack = lack_of(s, k);
    if ((lack == SURVIVE_LACKS_NOTHING) != (k->lack == SURVIVE_LACKS_NOTHING))
        k->since = s->now;
    k->lack = lack;
}
