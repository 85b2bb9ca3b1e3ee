/* See speed.h. A job only gains when all its ranks have left the slower hosts. So none leaves
 * unless the faster ones have room for all. */
#include "policy/host/job/speed.h"

#include <math.h>

#include "policy/host/job/capacity.h"
#include "policy/host/job/compare.h"
#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/payoff.h"

#define PATIENCE   12 /* evaluations in which a guest has used all its vCPUs */
#define LOOK_EVERY 6  /* evaluations */
#define LOOK_AT    64 /* hosts */

void speed_watch(struct policy *p)
{
    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        g->saturated_for = capacity_is_saturated(g) ? g->saturated_for + p->cfg.period : 0;
}

static bool is_faster(const struct policy *p, const struct policy_load *l)
{
    return served_speed(l->speed, p->load.speed) > 1;
}

/* In CPU seconds. A guest is expected to stay busy for as long as it has been. */
static double gain(const struct policy *p, const struct guest_state *g, const struct vi_id *host,
                   const struct policy_load *there)
{
    double seconds = (double)g->saturated_for / VI_SEC - payoff_seconds(p, g, host);

    if (!is_faster(p, there) ||
        !served_fits(served_cores_of(there).own_pct, there->demand_pct, g->demand_pct))
        return 0;
    return compare_gain(p, g, there) * seconds - payoff_parting_loss(p, g, host, seconds) -
           payoff_clock_loss(p, g, host);
}

const char *speed_unfit(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host, const struct policy_load *there)
{
    return gain(p, g, host, there) > payoff_cost(p, g) ? NULL
                                                       : "it isn't fast enough for this to pay";
}

/* Ranks in other domains, or on hosts that aren't known, may be slow, too. */
static unsigned slow_ranks(struct policy *p, vi_time now, const struct guest_state *g)
{
    unsigned n = 0;

    if (job_guests(g) == 1)
        return 1;
    for (const struct policy_place *at = p->places; at < p->places + p->n_places; at++) {
        if (!vi_id_equal(&at->env, &g->in.env))
            continue;
        const struct place_host *q = policy_look_at(p, now, &at->host);
        n += !q || !is_faster(p, &q->load);
    }
    return n;
}

static double best_gain(struct policy *p, vi_time now, const struct guest_state *g)
{
    unsigned needed = slow_ranks(p, now, g);
    struct policy_needs needs;
    double most = 0, places = 0;

    policy_needs_of(g, &needs);
    const struct place_guest asks = policy_describe(p, g, &needs);
    for (unsigned i = 0; i < p->n_peers; i++) {
        struct place_host q = p->peers[i];
        double with_it = gain(p, g, &q.id, &q.load);
        double idle_pct = served_limit_pct(served_cores_of(&q.load).own_pct) - q.load.demand_pct;

        q.age = 0; /* the choice asks for a new summary if it needs one */
        if (with_it <= 0 || (g->in.has_standby && !policy_swaps(g, &q.id)) ||
            policy_peer_unfit(p, now, g, &q, &asks))
            continue;
        places += fmax(1, floor(fmin(idle_pct / needs.pct,
                                     (double)q.load.free_kb / fmax(1, (double)needs.kb))));
        most = fmax(most, with_it);
    }
    return places >= needed ? most : 0;
}

void speed_consider(struct policy *p, vi_time now)
{
    struct guest_state *best = NULL;
    double most = 0;

    if (!p->load.speed || now < p->speed_again)
        return;
    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (g->saturated_for < PATIENCE * p->cfg.period || policy_rather_stays(p, now, g))
            continue;

        policy_look(p, now, LOOK_AT);
        double net = best_gain(p, now, g) - payoff_cost(p, g);
        if (net > most) {
            most = net;
            best = g;
        }
    }

    if (best) {
        policy_probe(p, now, best, NULL, policy_only_to(best), MOVE_FOR_SPEED, SPEED_REASON);
        p->choosing.gain = most + p->choosing.cost;
    }
    if (!p->seeking)
        p->speed_again = now + LOOK_EVERY * p->cfg.period;
}
