/* A standby or a target: answers the owner's invitations, takes the guest when the owner's lease is
 * over, and gives its copy up when the register doesn't list it any more. */
#include <stdio.h>
#include <string.h>

#include "policy/survive/internal.h"
#include "peer/base/epoch.h"

/* After so many leases without its owner, a replica gives way to a new register of its guest. If
 * the guest is kept, it goes anyway: the owner may have lost its store, and else invites it again.
 */
#define STALE_LEASES 3
/* So often a standby stores how old its copy is. One that can't falls silent, and is replaced. */
#define PROBE_EVERY VI_MIN
/* A standby begins to watch the register after a third of a lease without its owner. */
#define WATCHES_A_LEASE 3
/* Retries for which a standby waits: behind a target, and at most for its guest's order. */
#define TARGET_RETRIES 3
#define ORDER_RETRIES  2
#define RELIEF_TENURES 2 /* in which a drained standby's owner has found a successor, if any */

#define STOPPING_THERE "Violin is being stopped there"

/* q: the invitation that asks for it, or NULL. */
static enum survive_fitness fitness(struct survive *s, struct replica *r,
                                    const struct survive_item *q)
{
    char why[SURVIVE_WHY] = "";
    struct survive_view v;
    enum survive_fitness is;

    replica_view(s, r, &v);
    v.as_target = q && q->kind == ITEM_TARGET;
    v.awaited = q && q->awaited;
    is = s->cfg.hooks.fitness(s->cfg.hooks.arg, &v, why);
    memcpy(r->why, why, sizeof why);
    return is;
}

static bool is_target(const struct survive *s, const struct replica *r)
{
    return survive_copy_is(&r->note.entry.target, &s->cfg.self, &r->note.incoming);
}

/* An earlier attempt of this host has left it in the entry as the owner. A handover that the
 * journal doesn't have was lost with a former store. */
static bool has_taken(const struct survive *s, const struct replica *r)
{
    struct handover_view v;
    return survive_copy_is(&r->note.entry.owner, &s->cfg.self, &r->note.copy) ||
           (survive_copy_is(&r->note.entry.owner, &s->cfg.self, &r->note.incoming) &&
            handover_find(s->cfg.handovers, &r->note.incoming, &v));
}

static bool is_stale(const struct survive *s, const struct replica *r)
{
    return s->now - r->owner_heard > STALE_LEASES * r->note.entry.lease;
}

/* note.entry is one that a quorum has. */
static void check_incoming(const struct survive *s, struct replica *r)
{
    /* A late invitation may have made this replica after the host had ended the protection. */
    bool ended = r->note.entry.state == SURVIVE_ENDED;
    if (!vi_id_is_zero(&r->note.incoming) && (ended || (!is_target(s, r) && !has_taken(s, r))))
        r->target_dropped = true;
}

/* ---- invitations ---- */

static void say(struct survive_item *a, enum survive_fitness is, const char *why)
{
    a->fitness = is;
    snprintf(a->why, sizeof a->why, "%s", why);
}

static void note_guest(struct survive *s, struct replica *r, const struct survive_item *q)
{
    bool listed = survive_rank(&r->note.entry, &s->cfg.self, &r->note.copy) >= 0;

    r->dirty |=
        r->note.off != q->off || r->note.unfenced != q->unfenced || (listed && !r->note.whole_at);
    r->note.off = q->off;
    r->note.unfenced = q->unfenced;
    r->owner_leaves = q->leaves;
    r->relieved = q->relieved;
    if (!listed)
        return;

    r->note.whole_at = s->cfg.hooks.wall(s->cfg.hooks.arg);
    if (s->now >= r->next_probe) {
        r->next_probe = (s->now / PROBE_EVERY + 1) * PROBE_EVERY;
        r->dirty = true;
    }
}

static void join(struct survive *s, struct replica *r, const struct survive_item *q,
                 struct survive_item *a)
{
    if (vi_id_is_zero(&q->copy) && q->token != r->note.invitation) {
        if (r->note.rides) /* the handover that was given up still names the present copy */
            return;
        /* It would get no new copy, and the present one may be the last if the owner dies. */
        if (s->stay == STAY_STOPPING) {
            say(a, SURVIVE_UNFIT, STOPPING_THERE);
            return;
        }
        vi_rng_id(s->rng, &r->note.copy);
        r->note.invitation = q->token;
        r->note.whole_at = 0;
        r->dirty = true;
        reach(s, "survive.joined");
    }

    note_guest(s, r, q);
    a->copy = r->note.copy;
    a->off = r->note.off;

    if (!vi_id_is_zero(&q->copy) && !vi_id_equal(&q->copy, &r->note.copy))
        say(a, SURVIVE_UNFIT, "it has given its copy up");
    else if (s->stay == STAY_STOPPING)
        say(a, SURVIVE_UNFIT, STOPPING_THERE);
    else
        say(a, fitness(s, r, q), r->why);

    a->drained = s->stay == STAY_DRAINED && r->note.entry.disks && a->fitness == SURVIVE_FIT;
    if (a->drained)
        say(a, SURVIVE_CROWDED, "it is being drained");
}

static void become_target(struct survive *s, struct replica *r, const struct survive_item *q,
                          struct survive_item *a)
{
    const struct survive_entry *e = &r->note.entry;
    bool rides = is_target(s, r) ? r->note.rides
                                 : q->rides && survive_rank(e, &s->cfg.self, &r->note.copy) >= 0;

    if (r->target_dropped || !is_self(s, &e->target.host) || !vi_id_is_zero(&r->note.target.id))
        return;
    if (q->rides && !rides) {
        say(a, SURVIVE_UNFIT, "it has given its copy up");
        return;
    }
    if (e->disks && !rides && !vi_id_is_zero(&r->note.copy)) {
        /* The migration builds on it as an old copy. */
        if (!survive_lists(e, &s->cfg.self, &r->note.copy))
            replica_enter(s, r, SURVIVE_DISMISSED, SURVIVE_WATCHING);
        return;
    }

    if (!is_target(s, r)) {
        r->note.incoming = e->target.id;
        r->note.rides = rides;
        r->note.source_stays = q->swaps;
        r->dirty = true;
        reach(s, "survive.inherits");
    }

    a->copy = r->note.incoming;
    if (rides) /* it has the recipe, and answers JOIN for its copy */
        say(a, SURVIVE_FIT, "");
    else
        say(a, fitness(s, r, q), r->why);
}

/* For a register that this host has no replica in. Returns NULL if *a says why there is none. */
static struct replica *new_replica(struct survive *s, const struct survive_item *q,
                                   struct survive_item *a)
{
    struct survive_note note = {.name = q->name, .stamp = q->stamp, .entry = q->entry};
    struct replica *other = q->has_entry ? replica_of_guest(s, &q->entry.guest) : NULL, *r;

    if (!q->has_entry)
        return NULL;

    if (other && other->note.role == SURVIVE_STANDBY && !migration_is_open(other) &&
        other->phase == SURVIVE_WATCHING && is_stale(s, other))
        replica_enter(s, other, SURVIVE_DISMISSED, SURVIVE_WATCHING);
    if (other && other->note.role == SURVIVE_STANDBY && !other->is_superseded &&
        vi_id_equal(&other->note.entry.owner.host, &q->entry.owner.host)) {
        other->is_superseded = true;
        wake_at(s, s->now);
    }
    if (other && is_owner(other))
        say(a, SURVIVE_UNFIT, "it has a guest with the same UUID");
    if (other)
        return NULL;

    r = replica_add(s, &note);
    if (!r) {
        char why[SURVIVE_WHY];
        snprintf(why, sizeof why, "it runs or stands by for %d protected guests, which is the most",
                 SURVIVE_REPLICAS);
        say(a, SURVIVE_UNFIT, why);
    }
    return r;
}

/* The owner sends only entries that a quorum has. False: this isn't the latest that is known. */
static bool hear_owner(struct survive *s, struct replica *r, const struct vi_id *from,
                       const struct survive_item *q)
{
    if (r->phase != SURVIVE_WATCHING || r->over || r->note.role == SURVIVE_EVICTED)
        return false;

    if (q->has_entry && vi_id_equal(&q->entry.guest, &r->note.entry.guest) &&
        survive_stamp_compare(&q->stamp, &r->note.stamp) > 0)
        register_learn(r, &q->stamp, &q->entry);
    if (r->note.role != SURVIVE_STANDBY || survive_stamp_compare(&q->stamp, &r->note.stamp) ||
        !vi_id_equal(from, &r->note.entry.owner.host))
        return false;

    r->owner_heard = s->now;
    r->is_superseded = false;
    r->open_at = VI_NEVER;
    r->order.until = r->unanswered_since = r->grace_until = 0;
    register_new_round(s, r); /* what the witnesses said before may be older */
    check_incoming(s, r);
    return true;
}

void taker_invited(struct survive *s, const struct vi_id *from, const struct survive_item *q)
{
    struct survive_item a = {
        .kind = ITEM_JOINED, .name = q->name, .token = q->token, .swaps = true};
    struct replica *r = replica_named(s, &q->name);

    if (!s->booted || is_self(s, from) ||
        (q->has_entry && !vi_id_equal(from, &q->entry.owner.host)))
        return;

    say(&a, SURVIVE_GETTING_READY, "it clears away what it had of the guest");
    if (!r)
        r = new_replica(s, q, &a);
    else
        swap_invited(s, r, q);

    if (r && r->note.role == SURVIVE_EVICTED && !swap_is_due(s, r) && !vi_id_is_zero(&q->copy))
        say(&a, SURVIVE_UNFIT, "its disks can't stay as the standby copy");

    if (r && hear_owner(s, r, from, q)) {
        a.stamp = q->stamp;
        if (q->kind == ITEM_JOIN)
            join(s, r, q, &a);
        else
            become_target(s, r, q, &a);
    }
    outbox_put(s, from, &a, r && r->dirty);
}

/* ---- a drained standby ---- */

static bool may_have_successor(const struct survive *s, const struct survive_entry *e)
{
    struct vi_id hosts[SURVIVE_CANDIDATES];
    unsigned n = s->cfg.hooks.standbys(s->cfg.hooks.arg, &e->guest, hosts);

    for (unsigned i = 0; i < n; i++)
        if (!is_self(s, &hosts[i]) && !vi_id_equal(&hosts[i], &e->owner.host))
            return true;
    return false;
}

bool survive_is_relieved(const struct survive *s, vi_time now, const struct vi_id *guest)
{
    const struct replica *r = replica_of_guest(s, guest);

    if (!r || r->note.role != SURVIVE_STANDBY || !r->note.entry.disks || r->open_at != VI_NEVER ||
        survive_rank(&r->note.entry, &s->cfg.self, &r->note.copy) < 0)
        return false;

    vi_time drained_at = s->stay == STAY_ON ? now : s->stopped_at; /* the caller knows it first */
    vi_time since = r->since > drained_at ? r->since : drained_at;
    return r->relieved ||
           (now - since < RELIEF_TENURES * s->cfg.tenure && may_have_successor(s, &r->note.entry));
}

/* ---- the register ---- */

static bool owner_is_silent(struct survive *s, const struct replica *r)
{
    vi_time lease = r->note.entry.lease, most = survive_lease(SURVIVE_TENURE_MOST, true);
    return r->is_superseded ||
           is_due(s, r->owner_heard + (lease < most ? lease : most) / WATCHES_A_LEASE);
}

bool taker_watches(struct survive *s, const struct replica *r)
{
    return owner_is_silent(s, r) || has_taken(s, r) || migration_has_guest(s, r);
}

vi_time taker_delay(const struct survive *s, const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    int rank = survive_rank(e, &s->cfg.self, &r->note.copy);

    if (!is_owner(r) && rank < 0 && off_is_ordered(s, r))
        return HEARD_BEATS * s->beat; /* a target may have more of the guest */
    if (is_owner(r) || rank < 0 || migration_has_guest(s, r))
        return 0;

    /* A guest with standby copies has no other standby to leave it to. */
    if (!e->disks && s->cfg.hooks.lacks_cpus &&
        s->cfg.hooks.lacks_cpus(s->cfg.hooks.arg, &e->guest))
        rank += SURVIVE_STANDBYS;

    /* A target may have the guest with its memory, so it comes first. */
    return (vi_id_is_zero(&e->target.host) ? 0 : TARGET_RETRIES * s->retry) + rank * s->retry +
           ORDER_RETRIES * s->retry * e->order / SURVIVE_ORDER_LAST;
}

static void take(const struct survive *s, struct survive_entry *e, const struct vi_id *copy,
                 unsigned leap)
{
    e->owner = (struct survive_copy){s->cfg.self, *copy};
    e->target = (struct survive_copy){0};
    e->state = SURVIVE_RUNS;
    e->epoch += leap;
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        if (e->disks || is_self(s, &e->standby[i].host))
            e->standby[i] = (struct survive_copy){0};
}

bool taker_claims(struct survive *s, struct replica *r, struct survive_entry *e)
{
    bool ordered = off_is_ordered(s, r), forced = ordered && r->order.force;
    bool listed = survive_rank(e, &s->cfg.self, &r->note.copy) >= 0;
    struct vi_id owner = e->owner.host;

    if (e->state == SURVIVE_ENDED || (e->state == SURVIVE_KEPT && !has_taken(s, r) && !forced))
        return false;
    if (!vi_id_is_zero(&r->note.target.id)) /* its own handover must end first */
        return false;

    if (is_target(s, r) && migration_has_guest(s, r)) {
        take(s, e, &r->note.incoming, 1);
        swap_list_source(s, r, &owner, e);
    } else if ((listed || forced) && s->stay != STAY_STOPPING &&
               (!is_self(s, &e->target.host) || is_due(s, r->owner_heard + e->lease)) &&
               !fencing_hangs(s) && fitness(s, r, NULL) == SURVIVE_FIT &&
               (ordered || !r->note.off) && (forced || !r->note.unfenced)) {
        /* It has waited: the witnesses let the target of a GIVEN entry in while the owner lives. */
        take(s, e, &r->note.copy, EPOCH_LEAP);
    } else if (!has_taken(s, r)) {
        return false;
    }
    e->lease = survive_lease(s->cfg.tenure, s->fence.watchdog);
    return true;
}

void taker_settled(struct survive *s, struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    bool needless = e->state == SURVIVE_ENDED ||
                    (e->state == SURVIVE_KEPT && is_stale(s, r) && !has_taken(s, r));

    check_incoming(s, r);
    if (!migration_is_open(r) && owner_is_silent(s, r) && !off_has_last_copy(s, r) &&
        (needless || !survive_lists(e, &s->cfg.self, &r->note.copy)))
        replica_enter(s, r, SURVIVE_DISMISSED, SURVIVE_WATCHING);
}
