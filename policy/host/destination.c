/* Finds the host for a guest that should leave: those where its migration pays are asked for room,
 * and the best of those that say yes gets it. */
#include <math.h>
#include <stdio.h>

#include "policy/host/cores.h"
#include "policy/host/job/capacity.h"
#include "policy/host/job/compare.h"
#include "policy/host/job/gather.h"
#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/job/speed.h"
#include "policy/host/payoff.h"
#include "policy/host/stranded.h"

#define PROBE_TIME (5 * VI_SEC)
/* a guest for which no host has room is left out for this long, so that others are tried */
#define NO_PLACE         (20 * VI_SEC)
#define NO_PLACE_LASTING (2 * VI_MIN) /* in a shortage that lasts, more guests get their turn */
#define LOOK_AT          64           /* random hosts that are considered first */
/* What a destination will leave unserved counts for this long, in seconds. A host that is made too
 * full stays so, or needs another migration. A precaution can wait for a better host. */
#define LOSS_S            3600.0
#define PRECAUTION_LOSS_S (3 * LOSS_S)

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

const char *policy_peer_unfit(struct policy *p, vi_time now, const struct guest_state *g,
                              const struct place_host *peer, const struct place_guest *asks)
{
    struct place_verdict v = place_filter(asks, peer);
    if (v.reason)
        return place_text(v, p->rule_text);
    if (policy_would_return(p, now, g, &peer->id))
        return "it came from there a while ago";
    for (unsigned i = 0; i < p->top; i++)
        /* the host's recent answers don't include that guest yet */
        if (p->guests[i].used && p->guests[i].in.frozen &&
            vi_id_equal(&p->guests[i].going_to, &peer->id))
            return "another guest is on its way there";
    return NULL;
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

/* A host that has just failed to create a guest is only asked if no other takes this one. */
static unsigned failed_last(const struct policy *p, struct guest_state *g, unsigned *fit,
                            unsigned n)
{
    unsigned kept = 0, failed = 0;

    for (unsigned i = 0; i < n; i++)
        failed += p->peers[fit[i]].load.has_failed;
    if (failed == n || g->asked_in_vain)
        return n;
    for (unsigned i = 0; i < n; i++) {
        if (p->peers[fit[i]].load.has_failed)
            policy_note(g, &p->peers[fit[i]].id, place_reason_text(PLACE_FAILED));
        else
            fit[kept++] = fit[i];
    }
    return kept;
}

/* Only a shortage or a rule sends a guest to its only replica, and only if no other host takes it.
 */
static unsigned receiver_last(const struct policy *p, struct guest_state *g, unsigned *fit,
                              unsigned n)
{
    const struct choosing *c = &p->choosing;
    bool must_leave =
        c->for_cpu || c->for_memory || c->motive == MOVE_FOR_RULE || c->motive == MOVE_FOR_TOGETHER;
    unsigned kept = 0;

    if (must_leave && (n == 1 || g->asked_in_vain))
        return n;
    for (unsigned i = 0; i < n; i++) {
        if (policy_receives(g, &p->peers[fit[i]].id))
            policy_note(g, &p->peers[fit[i]].id, "it has the guest's only replica");
        else
            fit[kept++] = fit[i];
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

/* The gain with that host. One where the guest should fit mustn't be too full before long. */
static double gain_there(const struct policy *p, const struct guest_state *g,
                         const struct policy_load *there)
{
    const struct choosing *c = &p->choosing;
    double loss_s = c->precaution ? PRECAUTION_LOSS_S : fmax(LOSS_S, policy_horizon_s(p));

    return c->needs.crowds ? payoff_crowding_gain(p, g, there)
                           : c->gain - payoff_lasting_loss(there, g) * loss_s;
}

/* What a busy guest loses on a slower host, with the rest of its job. */
static double speed_loss(const struct policy *p, const struct guest_state *g,
                         const struct policy_load *there)
{
    double slower = fmax(0, 1 - compare_pace(p, g, there));

    if (!job_is_busy(g))
        return 0;
    if (p->choosing.needs.crowds)
        return 0; /* its gain was counted at that speed */
    return slower * g->demand_pct * job_guests(g) / 100 * policy_horizon_s(p);
}

/* A host that sends at full speed still receives a migration, and serves a guest that is silent. */
static const char *io_unfit(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there)
{
    const struct choosing *c = &p->choosing;
    bool is_silent = g->io.rate[IO_SENT] + g->io.rate[IO_RECEIVED] < JOB_TALKS;
    struct policy_load l = *there;

    if (c->for_cpu && c->needs.crowds && is_silent && policy_only_sends_much(there))
        l.io.saturated[IO_SENT] = false;
    return policy_io_unfit(p, g, &l, c->motive == MOVE_FOR_IO);
}

/* Returns NULL if the migration that is being decided pays with that host, or why it doesn't. */
static const char *pays_not(const struct policy *p, const struct guest_state *g,
                            const struct vi_id *host, const struct policy_load *there)
{
    const struct choosing *c = &p->choosing;
    bool is_narrow =
        served_limit_pct(place_capacity_pct(there)) < compare_least_host_pct(p, &g->in.uuid);
    if (is_narrow && c->motive != MOVE_FOR_RULE)
        return "it has fewer CPUs than the guest has vCPUs";

    const char *busy = io_unfit(p, g, there);
    if (busy)
        return busy;

    switch (c->motive) {
    case MOVE_FOR_CORES: return cores_unfit(p, g, host, there);
    case MOVE_FOR_SPEED: return speed_unfit(p, g, host, there);
    case MOVE_FOR_JOB: return gather_unfit(p, g, host, there);
    case MOVE_FOR_SHORTAGE: break;
    default: return NULL;
    }

    double net = gain_there(p, g, there) - c->cost;
    if (net <= 0)
        return c->needs.crowds ? "it would gain too little there, or the others would lose as much"
                               : "it would be too full with it before long";
    if (net <= payoff_line_loss(p, g, host, c->cost) || payoff_disks_too_slow(p, g, host))
        return "the link to it is too slow for this migration to pay";
    if (!c->for_memory && net <= speed_loss(p, g, there))
        return "its CPUs are too slow for this migration to pay";
    if (!c->for_memory && net <= payoff_parting_loss(p, g, host, policy_horizon_s(p)))
        return "its job would lose more there, because it talks with guests here";
    return net <= payoff_clock_loss(p, g, host) ? "reading the time would be too slow there" : NULL;
}

static unsigned fitting(struct policy *p, vi_time now, struct guest_state *g,
                        const struct vi_id *only, unsigned *fit)
{
    const struct choosing *c = &p->choosing;
    const struct place_guest asks = policy_describe(p, g, &c->needs);
    unsigned n = 0;
    g->n_choices = 0;
    for (unsigned i = 0; i < p->n_peers; i++) {
        const char *why =
            only == policy_only_to(g) ? POLICY_NOT_STANDBY : "the rule wants it elsewhere";
        if (!only || vi_id_equal(only, &p->peers[i].id))
            why = policy_peer_unfit(p, now, g, &p->peers[i], &asks);
        if (!why)
            why = pays_not(p, g, &p->peers[i].id, &p->peers[i].load);
        if (why)
            policy_note(g, &p->peers[i].id, why);
        else
            fit[n++] = i;
    }
    return empty_last(p, g, fit, receiver_last(p, g, fit, failed_last(p, g, fit, n)));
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

/* If no host keeps the guest in its range, one will do that mends its rule, or where it gets more
 * than here. */
static bool may_crowd(const struct policy *p, const struct guest_state *g)
{
    const struct choosing *c = &p->choosing;

    return !c->needs.crowds &&
           (c->motive == MOVE_FOR_RULE || (c->for_cpu && compare_may_crowd(p, g)));
}

static unsigned find_hosts(struct policy *p, vi_time now, struct guest_state *g,
                           const struct vi_id *only, unsigned *fit)
{
    unsigned n;
    look_for(p, now, g, only, LOOK_AT);
    n = fitting(p, now, g, only, fit);
    if (n < PROBES && p->n_peers >= LOOK_AT) { /* few of these have room, so look at all hosts */
        look_for(p, now, g, only, POLICY_PEERS);
        n = fitting(p, now, g, only, fit);
    }

    const struct place_guest asks = policy_describe(p, g, &p->choosing.needs);
    if (n < PROBES && policy_seek(p, now, g, &asks, only))
        n = fitting(p, now, g, only, fit);
    return n;
}

/* Asks up to three of the hosts that fit. Most are drawn at random, so that not every host chooses
 * the same one. */
static void ask_some(struct policy *p, vi_time now, const struct guest_state *g, unsigned *fit,
                     unsigned n)
{
    struct choosing *c = &p->choosing;
    c->active = true;
    c->asks_all = n <= PROBES;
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
        c->offer[c->n] = (struct place_offer){.companions = policy_companions(p, g, &fx->peer),
                                              .talk = policy_talk_with(p, g, &fx->peer)};
        c->has_answered[c->n++] = false;
        fit[k] = fit[--n];
    }
}

/* Looks for a host, for the gain and the cost in p->choosing. */
static void ask_hosts(struct policy *p, vi_time now, struct guest_state *g,
                      const struct vi_id *only, enum move_motive motive, const char *text)
{
    struct choosing *c = &p->choosing;
    unsigned fit[POLICY_PEERS], n;
    policy_needs_of(g, &c->needs);
    c->motive = motive;
    snprintf(c->motive_text, sizeof c->motive_text, "%s", text);
    /* A job may fill a host beyond its range. pays_not() sees to it that the guest fits. */
    c->needs.crowds = motive == MOVE_FOR_SPEED || motive == MOVE_FOR_JOB;
    n = find_hosts(p, now, g, only, fit);
    if (n == 0 && policy_seek_waits(p, now))
        return;
    if (n == 0 && may_crowd(p, g)) {
        c->needs.crowds = true;
        n = fitting(p, now, g, only, fit);
    }
    if (n == 0) {
        if (motive == MOVE_FOR_SHORTAGE)
            g->no_place_until = now + (policy_shortage_lasts(p) ? NO_PLACE_LASTING : NO_PLACE);
        policy_refuse(p, now, g, POLICY_NO_ROOM);
        return;
    }
    ask_some(p, now, g, fit, n);
}

void policy_probe(struct policy *p, vi_time now, struct guest_state *g,
                  const struct guest_state *hungry, const struct vi_id *only,
                  enum move_motive motive, const char *text)
{
    p->choosing.precaution = false;
    p->choosing.for_cpu = !hungry && motive == MOVE_FOR_SHORTAGE;
    p->choosing.for_memory = hungry != NULL;
    p->choosing.gain = payoff_gain(p, g, hungry);
    p->choosing.cost = payoff_cost(p, g);
    ask_hosts(p, now, g, only, motive, text);
}

void policy_probe_ahead(struct policy *p, vi_time now, struct guest_state *g)
{
    p->choosing.precaution = true;
    p->choosing.for_cpu = p->choosing.for_memory = false;
    p->choosing.gain = payoff_precaution_gain(p, g);
    p->choosing.cost = payoff_precaution_cost(p, g);
    ask_hosts(p, now, g, policy_only_to(g), MOVE_FOR_SHORTAGE, "");
}

static const char *reason(struct policy *p, const struct guest_state *g)
{
    const struct guest_state *hungry = policy_hungriest(p);

    if (g->short_kb && !g->short_ahead)
        return "this host can't give it the memory that it needs";
    if (p->load.demand_pct > capacity_obtainable(p))
        return "this host can't give its guests the CPU that they want";
    if (stranded_is(g))
        return "it waits for a CPU here, although some are idle";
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
        policy_number(d, "disk_mib", (double)g->in.disk_kb / 1024);
    if (g->in.disk_kb || pace.speed_measured)
        policy_number(d, "takes_s", payoff_seconds(p, g, &d->peer));
}

/* Hosts whose summaries had room have refused, since their guests would be out of their range. If
 * others weren't asked yet, they get their turn first. */
static bool ask_again_to_crowd(struct policy *p, vi_time now, struct guest_state *g)
{
    unsigned fit[POLICY_PEERS], n;

    bool was_refused_before = g->asked_in_vain && now < g->back_off_until + POLICY_BACK_OFF;
    if (!may_crowd(p, g) || !(p->choosing.asks_all || was_refused_before))
        return false;
    p->choosing.needs.crowds = true;
    n = find_hosts(p, now, g, policy_only_to(g), fit);
    if (n > 0)
        ask_some(p, now, g, fit, n);
    return n > 0;
}

void policy_decide_move(struct policy *p, vi_time now)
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
    if (best < 0 && ask_again_to_crowd(p, now, g))
        return;
    if (best < 0) {
        g->back_off_until = now + POLICY_BACK_OFF;
        g->asked_in_vain = true;
        if (policy_shortage_lasts(p))
            g->no_place_until = now + NO_PLACE_LASTING;
        policy_refuse(p, now, g, "the hosts that were asked have no room for it");
        if (policy_presses(p))
            policy_consider_move(p, now); /* try another guest */
        return;
    }
    policy_note(g, &c->peer[best], why);
    d = c->motive != MOVE_FOR_SHORTAGE
            ? policy_decide(p, now, g, POLICY_MOVE, "%s should migrate for %s", g->in.name,
                            c->motive_text)
            : policy_decide(p, now, g, POLICY_MOVE, "%s should migrate: %s", g->in.name,
                            reason(p, g));
    if (d) {
        policy_number(d, "needs_mib", (double)c->needs.kb / 1024);
        policy_number(d, "needs_pct", c->needs.pct);
        policy_number(d, "short_mib", (double)g->short_kb / 1024);
        policy_number(d, "gain_cpu_s", c->gain);
        policy_number(d, "cost_cpu_s", c->cost);
        policy_number(d, "asked", c->n);
        policy_number(d, "utilisation_there", c->offer[best].utilisation);
        d->peer = c->peer[best];
        d->outlook = c->outlook[best];
        policy_number(d, "talks_kb_s", c->offer[best].talk / 1e3);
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

/* Notes what the guest would find on the i-th host that was asked, which has room for it. */
static void take_offer(struct policy *p, struct guest_state *g, unsigned i,
                       const struct policy_event *ev, const struct policy_load *l)
{
    struct choosing *c = &p->choosing;
    struct place_offer *o = &c->offer[i];
    bool is_slow = payoff_clock_loss(p, g, &ev->peer) > 0;

    o->has_room = true;
    o->utilisation = place_utilisation(l, c->needs.kb, c->needs.pct);
    o->pace = job_is_busy(g) ? compare_there(p, g, l) : 1;
    o->has_drawback = ev->lacks > 0 || ev->lacks_kb > 0 || is_slow || l->has_failed ||
                      policy_receives(g, &ev->peer);
    c->outlook[i] = compare_outlook(p, g, l);
    policy_note(g, &ev->peer,
                ev->lacks      ? "it would fit, but would have to fetch images first"
                : ev->lacks_kb ? "it would fit, but has nothing of its disks from before"
                : is_slow      ? "it would fit, but reading the time would be slower there"
                               : "it would fit, another is less utilised");
}

static void take_answer(struct policy *p, struct guest_state *g, unsigned i,
                        const struct policy_event *ev)
{
    struct policy_load l;
    struct policy_room room;
    char text[POLICY_WHY + 8];
    const char *loses;
    int err = decode_as(policy_room, &room, ev->data, ev->err ? 0 : ev->len);

    snprintf(text, sizeof text, "no: %s", room.why);
    p->choosing.has_answered[i] = true;
    if (err || policy_summary_decode(&l, room.summary, room.len))
        policy_note(g, &ev->peer, "it did not answer");
    else if (!room.fits)
        policy_note(g, &ev->peer, room.why[0] ? text : "it has no room now");
    else if ((loses = pays_not(p, g, &ev->peer, &l)))
        policy_note(g, &ev->peer, loses);
    else
        take_offer(p, g, i, ev, &l);
}

void policy_probed(struct policy *p, vi_time now, const struct policy_event *ev)
{
    struct choosing *c = &p->choosing;
    struct guest_state *g = policy_guest_find(p, &c->guest);
    bool waiting = false;
    if (!c->active || !g || !vi_id_equal(&ev->guest, &c->guest))
        return; /* this may be a late answer to an earlier question */
    for (unsigned i = 0; i < c->n; i++) {
        if (!c->has_answered[i] && vi_id_equal(&c->peer[i], &ev->peer))
            take_answer(p, g, i, ev);
        waiting |= !c->has_answered[i];
    }
    if (!waiting)
        policy_decide_move(p, now);
}
