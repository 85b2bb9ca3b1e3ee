/* Draining: an operator wants the host empty, before maintenance. Every guest that can migrate
 * leaves, a few at a time. The largest goes first, because it is the hardest to place. No guest is
 * accepted. This is an order, so it is carried out in observe mode, too, and neither cool-down nor
 * the hourly budget keeps a guest here. Nor do busy CPUs: if no host has free ones, and none can be
 * woken, the guest crowds a host. A host that shuts down has another order: see rush.h. */
#include <math.h>
#include <stdio.h>

#include "peer/base/assert.h"
#include "policy/host/payoff.h"
#include "policy/host/rush.h"

#define LANES_LEAST    2 /* one copies while the other is set up */
#define LANES_CHOSEN   8 /* at most, without a setting */
#define VCPUS_FOR_LANE 2 /* of dom0: one reads the guest's memory, and one encrypts it */
/* A drain waits this long for sleeping hosts, and a rush for this part of its time. */
#define WAKING_MOST  (5 * VI_MIN)
#define WAKING_PARTS 10

/* Summaries don't tell `arrivals-max`, so this host's own stands in. */
static unsigned others_take(struct policy *p, vi_time now)
{
    unsigned guests = 0;

    policy_look(p, now, POLICY_PEERS);
    for (unsigned i = 0; i < p->n_peers; i++)
        if (!p->peers[i].load.draining && p->peers[i].load.free_kb)
            guests += p->cfg.arrivals_max;
    return guests;
}

unsigned policy_departures_most(const struct policy *p)
{
    unsigned by_dom0 = p->dom0_vcpus / VCPUS_FOR_LANE;

    if (p->cfg.departures_max)
        return p->cfg.departures_max;
    /* Whoever limits each migration doesn't want the link filled. */
    if (p->cfg.bandwidth_limit_kbps > 0 || by_dom0 <= LANES_LEAST)
        return LANES_LEAST;

    double lanes = fmin(ceil(payoff_streams_in_uplink(p)), by_dom0);
    return (unsigned)fmax(LANES_LEAST, fmin(lanes, LANES_CHOSEN));
}

static unsigned drain_lanes(struct policy *p, vi_time now)
{
    unsigned most = policy_departures_most(p);

    return most <= LANES_LEAST ? most
                               : (unsigned)fmin(most, fmax(LANES_LEAST, others_take(p, now)));
}

/* Other hosts are told soon. */
static void change(struct policy *p, vi_time now, bool *what, bool to)
{
    if (*what != to)
        policy_hurry(p, now);
    *what = to;
}

/* Guests rest after migrations that failed, the longer the more often. What failed before the order
 * is tried once more, since whoever waits for an empty host gives up earlier. */
static void end_rests(struct policy *p)
{
    for (unsigned i = 0; i < p->top; i++) {
        p->guests[i].back_off_until = 0;
        p->guests[i].failures = 0;
    }
}

void policy_set_draining(struct policy *p, vi_time now, bool draining)
{
    if (draining && !p->load.draining)
        end_rests(p);
    if (!draining)
        p->wakes_until = 0;
    p->load.draining = draining;
    p->load.drained = false;
    p->next = vi_earlier(p->next, now);
}

void policy_rush(struct policy *p, vi_time now, vi_time until)
{
    VI_ASSERT(p->cfg.unsent && !p->rush.until);
    p->rush.until = until;
    p->wakes_until = now + vi_earlier((until - now) / WAKING_PARTS, WAKING_MOST);
    end_rests(p);
    policy_set_draining(p, now, true);
}

struct policy_rush_times policy_rush_times(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = p->rush.until ? policy_guest_find(p, guest) : NULL;

    return (struct policy_rush_times){g ? g->rush.slows_until : 0, p->rush.until};
}

bool policy_rush_needs_link(const struct policy *p, vi_time now)
{
    return now < p->rush.until && p->rush.needs_link;
}

void policy_set_drained(struct policy *p, vi_time now, bool drained)
{
    change(p, now, &p->load.drained, drained);
}

void policy_set_paused(struct policy *p, vi_time now, bool paused)
{
    change(p, now, &p->load.paused, paused);
}

/* A guest whose migration failed gets some time. One that only found no room for another purpose
 * doesn't need it, nor does one that was too busy for a limit which has been raised since. */
static bool backs_off(const struct guest_state *g, vi_time now)
{
    bool has_higher_limit = g->too_busy && g->in.max_pause > g->failed_limit;

    return now < g->back_off_until && !g->asked_in_vain && !has_higher_limit;
}

bool policy_drain_spares(const struct policy *p, vi_time now, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);

    return g && !p->rush.until && (g->in.exceeds_limit || (g->too_busy && backs_off(g, now)));
}

const char *policy_drain_why(const struct policy *p, vi_time now, const struct vi_id *guest,
                             bool *stuck)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    const struct policy_decision *dec;
    unsigned pos = 0;
    *stuck = g && g->stays[0];
    if (*stuck)
        return g->stays;
    while (g && backs_off(g, now) && policy_decision_next(p, guest, &pos, &dec))
        if (dec->kind == POLICY_FAILED)
            return dec->text; /* "web did not migrate: why" */
    return NULL;
}

bool policy_drain_awaits_host(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);

    return g && g->stays[0] && g->awaits_host;
}

const char *policy_rush_why(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    const struct policy_decision *dec;
    if (g && g->stays[0])
        return g->stays;
    if (g && g->rush.chance == RUSH_LAST)
        return "it is too large for the time that was left, at the measured speed";
    for (unsigned pos = 0; g && g->failures && policy_decision_next(p, guest, &pos, &dec);)
        if (dec->kind == POLICY_FAILED && dec->at < p->rush.until)
            return dec->text;
    return NULL;
}

static void keep(struct policy *p, vi_time now, struct guest_state *g, const char *why)
{
    snprintf(g->stays, sizeof g->stays, "%s", why);
    g->awaits_host = false;
    policy_refuse(p, now, g, why);
}

/* Keeps the guest here if a sleeping host is woken for it, and returns whether one is. This is no
 * refusal, after which a host that shuts down would power the guest off. */
static bool await_host(struct policy *p, struct guest_state *g, const struct policy_needs *needs)
{
    if (!p->cfg.wakes_host || !p->cfg.wakes_host(p->cfg.peers_arg, needs))
        return false;

    snprintf(g->stays, sizeof g->stays, "it waits for a sleeping host, which is being woken");
    g->awaits_host = true;
    return true;
}

/* Returns whether the guest waits for a sleeping host although it could crowd another. */
static bool prefers_sleeping_host(struct policy *p, vi_time now, const struct rush *r,
                                  struct guest_state *g, const struct policy_needs *needs)
{
    bool has_time = !(r && r->is_short_of_time) && (!p->wakes_until || now < p->wakes_until);
    if (!has_time || !await_host(p, g, needs))
        return false;

    if (!p->wakes_until)
        p->wakes_until = now + WAKING_MOST;
    return true;
}

static struct guest_state *next_guest(struct policy *p, vi_time now, const struct rush *r,
                                      const bool *seen)
{
    struct guest_state *best = NULL;
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        if (g->used && !seen[i] && g->in.running && !g->in.frozen && !backs_off(g, now) &&
            (!best || (r ? rush_before(r, g, best) : g->in.current_kb > best->in.current_kb)))
            best = g;
    }
    return best;
}

/* Returns a host as it will be once the guests that this drain has sent there have arrived. */
static struct place_host foresee(const struct policy *p, unsigned host)
{
    struct place_host q = p->peers[host];

    for (const struct guest_state *o = p->guests; o < p->guests + p->top; o++)
        if (o->used && o->in.frozen && vi_id_equal(&o->drained_to, &q.id))
            q.load.demand_pct += o->demand_pct;
    return q;
}

static const char *why_chosen(const struct guest_state *g, const struct policy_needs *needs,
                              const struct vi_id *host)
{
    if (policy_swaps(g, host))
        return "chosen: it has the standby copy";
    return needs->crowds ? "chosen: no host has free CPUs, and this one is crowded least"
                         : "chosen: the least utilised";
}

/* Returns the index of the guest's destination, or -1 with the reason in `none`, which is empty if
 * the guest only has to wait for a host. Hosts chosen in this evaluation count as busy, because
 * summaries are seconds old. */
static int destination(struct policy *p, vi_time now, const struct rush *r, struct guest_state *g,
                       const struct policy_needs *needs, const bool *chosen,
                       char none[POLICY_REASON])
{
    const struct place_guest asks = policy_describe(p, g, needs);

    g->n_choices = 0;
    policy_look(p, now, POLICY_PEERS);
    for (unsigned i = 0; i < p->n_peers; i++) {
        struct place_host *q = &p->foreseen[i];

        *q = foresee(p, i);
        q->load.arrivals = chosen[i] ? asks.arrivals_max : q->load.arrivals;

        struct place_verdict v = place_filter(&asks, q);
        const char *why =
            v.reason ? place_text(v, p->rule_text) : "it would fit, another is less utilised";
        bool would_do = !v.reason || v.reason == PLACE_ARRIVALS;
        if (would_do && r && rush_displaces(p, r, g, i)) {
            why = "another guest needs the memory there";
            q->load.free_kb = 0;
        } else if (would_do && chosen[i]) {
            why = "another guest goes there just now";
        }
        policy_note(g, &q->id, why);
    }

    struct place_choice c = place_for_drain(&asks, p->foreseen, p->n_peers, !r);
    snprintf(none, POLICY_REASON, "%s",
             c.busy              ? ""
             : c.obstacle.reason ? place_text(c.obstacle, p->rule_text)
                                 : POLICY_NO_ROOM);
    if (!c.host)
        return -1;

    policy_note(g, &c.host->id, why_chosen(g, needs, &c.host->id));
    return (int)(c.host - p->foreseen);
}

/* The same, but of all hosts of a large domain. */
static int seek_destination(struct policy *p, vi_time now, const struct rush *r,
                            struct guest_state *g, const struct policy_needs *needs,
                            const bool *chosen, char none[POLICY_REASON])
{
    int to = destination(p, now, r, g, needs, chosen, none);
    const struct place_guest asks = policy_describe(p, g, needs);

    if (to < 0 && none[0] && policy_seek(p, now, g, &asks, NULL))
        to = destination(p, now, r, g, needs, chosen, none);
    if (to < 0 && none[0] && policy_seek_waits(p, now))
        none[0] = 0;
    return to;
}

/* Returns the host to which the guest goes now, or -1 if it waits or stays. A host with free CPUs
 * comes first, then one that can be woken, and then the one that the guest crowds least. */
static int choose_host(struct policy *p, vi_time now, const struct rush *r, struct guest_state *g,
                       struct policy_needs *needs, const bool *chosen)
{
    char none[POLICY_REASON];
    int to = seek_destination(p, now, r, g, needs, chosen, none);
    bool waits_for_free_cpus = !none[0] && !(r && r->is_short_of_time);

    if (to >= 0 || waits_for_free_cpus || prefers_sleeping_host(p, now, r, g, needs))
        return to;

    needs->crowds = true;
    to = seek_destination(p, now, r, g, needs, chosen, none);
    if (to < 0 && none[0] && !(r && await_host(p, g, needs)))
        keep(p, now, g, none);
    return to;
}

static void leave(struct policy *p, vi_time now, struct guest_state *g, const struct place_host *to,
                  const struct policy_needs *needs)
{
    struct policy_effect *fx = policy_push(p, POLICY_FX_MOVE);
    struct policy_decision *d;
    if (!fx)
        return;
    fx->guest = g->in.uuid;
    fx->domid = g->in.domid;
    fx->peer = to->id;
    fx->needs = *needs;
    /* A host may have promised the CPUs that its summary shows as free. It can refuse the guest for
     * that once, unless there is no time to lose. */
    fx->needs.crowds |= g->failures || p->rush.until;
    g->in.frozen = true;
    g->drained_to = to->id;
    g->awaits_host = false;
    d = policy_decide(p, now, g, POLICY_MOVE, "%s leaves: this host is being drained%s", g->in.name,
                      needs->crowds ? ", and no host has free CPUs for it" : "");
    if (!d)
        return;
    d->done = true;
    d->peer = to->id;
    policy_number(d, "needs_mib", (double)needs->kb / 1024);
    policy_number(d, "needs_pct", needs->pct);
    if (g->in.pause_s > 0)
        policy_number(d, "pause_s", g->in.pause_s);
    policy_number(d, "utilisation_there", place_utilisation(&to->load, needs->kb, needs->pct));
    policy_say(p, d);
}

/* Fills the free lanes. `r` is NULL unless this is a rush. */
static void send_guests(struct policy *p, vi_time now, struct rush *r, unsigned leaving,
                        unsigned lanes)
{
    bool seen[POLICY_GUESTS] = {false}, chosen[POLICY_PEERS] = {false};
    struct guest_state *g;
    while (leaving < lanes && (g = next_guest(p, now, r, seen))) {
        const char *ruled = policy_ruled_here(p, g);
        struct policy_needs needs;
        int to;
        seen[g - p->guests] = true;
        if (g->in.movable_soon && !ruled)
            continue; /* after a refusal, a host that shuts down stops waiting for it */
        if (!g->in.movable || ruled) {
            keep(p, now, g, ruled ? ruled : g->in.why_not);
            continue;
        }
        if (!r && g->in.exceeds_limit)
            continue;
        if (r && g->rush.chance == RUSH_LAST && (leaving || p->rush.needs_link))
            continue;
        policy_needs_of(g, &needs);
        to = choose_host(p, now, r, g, &needs, chosen);
        if (to < 0)
            continue;
        chosen[to] = true;
        leave(p, now, g, &p->peers[to], &needs);
        if (r)
            rush_sent(r, now, g);
        leaving++;
    }
}

static void drain_in_rush(struct policy *p, vi_time now)
{
    struct rush r;
    if (!p->rush.lanes) /* guests keep their lanes, so the number stays */
        p->rush.lanes = drain_lanes(p, now);
    rush_plan(p, now, &r);
    for (unsigned i = 0; i < r.n_waiting; i++)
        if (r.waiting[i]->rush.booked)
            r.waiting[i]->stays[0] = 0;
    rush_make_way(p, &r);
    send_guests(p, now, &r, r.n_sending, r.lanes);
}

/* Notes for each spared guest whether a host of the domain would take it with a higher limit. */
static void seek_for_spared(struct policy *p, vi_time now)
{
    const bool chosen[POLICY_PEERS] = {false};

    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        struct policy_needs needs;
        if (!g->used || g->in.frozen || !g->in.movable || policy_ruled_here(p, g) ||
            !policy_drain_spares(p, now, &g->in.uuid))
            continue;

        policy_needs_of(g, &needs);
        needs.crowds = true;
        g->awaits_host = false;
        if (seek_destination(p, now, NULL, g, &needs, chosen, g->stays) >= 0)
            g->stays[0] = 0;
    }
}

static void drain_at_leisure(struct policy *p, vi_time now)
{
    unsigned leaving = 0, lanes = drain_lanes(p, now);
    for (unsigned i = 0; i < p->top; i++)
        leaving += p->guests[i].used && p->guests[i].in.frozen;
    for (unsigned i = 0; i < p->top && leaving < lanes; i++)
        p->guests[i].stays[0] = 0;
    send_guests(p, now, NULL, leaving, lanes);
    seek_for_spared(p, now);
}

void policy_consider_drain(struct policy *p, vi_time now)
{
    p->choosing.active = false; /* ends a choice that was being made for another reason */
    if (!p->rush.until)
        drain_at_leisure(p, now);
    else if (now < p->rush.until)
        drain_in_rush(p, now);
}
