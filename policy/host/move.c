/* Decides which guest should leave, and where to, when the host can't give its guests what they
 * need. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "policy/host/cores.h"
#include "policy/host/payoff.h"

#define PROBE_TIME (5 * VI_SEC)
#define SOON       (8 * VI_SEC) /* after a refusal that is no failure */
#define BACK_OFF   (20 * VI_SEC)
/* A host that shuts down has only minutes. */
#define RUSH_BACK_OFF (1 * VI_SEC)
/* a guest for which no host has room is left out for this long, so that others are tried */
#define NO_PLACE         (20 * VI_SEC)
#define NO_PLACE_LASTING (2 * VI_MIN) /* in a shortage that lasts, more guests get their turn */
#define LOOK_AT          64           /* random hosts that are considered first */
#define LEAVING_MOST     3            /* at the same time, if a shortage can't wait */
/* The longest wait for a leaving guest's memory. An undecided handover may hold it for hours. */
#define LINGERS_MOST VI_MIN
#define LEAST_PART   0.02 /* of a shortage; to solve less isn't worth a migration */
/* A host that uses less than this part of its CPU takes no precaution: its work may have ended. */
#define QUIET 0.5
/* What a destination will leave unserved counts for this long, in seconds. A host that is made too
 * full stays so, or needs another migration. A precaution can wait for a better host. */
#define LOSS_S            3600.0
#define PRECAUTION_LOSS_S (3 * LOSS_S)
#define MIB(kb)           ((double)(kb) / 1024.0)

/* ---- who may go ---- */

/* Does another guest of this environment leave already? An environment's migrations are counted one
 * by one (budget.c), and after each one it is decided whether another is needed. */
static bool another_leaves(const struct policy *p, const struct guest_state *g)
{
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && &p->guests[i] != g && p->guests[i].in.frozen &&
            vi_id_equal(&p->guests[i].in.env, &g->in.env))
            return true;
    return false;
}

const char *policy_stays(struct policy *p, vi_time now, const struct guest_state *g)
{
    const char *rule = policy_ruled_here(p, g);
    if (g->in.frozen)
        return "it is being moved";
    if (!g->in.movable || g->in.by_order)
        return g->in.why_not;
    if (rule)
        return rule;
    if (g->in.pause_s > (double)(g->in.max_pause ? g->in.max_pause : p->cfg.max_pause) / 1e6)
        return "it would stand still for longer than `max-pause`";
    if (!g->measured)
        return "it has not been measured yet";
    if ((g->moved_at && now - g->moved_at < p->cfg.cooldown) ||
        (g->came_at && now - g->came_at < p->cfg.cooldown))
        return "it was moved a short while ago";
    if (now - g->seen_at < p->cfg.settle)
        return "it was started a short while ago";
    if (policy_pace(p, &g->in.uuid, NULL).too_busy)
        return "its last migration was given up less than an hour ago, because it would have stood "
               "still for too long";
    if (now < g->back_off_until)
        return g->asked_in_vain ? "the hosts that were asked had no room for it a short while ago"
                                : POLICY_HAS_FAILED;
    if (another_leaves(p, g))
        return "another guest of its environment is migrating";
    return policy_budget_refuses(p, now, &g->in.env);
}

bool policy_swaps(const struct guest_state *g, const struct vi_id *host)
{
    return !vi_id_is_zero(&g->in.swaps_with) && (!host || vi_id_equal(host, &g->in.swaps_with));
}

const struct vi_id *policy_only_to(const struct guest_state *g)
{
    return g->in.has_standby ? &g->in.swaps_with : NULL;
}

const char *policy_rather_stays(struct policy *p, vi_time now, const struct guest_state *g)
{
    const char *why = policy_stays(p, now, g);
    if (!why && g->in.has_standby && !policy_swaps(g, NULL))
        why = "it is protected, and its disks would have no standby copy while it migrates";
    if (!why && payoff_disks_too_slow(p, g, NULL))
        why = POLICY_TOO_LONG;
    return why;
}

void policy_needs_of(const struct guest_state *g, struct policy_needs *n)
{
    n->kb = g->short_kb ? g->desired_kb : g->in.target_kb;
    if (n->kb < g->in.current_kb)
        n->kb = g->in.current_kb;
    if (n->kb < policy_minimum_kb(g))
        n->kb = policy_minimum_kb(g);
    n->kb += g->in.extra_kb;
    n->pct = g->demand_pct;
    n->crowds = false;
}

int policy_needs(const struct policy *p, const struct vi_id *guest, struct policy_needs *needs)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    if (!g)
        return VI_ENOTFOUND;
    if (g->awaited) { /* its memory wasn't measured here yet, so the caller's figure stays */
        needs->pct = g->demand_pct;
        return 0;
    }
    policy_needs_of(g, needs);
    return 0;
}

/* ---- which guest ---- */

static bool is_hungrier(const struct guest_state *g, const struct guest_state *than)
{
    return g->short_ahead == than->short_ahead ? g->short_kb > than->short_kb : than->short_ahead;
}

static struct guest_state *hungriest(struct policy *p)
{
    struct guest_state *best = NULL;
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        if (g->used && g->in.running && g->short_kb && (!best || is_hungrier(g, best)))
            best = g;
    }
    return best;
}

/* Returns how much a guest's leaving should relieve: everything that is unserved. If no single
 * guest is that large, it is what the largest relieves, to make few migrations rather than many. */
static double enough(struct policy *p, vi_time now)
{
    double most = 0;
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && p->guests[i].in.running &&
            !policy_rather_stays(p, now, &p->guests[i]))
            most = fmax(most, payoff_relief(p, &p->guests[i]));
    return most * 0.95;
}

/* Returns the part of the shortage that the guest's leaving solves, 0 … 1. */
static double solves(const struct policy *p, const struct guest_state *g,
                     const struct guest_state *hungry, double least)
{
    if (hungry)
        return payoff_memory_relief(g, hungry);
    return payoff_relief(p, g) > 0 ? payoff_relief(p, g) / fmax(payoff_relief(p, g), least) : 0;
}

void policy_refuse(struct policy *p, vi_time now, struct guest_state *g, const char *why)
{
    struct policy_decision *d =
        policy_decide(p, now, g, POLICY_REFUSE, "%s stays: %s", g->in.name, why);
    policy_note_obstacle(p, now, g, why);
    if (!d)
        return;
    policy_number(d, "short_mib", MIB(g->short_kb));
    policy_number(d, "demand_pct", g->demand_pct);
    policy_number(d, "host_demand_pct", p->load.demand_pct);
    policy_number(d, "host_capacity_pct", policy_capacity(p));
    policy_say(p, d);
}

/* No host had room for it a moment ago, so other guests are tried first. */
static bool in_vain(const struct guest_state *g, vi_time now)
{
    return now < g->no_place_until;
}

static unsigned with_hope(struct policy_candidate *may, unsigned n, vi_time now)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < n; i++)
        if (!in_vain(may[i].g, now))
            kept++;
    if (kept == 0)
        return n;
    kept = 0;
    for (unsigned i = 0; i < n; i++)
        if (!in_vain(may[i].g, now))
            may[kept++] = may[i];
    return kept;
}

/* Returns the guest that solves the shortage at the least cost, and for which a migration pays. If
 * the shortage lasts, a part of the solution will do: large guests may fit nowhere. */
static struct guest_state *cheapest(struct policy *p, vi_time now, struct guest_state *hungry)
{
    struct policy_candidate may[POLICY_GUESTS];
    unsigned n = 0;
    double relieves = hungry ? 0 : enough(p, now);
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        const char *why;
        double c, part = g->used && g->in.running ? solves(p, g, hungry, relieves) : 0;
        if (part < (policy_shortage_lasts(p) ? LEAST_PART : 1))
            continue;
        why = policy_rather_stays(p, now, g);
        c = payoff_cost(p, g);
        if (!why && payoff_gain(p, g, hungry) <= c)
            why = POLICY_TOO_DEAR;
        if (why) {
            if (g == hungry || (!hungry && g->short_cpu))
                policy_refuse(p, now, g, why);
            else
                policy_note_obstacle(p, now, g, why);
            continue;
        }
        may[n++] = (struct policy_candidate){g, c / part};
    }
    return policy_pick(p, may, with_hope(may, n, now));
}

/* Chooses a guest before there is a shortage. Of those for which a migration pays, it takes the one
 * with the greatest gain beyond its cost. So one guest goes, and not several after
 * each other that are each just enough for the moment. */
static struct guest_state *to_relieve(struct policy *p, vi_time now)
{
    struct guest_state *best = NULL;
    double most = 0, at_stake = payoff_at_stake(p);
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        double net;
        if (!g->used || !g->in.running || at_stake <= payoff_precaution_cost(p, g))
            continue;
        net = payoff_precaution_gain(p, g) - payoff_precaution_cost(p, g);
        if (net > 0 && !policy_rather_stays(p, now, g) &&
            (!best || in_vain(g, now) < in_vain(best, now) ||
             (in_vain(g, now) == in_vain(best, now) && net > most))) {
            most = net;
            best = g;
        }
    }
    return best;
}

/* ---- which host ---- */

void policy_note(struct guest_state *g, const struct vi_id *peer, const char *text)
{
    struct choice *c = NULL;
    for (unsigned i = 0; i < g->n_choices; i++)
        if (vi_id_equal(&g->choices[i].peer, peer))
            c = &g->choices[i];
    if (!c) {
        if (g->n_choices < POLICY_CHOICES)
            g->n_choices++;
        /* If the list is full, the last entry is replaced, so that the chosen host is always in
         * it. */
        c = &g->choices[g->n_choices - 1];
        c->peer = *peer;
    }
    snprintf(c->text, sizeof c->text, "%s", text);
}

const char *policy_peer_full(const struct policy *p, const struct policy_peer *peer,
                             const struct policy_needs *needs)
{
    if (peer->age > POLICY_FRESH)
        return "its summary is too old";
    if (peer->load.draining)
        return "it is being drained";
    if (peer->load.free_kb < needs->kb)
        return "not enough free memory there";
    if (peer->load.capacity_pct - peer->load.demand_pct < needs->pct)
        return "not enough CPU there";
    if (peer->load.arrivals >= p->cfg.arrivals_max)
        return "too many guests are arriving there";
    return NULL;
}

const char *policy_peer_unfit(struct policy *p, vi_time now, const struct guest_state *g,
                              const struct policy_peer *peer, const struct policy_needs *needs)
{
    const char *full = policy_peer_full(p, peer, needs);
    if (full)
        return full;
    if (policy_would_return(p, now, g, &peer->id))
        return "it came from there a while ago";
    for (unsigned i = 0; i < p->top; i++)
        /* the host's recent answers don't include that guest yet */
        if (p->guests[i].used && p->guests[i].in.frozen &&
            vi_id_equal(&p->guests[i].going_to, &peer->id))
            return "another guest is on its way there";
    return policy_ruled_out(p, g, &peer->id);
}

double policy_utilisation(const struct policy_load *l, const struct policy_needs *n)
{
    double m = l->total_kb ? (double)(l->total_kb - l->free_kb + n->kb) / (double)l->total_kb : 1;
    double d = l->lasting_known ? l->lasting_pct + l->spread_pct : l->demand_pct;
    double c = l->capacity_pct > 0 ? (d + n->pct) / l->capacity_pct : 1;
    return fmax(fmax(m, c), policy_saturated(l) ? 1 : 0); /* a drain goes there last */
}

double policy_order_rank(const struct guest_state *g, const struct policy_peer *q,
                         const struct policy_needs *n)
{
    return policy_swaps(g, &q->id) ? -1 : policy_utilisation(&q->load, n);
}

/* With placement "pack" a host without guests may be switched off. So it is only asked if no other
 * has room within its range: a fuller one would be turned down after it has answered. */
static unsigned empty_last(const struct policy *p, struct guest_state *g, unsigned *fit, unsigned n)
{
    unsigned kept = 0, used = 0;
    for (unsigned i = 0; i < n; i++) {
        const struct policy_load *l = &p->peers[fit[i]].load;
        used += l->guests > 0 &&
                l->demand_pct + p->choosing.needs.pct <= p->cfg.range_high * l->capacity_pct;
    }
    if (!p->cfg.pack || !used)
        return n;
    for (unsigned i = 0; i < n; i++) {
        if (p->peers[fit[i]].load.guests > 0)
            fit[kept++] = fit[i];
        else
            policy_note(g, &p->peers[fit[i]].id, "it is empty, and others have room");
    }
    return kept;
}

/* Looks at some random hosts, and at those with guests of the same environment, because the guest
 * may belong there or talk with them. With placement "pack" it looks at all, because only a few
 * hosts have guests. */
static void look_for(struct policy *p, vi_time now, const struct guest_state *g,
                     const struct vi_id *only, unsigned most)
{
    policy_look(p, now, p->cfg.pack ? POLICY_PEERS : most);
    if (only)
        (void)policy_look_at(p, now, only);
    for (unsigned i = 0; (p->n_rules || p->n_talks) && i < p->n_places; i++)
        if (vi_id_equal(&p->places[i].env, &g->in.env))
            (void)policy_look_at(p, now, &p->places[i].host);
}

/* Returns NULL if the migration that is being decided pays with that host, or why it doesn't. */
static const char *pays_not(const struct policy *p, const struct guest_state *g,
                            const struct vi_id *host, const struct policy_load *there)
{
    const struct choosing *c = &p->choosing;
    double net = c->gain - c->cost -
                 payoff_lasting_loss(there, g) *
                     (c->precaution ? PRECAUTION_LOSS_S : fmax(LOSS_S, policy_horizon_s(p)));
    const char *busy = policy_io_unfit(p, g, there, c->mends);
    if (!busy && !strcmp(c->mends, CORES_REASON))
        return cores_unfit(p, g, host, there);
    if (busy || c->mends[0])
        return busy;
    if (net > 0 &&
        (net <= payoff_line_loss(p, g, host, c->cost) || payoff_disks_too_slow(p, g, host)))
        return "the link to it is too slow for this migration to pay";
    return net <= 0                               ? "it would be too full with it before long"
           : net <= payoff_clock_loss(p, g, host) ? "reading the time would be too slow there"
                                                  : NULL;
}

static unsigned fitting(struct policy *p, vi_time now, struct guest_state *g,
                        const struct vi_id *only, unsigned *fit)
{
    const struct choosing *c = &p->choosing;
    unsigned n = 0;
    g->n_choices = 0;
    for (unsigned i = 0; i < p->n_peers; i++) {
        const char *why =
            only == policy_only_to(g) ? POLICY_NOT_STANDBY : "the rule wants it elsewhere";
        if (!only || vi_id_equal(only, &p->peers[i].id))
            why = policy_peer_unfit(p, now, g, &p->peers[i], &c->needs);
        if (!why)
            why = pays_not(p, g, &p->peers[i].id, &p->peers[i].load);
        if (why)
            policy_note(g, &p->peers[i].id, why);
        else
            fit[n++] = i;
    }
    return empty_last(p, g, fit, n);
}

/* Returns which of the hosts that fit is asked in any case, or n for none: where the guest's
 * companions are, or guests that it talks with. Else a precaution asks the host with the least
 * risk, because the guest should stay there for long. */
static unsigned first_to_ask(const struct policy *p, const struct guest_state *g,
                             const unsigned *fit, unsigned n)
{
    unsigned first = policy_ask_first(p, g, fit, n);
    double least = INFINITY;
    if (first < n || !p->choosing.precaution)
        return first;
    for (unsigned i = 0; i < n; i++) {
        double loss = payoff_lasting_loss(&p->peers[fit[i]].load, g);
        if (loss < least) {
            least = loss;
            first = i;
        }
    }
    return first;
}

/* Asks up to three hosts with enough room, for the gain and the cost in p->choosing. Most are drawn
 * at random, so that not every host chooses the same one. */
static void ask_hosts(struct policy *p, vi_time now, struct guest_state *g,
                      const struct vi_id *only, const char *mends)
{
    struct choosing *c = &p->choosing;
    unsigned fit[POLICY_PEERS], n;
    policy_needs_of(g, &c->needs);
    snprintf(c->mends, sizeof c->mends, "%s", mends);
    look_for(p, now, g, only, LOOK_AT);
    n = fitting(p, now, g, only, fit);
    if (n < PROBES && p->n_peers >= LOOK_AT) { /* few of these have room, so look at all hosts */
        look_for(p, now, g, only, POLICY_PEERS);
        n = fitting(p, now, g, only, fit);
    }
    if (n < PROBES && policy_seek(p, now, g, &c->needs, only))
        n = fitting(p, now, g, only, fit);
    if (n == 0 && policy_seek_waits(p, now))
        return;
    if (n == 0) {
        if (!mends[0])
            g->no_place_until = now + (policy_shortage_lasts(p) ? NO_PLACE_LASTING : NO_PLACE);
        policy_refuse(p, now, g, POLICY_NO_ROOM);
        return;
    }
    c->active = true;
    c->guest = g->in.uuid;
    c->until = now + PROBE_TIME;
    c->n = 0;
    while (n > 0 && c->n < PROBES) {
        unsigned k = c->n == 0 ? first_to_ask(p, g, fit, n) : n;
        struct policy_effect *fx = policy_push(p, POLICY_FX_PROBE);
        k = k < n ? k : vi_rng_below(p->rng, n);
        if (!fx)
            break;
        fx->peer = p->peers[fit[k]].id;
        fx->guest = g->in.uuid;
        fx->len = codec_encode_fitting(&policy_needs_codec, &c->needs, fx->data, sizeof fx->data);
        c->peer[c->n] = fx->peer;
        c->companions[c->n] = policy_companions(p, g, &fx->peer);
        c->talk[c->n] = policy_talk_with(p, g, &fx->peer);
        c->state[c->n++] = 0;
        fit[k] = fit[--n];
    }
}

void policy_probe(struct policy *p, vi_time now, struct guest_state *g,
                  const struct guest_state *hungry, const struct vi_id *only, const char *mends)
{
    p->choosing.precaution = false;
    p->choosing.gain = payoff_gain(p, g, hungry);
    p->choosing.cost = payoff_cost(p, g);
    ask_hosts(p, now, g, only, mends);
}

/* Looks for a host for the guest whose leaving pays most by the forecast. Returns whether hosts
 * were asked. */
static bool take_precaution(struct policy *p, vi_time now)
{
    struct guest_state *g =
        p->load.demand_pct < QUIET * policy_capacity(p) ? NULL : to_relieve(p, now);
    if (!g)
        return false;
    p->choosing.precaution = true;
    p->choosing.gain = payoff_precaution_gain(p, g);
    p->choosing.cost = payoff_precaution_cost(p, g);
    ask_hosts(p, now, g, policy_only_to(g), "");
    return p->choosing.active;
}

static const char *reason(struct policy *p, const struct guest_state *g)
{
    const struct guest_state *hungry = hungriest(p);

    if (g->short_kb && !g->short_ahead)
        return "this host can't give it the memory that it needs";
    if (p->load.demand_pct > policy_capacity(p))
        return "this host can't give its guests the CPU that they want";
    if (hungry && !p->choosing.precaution)
        return hungry->short_ahead ? "this host will be short of memory before long"
                                   : "another guest here needs its memory";
    return "this host will be short of CPU before long";
}

static void say_pace(const struct policy *p, struct policy_decision *d, const struct guest_state *g)
{
    struct policy_pace pace = policy_pace(p, &g->in.uuid, &d->peer);

    if (g->in.pause_s > 0 || pace.pause_measured)
        policy_number(d, "pause_s", g->in.pause_s > 0 ? g->in.pause_s : pace.pause_s);
    if (g->in.disk_kb && !policy_swaps(g, &d->peer))
        policy_number(d, "disk_mib", MIB(g->in.disk_kb));
    if (g->in.disk_kb || pace.speed_measured)
        policy_number(d, "takes_s", payoff_seconds(p, g, &d->peer));
}

static void decide_move(struct policy *p, vi_time now)
{
    struct choosing *c = &p->choosing;
    struct guest_state *g = policy_guest_find(p, &c->guest);
    struct policy_decision *d;
    struct policy_effect *fx;
    char why[POLICY_RULE_TEXT];
    int best;
    c->active = false;
    if (!g || g->in.frozen)
        return;
    best = policy_best_place(c, why);
    if (best < 0) {
        g->back_off_until = now + BACK_OFF;
        g->asked_in_vain = true;
        if (policy_shortage_lasts(p))
            g->no_place_until = now + NO_PLACE_LASTING;
        policy_refuse(p, now, g, "the hosts that were asked have no room for it");
        if (policy_presses(p))
            policy_consider_move(p, now); /* try another guest */
        return;
    }
    policy_note(g, &c->peer[best], why);
    d = c->mends[0] ? policy_decide(p, now, g, POLICY_MOVE, "%s should migrate for %s", g->in.name,
                                    c->mends)
                    : policy_decide(p, now, g, POLICY_MOVE, "%s should migrate: %s", g->in.name,
                                    reason(p, g));
    if (d) {
        policy_number(d, "needs_mib", MIB(c->needs.kb));
        policy_number(d, "needs_pct", c->needs.pct);
        policy_number(d, "short_mib", MIB(g->short_kb));
        policy_number(d, "gain_cpu_s", c->gain);
        policy_number(d, "cost_cpu_s", c->cost);
        policy_number(d, "asked", c->n);
        policy_number(d, "utilisation_there", c->utilisation[best]);
        d->peer = c->peer[best];
        policy_number(d, "talks_kb_s", c->talk[best] / 1e3);
        say_pace(p, d, g);
        policy_say(p, d);
    }
    if (!p->cfg.automatic)
        return;
    fx = policy_push(p, POLICY_FX_MOVE);
    if (!fx)
        return;
    fx->guest = g->in.uuid;
    fx->domid = g->in.domid;
    fx->peer = c->peer[best];
    fx->needs = c->needs;
    g->going_to = fx->peer;
    g->in.frozen = true;
    policy_consider_move(p, now); /* choose another guest, if the shortage can't wait */
}

void policy_probed(struct policy *p, vi_time now, const struct policy_event *ev)
{
    struct choosing *c = &p->choosing;
    struct guest_state *g = policy_guest_find(p, &c->guest);
    bool waiting = false;
    if (!c->active || !g || !vi_id_equal(&ev->guest, &c->guest))
        return; /* this may be a late answer to an earlier question */
    for (unsigned i = 0; i < c->n; i++) {
        if (c->state[i] == 0 && vi_id_equal(&c->peer[i], &ev->peer)) {
            struct policy_load l;
            struct policy_room room;
            char text[POLICY_WHY + 8];
            const char *loses;
            bool slow;
            int err = decode_as(policy_room, &room, ev->data, ev->err ? 0 : ev->len);
            snprintf(text, sizeof text, "no: %s", room.why);
            c->state[i] = -1;
            if (err || policy_summary_decode(&l, room.summary, room.len))
                policy_note(g, &ev->peer, "it did not answer");
            else if (!room.fits)
                policy_note(g, &ev->peer, room.why[0] ? text : "it has no room now");
            else if ((loses = pays_not(p, g, &ev->peer, &l)))
                policy_note(g, &ev->peer, loses);
            else {
                slow = payoff_clock_loss(p, g, &ev->peer) > 0;
                c->state[i] = 1;
                c->utilisation[i] = policy_utilisation(&l, &c->needs);
                c->lacks[i] = ev->lacks > 0 || ev->lacks_kb > 0 || slow;
                policy_note(g, &ev->peer,
                            ev->lacks ? "it would fit, but would have to fetch images first"
                            : ev->lacks_kb
                                ? "it would fit, but has nothing of its disks from before"
                            : slow ? "it would fit, but reading the time would be slower there"
                                   : "it would fit, another is less utilised");
            }
        }
        waiting |= c->state[i] == 0;
    }
    if (!waiting)
        decide_move(p, now);
}

static bool is_recent(vi_time at, vi_time now)
{
    return at && now - at < LINGERS_MOST;
}

/* A migrating guest holds its memory while it is suspended and while its domain is destroyed. And
 * the list may still have it when its migration has ended. */
static bool memory_comes_free(const struct policy *p, vi_time now)
{
    for (unsigned i = 0; i < p->top; i++) {
        const struct guest_state *g = &p->guests[i];
        if (g->used && g->in.frozen && is_recent(g->stopped_at, now))
            return true;
        if (g->used && g->moved_at > g->came_at && is_recent(g->moved_at, now))
            return true;
    }
    return is_recent(p->dying_since, now);
}

void policy_consider_move(struct policy *p, vi_time now)
{
    struct guest_state *hungry = hungriest(p), *g;
    unsigned leaving = 0;
    bool cpu_short = policy_short_of_cpu(p);
    if (p->choosing.active) {
        if (now < p->choosing.until)
            return;
        decide_move(p, now); /* decide with the answers that came */
        return;
    }
    p->leaving_pct = 0;
    for (unsigned i = 0; i < p->top; i++)
        if (p->guests[i].used && p->guests[i].in.running) {
            leaving += p->guests[i].in.frozen;
            p->leaving_pct += p->guests[i].in.frozen ? p->guests[i].demand_pct : 0;
        }
    if (p->emptying && !hungry && !cpu_short) {
        policy_consider_pack(p, now);
        return;
    }
    /* Wait for it, because its leaving may be enough. Only a quick move passes a long copy. */
    bool passes = leaving == 1 && p->leaving_for > p->cfg.horizon && hungry &&
                  !hungry->short_ahead && !hungry->in.frozen;
    if ((leaving && !passes) || (hungry && memory_comes_free(p, now))) {
        if (leaving >= LEAVING_MOST || !cpu_short || !policy_presses(p))
            return;
        hungry = NULL;
    }
    p->relieves = passes                          ? SHORTAGE_KINDS
                  : hungry && hungry->short_ahead ? SHORT_OF_HEADROOM
                                                  : SHORT_OF_MEMORY;
    g = hungry ? cheapest(p, now, hungry) : NULL;
    /* Memory that no migration frees must not keep the host from its other tasks. */
    if (hungry && !passes && (!g || in_vain(g, now)) && (cpu_short || hungry->short_ahead))
        hungry = NULL;
    if (!hungry) {
        p->relieves = cpu_short ? SHORT_OF_CPU : SHORT_OF_IO;
        g = cpu_short ? cheapest(p, now, NULL) : NULL;
    }
    /* The host isn't full yet, or no single guest solves the shortage now. */
    if (!g && !hungry && !leaving && !p->cfg.pack && take_precaution(p, now))
        return;
    if (g)
        policy_probe(p, now, g, hungry, policy_only_to(g), "");
    else if (!hungry && !cpu_short) {
        policy_consider_mend(p, now);
        if (!p->choosing.active)
            policy_consider_io(p, now);
        if (!p->cfg.pack && !p->choosing.active)
            cores_consider(p, now);
        if (!p->choosing.active)
            policy_consider_gather(p, now);
        if (p->cfg.pack && !p->choosing.active)
            policy_consider_pack(p, now);
    }
}

void policy_moved(struct policy *p, vi_time now, const struct policy_event *ev)
{
    struct guest_state *g = policy_guest_find(p, &ev->guest);
    if (!g)
        return;
    g->in.frozen = false;
    memset(&g->going_to, 0, sizeof g->going_to);
    if (!ev->err) {
        g->moved_at = now;
        g->failures = 0;
        policy_budget_spent(p, now, &g->in.env, now);
        return;
    }
    if (g->failures < 8 && !ev->soon)
        g->failures++;
    vi_time rest = vi_backoff(g->failures, p->rush.until ? RUSH_BACK_OFF : BACK_OFF, VI_NEVER);
    g->back_off_until = now + (ev->soon ? SOON : rest);
    g->asked_in_vain = false;
    struct policy_decision *d = policy_decide(p, now, g, POLICY_FAILED, "%s did not migrate: %s",
                                              g->in.name, ev->why ? ev->why : vi_strerror(ev->err));
    if (d) {
        policy_number(d, "failures", g->failures);
        policy_number(d, "again_in_s", (double)(g->back_off_until - now) / 1e6);
        if (!ev->told)
            policy_say(p, d);
    }
}

int policy_operator_choice(struct policy *p, vi_time now, const struct vi_id *guest,
                           struct vi_id *peer, char *why, size_t cap)
{
    p->looked = 0;
    policy_look(p, now, POLICY_PEERS);
    return policy_operator_choice_of(p, guest, false, p->peers, p->n_peers, peer, why, cap);
}

int policy_operator_choice_of(struct policy *p, const struct vi_id *guest, bool movable_now,
                              const struct policy_peer *peers, unsigned n, struct vi_id *peer,
                              char *why, size_t cap)
{
    struct guest_state *g = policy_guest_find(p, guest);
    struct policy_needs needs;
    double least = INFINITY;
    char forbids[POLICY_REASON] = "";
    bool drained = false; /* there is room, but only on such hosts */
    bool heard = false;
    if (!g)
        return vi_fail(VI_ENOTFOUND, why, cap, "no such guest here");
    bool passes = g->in.frozen || g->in.movable_soon || !g->in.why_not[0];
    bool movable = g->in.movable || movable_now;
    if (g->in.frozen || !movable)
        return vi_fail(passes ? VI_EAGAIN : VI_EUNSUPPORTED, why, cap, "%s can't move: %s",
                       g->in.name[0] ? g->in.name : "the guest",
                       g->in.frozen       ? "it is being moved"
                       : g->in.why_not[0] ? g->in.why_not
                                          : "it has only just come; try again in some seconds");
    policy_needs_of(g, &needs);
    for (unsigned i = 0; i < n; i++) {
        const struct policy_peer *q = &peers[i];
        const char *against;
        heard |= q->age <= POLICY_FRESH;
        if (q->age > POLICY_FRESH || q->load.free_kb < needs.kb)
            continue;
        drained |= q->load.draining;
        if (q->load.draining)
            continue;
        against = policy_ruled_out(p, g, &q->id);
        if (against) {
            snprintf(forbids, sizeof forbids, "%s", against);
            continue;
        }
        if (policy_order_rank(g, q, &needs) < least) {
            least = policy_order_rank(g, q, &needs);
            *peer = q->id;
        }
    }
    if (isinf(least)) {
        if (forbids[0])
            snprintf(why, cap, "%s can't go to a host that has room: %s", g->in.name, forbids);
        else if (drained)
            snprintf(
                why, cap,
                "only hosts that are being drained have room for %s: `violin undrain HOST` lets "
                "one take guests again",
                g->in.name);
        else if (!heard)
            snprintf(why, cap,
                     "no other host may take it, because none has reported its load "
                     "lately: see `violin members`");
        else
            snprintf(why, cap, "no other host that takes guests has %.0f MiB free for %s",
                     MIB(needs.kb), g->in.name);
        return VI_EFULL;
    }
    return 0;
}
