/* The owner's side of standbys: invites hosts, has the disks mirrored, and says which copies the
 * entry may list. README.md has the rules. */
#include <stdio.h>
#include <string.h>

#include "policy/survive/internal.h"

#define CROWDED_TENURES 10 /* for so long a host without room isn't invited again */
/* If the next standby is slow as well, the cause is probably here. */
#define EXCHANGE_EVERY VI_HOUR
#define HURRY          16 /* a host for which the guest stands still is asked so much more often */
#define FITNESSES      (SURVIVE_FIT + 1U)

static bool is_used(const struct invitation *v)
{
    return !vi_id_is_zero(&v->copy.host);
}

static bool is_ready(const struct invitation *v)
{
    return is_used(v) && !v->doomed && v->fitness >= SURVIVE_CROWDED;
}

/* ---- one invitation, also the target's ---- */

void invitation_begin(struct survive *s, struct invitation *v, const struct survive_copy *copy)
{
    *v = (struct invitation){.copy = *copy,
                             .token = vi_rng_u64(s->rng),
                             .fitness = SURVIVE_GETTING_READY,
                             .fitness_since = s->now,
                             .heard = s->now};
}

void invitation_repeat(struct survive *s, struct replica *r, struct invitation *v)
{
    struct survive_item q = {.kind = v == &r->target ? ITEM_TARGET : ITEM_JOIN,
                             .name = r->note.name,
                             .token = v->token,
                             .stamp = r->note.stamp,
                             .copy = v->copy.id,
                             .off = off_is_told(r),
                             .unfenced = s->fence.watchdog_fails && !off_is_told(r),
                             .leaves = off_is_awaited(s, r, s->now),
                             .rides = v == &r->target && !vi_id_is_zero(&r->ridden),
                             .swaps = v == &r->target && r->offers_to_stay,
                             .awaited = destination_is(r, &v->copy.host),
                             .relieved = successor_of(r) && successor_of(r) != v};

    if (v->sent == q.stamp.serial && v->sent_off == q.off && !is_due(s, v->next))
        return;

    q.has_entry = survive_stamp_compare(&v->knows, &q.stamp) != 0;
    q.entry = r->note.entry;
    outbox_put(s, &v->copy.host, &q, false);
    v->sent = q.stamp.serial;
    v->sent_off = q.off;
    v->next = s->now + (v->awaited_until ? s->retry / HURRY : s->retry);
    wake_at(s, v->next);
}

void invitation_answered(struct survive *s, const struct vi_id *from, const struct survive_item *a)
{
    struct replica *r = replica_named(s, &a->name);

    for (unsigned i = 0; r && i <= INVITATIONS; i++) {
        struct invitation *v = i < INVITATIONS ? &r->invited[i] : &r->target;

        if (v->token != a->token || !vi_id_equal(&v->copy.host, from))
            continue;

        if (vi_id_is_zero(&v->copy.id))
            v->copy.id = a->copy;
        if (a->fitness >= SURVIVE_CROWDED && !survive_copy_is(&v->copy, from, &a->copy))
            return;

        if (v->fitness != a->fitness)
            v->fitness_since = s->now;
        v->fitness = a->fitness;
        v->knows = a->stamp;
        v->off = a->off;
        v->drained = a->drained;
        v->heard = s->now;
        memcpy(v->why, a->why, sizeof v->why);
        if (v->fitness >= SURVIVE_CROWDED)
            v->next = next_beat(s);
    }
}

/* ---- ending ---- */

static void shun(const struct survive *s, struct replica *r, const struct vi_id *host,
                 vi_time lasts)
{
    unsigned i = r->n_shunned++ % SURVIVE_CANDIDATES;

    r->shunned[i].host = *host;
    r->shunned[i].until = s->now + lasts;
}

void standbys_doom(struct survive *s, struct replica *r, struct invitation *v, vi_time shunned_for)
{
    v->doomed = true;
    v->doomed_at = s->now;
    r->round.next = s->now; /* the guest's writes may be waiting for the quorum's answer */
    wake_at(s, s->now);

    if (shunned_for)
        shun(s, r, &v->copy.host, shunned_for);
    reach(s, "survive.standby.doomed");
}

void standbys_relieve(struct survive *s, struct replica *r, struct invitation *v)
{
    if (v->slow)
        r->next_exchange = s->now + EXCHANGE_EVERY;
    if (v->slow || v->fitness == SURVIVE_CROWDED)
        shun(s, r, &v->copy.host, CROWDED_TENURES * s->cfg.tenure);
    *v = (struct invitation){0};
}

static void fail(struct survive *s, struct replica *r, struct invitation *v, const char *why)
{
    r->refused_by = v->copy.host;
    snprintf(r->why, sizeof r->why, "%.*s", SURVIVE_WHY - 1, why);
    if (destination_is(r, &v->copy.host))
        destination_failed(r, why);
    standbys_doom(s, r, v,
                  v->whole ? 0 : s->cfg.tenure); /* a copy that was whole catches up quickly */
}

static void check(struct survive *s, struct replica *r, struct invitation *v)
{
    const struct survive_entry *e = &r->note.entry;
    char why[SURVIVE_WHY] = "the stream of the disks to it broke";
    enum survive_mirror mirror =
        v->mirrored ? s->cfg.hooks.mirror(s->cfg.hooks.arg, &e->guest, &v->copy.id, why)
                    : SURVIVE_MIRROR_COPYING;

    v->slow = mirror == SURVIVE_MIRROR_SLOW && s->now >= r->next_exchange;
    if (v->fitness == SURVIVE_UNFIT) {
        fail(s, r, v, v->why);
    } else if (r->quorum_at - v->heard > s->cfg.tenure) {
        fail(s, r, v, "it doesn't answer");
    } else if (mirror == SURVIVE_MIRROR_BROKEN) {
        fail(s, r, v, why);
    } else if (v->succession == SUCCESSION_FILLS && mirror == SURVIVE_MIRROR_SYNCED) {
        successor_freeze(s, r, v);
    } else if (v->awaited_until && mirror >= SURVIVE_MIRROR_WHOLE) {
        v->awaited_until = 0;
        wake_at(s, s->now);
        reach(s, "survive.swapped");
    } else if (v->awaited_until && is_due(s, v->awaited_until)) {
        fail(s, r, v, "its copy wasn't ready in time after the guest had come from there");
    } else if (!v->whole && (e->disks ? mirror >= SURVIVE_MIRROR_WHOLE : is_ready(v))) {
        v->whole = true;
        r->note.before = v->copy.host;
        reach(s, "survive.standby.whole");
    }
}

/* ---- beginning ---- */

static unsigned worth(const struct invitation *v)
{
    enum { UNUSED, DOOMED, INVITED };

    if (!is_used(v))
        return UNUSED;
    return v->doomed ? DOOMED : INVITED + v->fitness + FITNESSES * v->listed;
}

const struct invitation *standbys_best(const struct replica *r)
{
    const struct invitation *best = &r->invited[0];
    for (unsigned i = 1; i < INVITATIONS; i++)
        if (worth(&r->invited[i]) > worth(best))
            best = &r->invited[i];
    return is_used(best) ? best : NULL;
}

const struct invitation *standbys_holder(const struct replica *r)
{
    for (const struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++)
        if (v->listed && v->mirrored && !v->doomed && v->succession == SUCCESSION_NONE)
            return v;
    return NULL;
}

struct invitation *standbys_of_host(struct replica *r, const struct vi_id *host)
{
    for (unsigned i = 0; i < INVITATIONS; i++)
        if (vi_id_equal(&r->invited[i].copy.host, host))
            return &r->invited[i];
    return NULL;
}

/* An invitation makes a host give up its copy, so the entry must not list that any more. */
static bool may_invite(const struct survive *s, struct replica *r, const struct vi_id *host)
{
    for (unsigned i = 0; i < SURVIVE_CANDIDATES && !destination_is(r, host); i++)
        if (r->shunned[i].until > s->now && vi_id_equal(&r->shunned[i].host, host))
            return false;
    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        if (vi_id_equal(&r->note.entry.standby[i].host, host))
            return false;
    return !is_self(s, host) && !standbys_of_host(r, host);
}

static void invite(struct survive *s, struct replica *r)
{
    struct vi_id hosts[SURVIVE_CANDIDATES] = {r->destination.of.host};
    unsigned n = destination_is_awaited(r)
                     ? 1
                     : s->cfg.hooks.standbys(s->cfg.hooks.arg, &r->note.entry.guest, hosts);
    struct invitation *v = standbys_of_host(r, &(struct vi_id){0});

    for (unsigned i = 1; i < n && r->note.entry.disks; i++)
        if (vi_id_equal(&hosts[i], &r->note.before)) { /* it needs only the differences */
            memmove(&hosts[1], &hosts[0], i * sizeof *hosts);
            hosts[0] = r->note.before;
        }

    for (unsigned i = 0; i < n && v; i++) {
        const struct acquaintance *a = NULL;
        enum acquainted is =
            may_invite(s, r, &hosts[i]) ? voters_acquaint(s, &hosts[i], &a) : HOST_SILENT;

        if (is == HOST_ASKED)
            return;
        if (is == HOST_KNOWN && a->stay != STAY_STOPPING) {
            invitation_begin(s, v, &(struct survive_copy){.host = hosts[i]});
            wake_at(s, s->now);
            reach(s, "survive.standby.invited");
            return;
        }
    }
    r->next_invitation = next_beat(s);
}

/* Of a surplus, a crowded one goes first, then a slow one, and then one that has no copy yet. */
static unsigned keep_worth(const struct invitation *v)
{
    enum { GETS_COPY = 1, HAS_COPY = 2, IS_FAST = 4, EACH_FITNESS = 8 };

    return EACH_FITNESS * v->fitness + (v->slow ? 0U : IS_FAST) + (v->listed ? HAS_COPY : 0U) +
           (v->mirrored ? GETS_COPY : 0U);
}

static bool wants_relief(const struct survive *s, const struct invitation *v)
{
    return v->slow || v->drained ||
           (v->fitness == SURVIVE_CROWDED && s->now - v->fitness_since > s->cfg.tenure);
}

/* One more than needed is invited while one is crowded or slow, and the worse of the two goes. If
 * that one's mirror holds, the other becomes its successor. */
static void keep_enough(struct survive *s, struct replica *r)
{
    unsigned needed = r->note.entry.disks ? 1 : SURVIVE_STANDBYS, used = 0, ready = 0, crowded = 0;
    struct invitation *worst = NULL, *best = NULL;

    for (unsigned i = 0; i < INVITATIONS; i++) {
        struct invitation *v = &r->invited[i];
        used += is_used(v);
        if (!is_ready(v))
            continue;
        ready++;
        crowded += wants_relief(s, v);
        if (!best || keep_worth(v) > keep_worth(best))
            best = v;
        if (!worst || keep_worth(v) < keep_worth(worst))
            worst = v;
    }

    if (worst && ready > needed && worst == standbys_holder(r))
        successor_begin(s, r, best);
    else if (worst && ready > needed)
        standbys_doom(s, r, worst, CROWDED_TENURES * s->cfg.tenure);
    else if (used < needed + (crowded > 0) && s->now >= r->next_invitation)
        invite(s, r);
}

static void keep_destination(struct survive *s, struct replica *r)
{
    bool has_failed = r->destination.why[0];
    struct invitation *destination = standbys_of_host(r, &r->destination.of.host);

    for (struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++)
        if (is_used(v) && !v->doomed && !destination_is(r, &v->copy.host) &&
            v != standbys_holder(r))
            standbys_doom(s, r, v, 0);

    if (!destination && !has_failed)
        invite(s, r);
    else if (destination && !destination->doomed && !destination->mirrored &&
             destination->fitness == SURVIVE_FIT)
        successor_begin(s, r, destination);
}

bool standbys_mirrored(const struct replica *r)
{
    for (unsigned i = 0; i < INVITATIONS; i++)
        if (r->invited[i].mirrored)
            return true;
    return r->mirror_left;
}

static void begin_mirror(struct survive *s, struct replica *r, struct invitation *v)
{
    struct survive_effect *fx = outbox_effect(s, SURVIVE_FX_MIRROR);

    if (!fx)
        return;

    fx->guest = r->note.entry.guest;
    fx->peer = v->copy.host;
    fx->copy = v->copy.id;
    v->mirrored = true;
    reach(s, "survive.standby.mirrored");
}

/* ---- for the owner ---- */

void standbys_tend(struct survive *s, struct replica *r, bool wanted)
{
    const struct survive_entry *e = &r->note.entry;
    /* Nothing is written any more, so the copies stay whole when their hosts go down, too. */
    bool frozen = wanted && off_rests(r) && (s->leaving || s->stay == STAY_STOPPING);
    bool moves = e->disks && migration_is_open(r);
    bool grows =
        wanted && !frozen && !moves && e->state == SURVIVE_RUNS && r->note.role == SURVIVE_OWNER;

    for (struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++) {
        if (!is_used(v))
            continue;

        v->listed = survive_rank(e, &v->copy.host, &v->copy.id) >= 0;
        if (!v->doomed && (!wanted || (moves && !swap_keeps(r, v))))
            standbys_doom(s, r, v, 0);
        else if (!v->doomed && !frozen)
            check(s, r, v);
    }
    successor_tend(s, r);

    for (struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++) {
        if (v->doomed && (!v->listed || r->quorum_at >= v->doomed_at) && successor_lets_go(s, r, v))
            *v = (struct invitation){0};
        else if (is_used(v) && !v->doomed)
            invitation_repeat(s, r, v);

        if ((v->awaited_until ? r->has_disks : grows) && e->disks && is_ready(v) &&
            !standbys_mirrored(r))
            begin_mirror(s, r, v);
    }

    if (grows && !r->mirror_left && !successor_is_frozen(r))
        (destination_is_awaited(r) ? keep_destination : keep_enough)(s, r);
}

bool standbys_know_entry(const struct replica *r)
{
    const struct survive_entry *e = &r->note.entry;
    unsigned listed = 0, knowing = 0;

    for (unsigned i = 0; i < SURVIVE_STANDBYS; i++)
        listed += !vi_id_is_zero(&e->standby[i].host);
    for (const struct invitation *v = r->invited; v < r->invited + INVITATIONS; v++)
        knowing += is_ready(v) && survive_rank(e, &v->copy.host, &v->copy.id) >= 0 &&
                   !survive_stamp_compare(&v->knows, &r->note.stamp);
    return knowing == listed;
}

void standbys_wish(const struct replica *r, struct survive_entry *e)
{
    unsigned n = 0;
    memset(e->standby, 0, sizeof e->standby);
    for (unsigned i = 0; i < INVITATIONS && n < SURVIVE_STANDBYS; i++)
        if (r->invited[i].whole && e->state != SURVIVE_ENDED)
            e->standby[n++] = r->invited[i].copy;
}

void standbys_adopt(struct survive *s, struct replica *r, const struct survive_entry *e)
{
    r->target.heard = s->now; /* nobody was asked while this host didn't hold the register */
    for (unsigned i = 0; i < INVITATIONS; i++) {
        r->invited[i].heard = s->now;
        if (!is_owner(r))
            r->invited[i] = (struct invitation){0}; /* of an earlier attempt to take the guest */
    }

    swap_adopt(s, r, e);
    for (unsigned i = 0; i < SURVIVE_STANDBYS && !e->disks; i++) {
        struct invitation *v = standbys_of_host(r, &(struct vi_id){0});
        if (!v || standbys_of_host(r, &e->standby[i].host))
            continue;
        invitation_begin(s, v, &e->standby[i]);
        v->whole = true;
    }
}
