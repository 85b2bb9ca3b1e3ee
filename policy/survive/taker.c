/* A standby or an heir: answers the owner's invitations, takes the guest when the owner's lease is
 * over, and gives its copy up when the register doesn't list it any more. */
#include <stdio.h>
#include <string.h>

#include "policy/survive/internal.h"
#include "peer/base/epoch.h"

/* After so many leases without its owner, a stake gives way to a new register of its guest. If the
 * guest is kept, it goes anyway: the owner may have lost its store, and else invites it again. */
#define STALE_LEASES 3
/* So often a standby stores how old its copy is. One that can't falls silent, and is replaced. */
#define PROBE_EVERY VI_MIN

static enum survive_fitness fitness(struct survive *s, struct stake *k)
{
    char why[SURVIVE_WHY] = "";
    struct survive_view v;
    enum survive_fitness is;
    stake_view(s, k, &v);
    is = s->cfg.hooks.fitness(s->cfg.hooks.arg, &v, why);
    memcpy(k->why, why, sizeof why);
    return is;
}

static bool is_heir(const struct survive *s, const struct stake *k)
{
    return survive_copy_is(&k->note.entry.heir, &s->cfg.self, &k->note.inherits);
}

/* An earlier attempt of this host has left it in the entry as the owner. A handover that the
 * journal doesn't have was lost with a former store. */
static bool has_taken(const struct survive *s, const struct stake *k)
{
    struct handover_view v;
    return survive_copy_is(&k->note.entry.owner, &s->cfg.self, &k->note.copy) ||
           (survive_copy_is(&k->note.entry.owner, &s->cfg.self, &k->note.inherits) &&
            handover_find(s->cfg.handovers, &k->note.inherits, &v));
}

static bool is_stale(const struct survive *s, const struct stake *k)
{
    return s->now - k->owner_heard > STALE_LEASES * k->note.entry.lease;
}

/* note.entry is one that a quorum has. */
static void check_inheritance(const struct survive *s, struct stake *k)
{
    /* A late invitation may have made this stake after the host had ended the protection. */
    bool ended = k->note.entry.state == SURVIVE_ENDED;
    if (!vi_id_is_zero(&k->note.inherits) && (ended || (!is_heir(s, k) && !has_taken(s, k))))
        k->disinherited = true;
}

/* ---- invitations ---- */

static void say(struct survive_item *a, enum survive_fitness is, const char *why)
{
    a->fitness = is;
    snprintf(a->why, sizeof a->why, "%s", why);
}

static void note_guest(struct survive *s, struct stake *k, const struct survive_item *q)
{
    bool listed = survive_rank(&k->note.entry, &s->cfg.self, &k->note.copy) >= 0;
    k->dirty |= k->note.off != q->off || (listed && !k->note.whole_at);
    k->note.off = q->off;
    k->owner_leaves = q->leaves;
    if (!listed)
        return;

    k->note.whole_at = s->cfg.hooks.wall(s->cfg.hooks.arg);
    if (s->now >= k->next_probe) {
        k->next_probe = (s->now / PROBE_EVERY + 1) * PROBE_EVERY;
        k->dirty = true;
    }
}

static void join(struct survive *s, struct stake *k, const struct survive_item *q,
                 struct survive_item *a)
{
    if (vi_id_is_zero(&q->copy) && q->token != k->note.invitation) {
        vi_rng_id(s->rng, &k->note.copy);
        k->note.invitation = q->token;
        k->note.whole_at = 0;
        k->dirty = true;
        reach(s, "survive.joined");
    }
    note_guest(s, k, q);
    a->copy = k->note.copy;
    a->off = k->note.off;
    if (!vi_id_is_zero(&q->copy) && !vi_id_equal(&q->copy, &k->note.copy))
        say(a, SURVIVE_UNFIT, "it has given its copy up");
    else if (s->stay == STAY_STOPPING)
        say(a, SURVIVE_UNFIT, "Violin is being stopped there");
    else
        say(a, fitness(s, k), k->why);
}

static void inherit(struct survive *s, struct stake *k, struct survive_item *a)
{
    const struct survive_entry *e = &k->note.entry;
    if (k->disinherited || !is_self(s, &e->heir.host))
        return;
    if (e->disks && !vi_id_is_zero(&k->note.copy)) { /* the migration builds on it as an old copy */
        if (!survive_lists(e, &s->cfg.self, &k->note.copy))
            stake_enter(s, k, SURVIVE_DISMISSED, SURVIVE_WATCHING);
        return;
    }
    if (!is_heir(s, k)) {
        k->note.inherits = e->heir.id;
        k->dirty = true;
        reach(s, "survive.inherits");
    }
    a->copy = k->note.inherits;
    say(a, fitness(s, k), k->why);
}

/* For a register that this host has no stake in. Returns NULL if *a says why there is none. */
static struct stake *new_stake(struct survive *s, const struct survive_item *q,
                               struct survive_item *a)
{
    struct survive_note note = {.name = q->name, .stamp = q->stamp, .entry = q->entry};
    struct stake *other = q->has_entry ? stake_of_guest(s, &q->entry.guest) : NULL, *k;
    if (!q->has_entry)
        return NULL;
    if (other && other->note.role == SURVIVE_STANDBY && !migration_is_open(other) &&
        other->phase == SURVIVE_WATCHING && is_stale(s, other))
        stake_enter(s, other, SURVIVE_DISMISSED, SURVIVE_WATCHING);
    if (other && is_owner(other))
        say(a, SURVIVE_UNFIT, "it has a guest with the same UUID");
    if (other)
        return NULL;
    k = stake_add(s, &note);
    if (!k) {
        char why[SURVIVE_WHY];
        snprintf(why, sizeof why, "it runs or stands by for %d protected guests, which is the most",
                 SURVIVE_STAKES);
        say(a, SURVIVE_UNFIT, why);
    }
    return k;
}

/* The owner sends only entries that a quorum has. False: this isn't the latest that is known. */
static bool hear_owner(struct survive *s, struct stake *k, const struct vi_id *from,
                       const struct survive_item *q)
{
    if (k->phase != SURVIVE_WATCHING || k->over || k->note.role == SURVIVE_EVICTED)
        return false;
    if (q->has_entry && vi_id_equal(&q->entry.guest, &k->note.entry.guest) &&
        survive_stamp_compare(&q->stamp, &k->note.stamp) > 0)
        register_learn(k, &q->stamp, &q->entry);
    if (k->note.role != SURVIVE_STANDBY || survive_stamp_compare(&q->stamp, &k->note.stamp) ||
        !vi_id_equal(from, &k->note.entry.owner.host))
        return false;
    k->owner_heard = s->now;
    k->open_at = VI_NEVER;
    k->order.until = 0;
    register_new_round(s, k); /* what the witnesses said before may be older */
    check_inheritance(s, k);
    return true;
}

void taker_invited(struct survive *s, const struct vi_id *from, const struct survive_item *q)
{
    struct survive_item a = {.kind = ITEM_JOINED, .name = q->name, .token = q->token};
    struct stake *k = stake_named(s, &q->name);
    if (!s->booted || is_self(s, from) ||
        (q->has_entry && !vi_id_equal(from, &q->entry.owner.host)))
        return;
    say(&a, SURVIVE_GETTING_READY, "it clears away what it had of the guest");
    if (!k)
        k = new_stake(s, q, &a);
    if (k && hear_owner(s, k, from, q)) {
        a.stamp = q->stamp;
        if (q->kind == ITEM_JOIN)
            join(s, k, q, &a);
        else
            inherit(s, k, &a);
    }
    outbox_put(s, from, &a, k && k->dirty);
}

/* ---- the register ---- */

static bool owner_is_silent(struct survive *s, const struct stake *k)
{
    vi_time lease = k->note.entry.lease, most = survive_lease(SURVIVE_TENURE_MOST, true);
    return is_due(s, k->owner_heard + (lease < most ? lease : most) / 3);
}

bool taker_watches(struct survive *s, const struct stake *k)
{
    return owner_is_silent(s, k) || has_taken(s, k) || migration_has_guest(s, k);
}

vi_time taker_delay(const struct survive *s, const struct stake *k)
{
    const struct survive_entry *e = &k->note.entry;
    int rank = survive_rank(e, &s->cfg.self, &k->note.copy);
    if (!is_owner(k) && rank < 0 && off_is_ordered(s, k))
        return 2 * s->beat; /* an heir may have more of the guest */
    if (is_owner(k) || rank < 0 || migration_has_guest(s, k))
        return 0;
    /* An heir may have the guest with its memory, so it comes first. */
    return (vi_id_is_zero(&e->heir.host) ? 0 : 3 * s->retry) + rank * s->retry +
           2 * s->retry * e->order / SURVIVE_ORDER_LAST;
}

static void take(const struct survive *s, struct survive_entry *e, const struct vi_id *copy,
                 unsigned leap)
{
    e->owner = (struct survive_copy){s->cfg.self, *copy};
    e->heir = (struct survive_copy){0};
    e->state = SURVIVE_RUNS;
    e->epoch += leap;
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        if (e->disks || is_self(s, &e->standby[i].host))
            e->standby[i] = (struct survive_copy){0};
}

bool taker_claims(struct survive *s, struct stake *k, struct survive_entry *e)
{
    bool ordered = off_is_ordered(s, k), forced = ordered && k->order.force;
    bool listed = survive_rank(e, &s->cfg.self, &k->note.copy) >= 0;
    if (e->state == SURVIVE_ENDED || (e->state == SURVIVE_KEPT && !has_taken(s, k) && !forced))
        return false;
    if (is_heir(s, k) && migration_has_guest(s, k))
        take(s, e, &k->note.inherits, 1);
    /* The witnesses let the heir of a GIVEN entry in while the owner lives. */
    else if ((listed || forced) && s->stay != STAY_STOPPING &&
             (!is_self(s, &e->heir.host) || is_due(s, k->owner_heard + e->lease)) &&
             !fencing_hangs(s) && fitness(s, k) == SURVIVE_FIT && (ordered || !k->note.off))
        take(s, e, &k->note.copy, EPOCH_LEAP);
    else if (!has_taken(s, k))
        return false;
    e->lease = survive_lease(s->cfg.tenure, s->fence.watchdog);
    return true;
}

void taker_settled(struct survive *s, struct stake *k)
{
    const struct survive_entry *e = &k->note.entry;
    bool needless = e->state == SURVIVE_ENDED ||
                    (e->state == SURVIVE_KEPT && is_stale(s, k) && !has_taken(s, k));
    check_inheritance(s, k);
    if (!migration_is_open(k) && owner_is_silent(s, k) && !off_has_last_copy(s, k) &&
        (needless || !survive_lists(e, &s->cfg.self, &k->note.copy)))
        stake_enter(s, k, SURVIVE_DISMISSED, SURVIVE_WATCHING);
}
