/* Spreads busy guests over idle cores. See cores.h. */
#include "policy/host/cores.h"

#include <math.h>

#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/payoff.h"

#define PATIENCE   12 /* evaluations with shared cores before a guest leaves */
#define LOOK_EVERY 6  /* evaluations */
#define LOOK_AT    64 /* hosts */
/* The part of a guest's demand that must get cores of its own. Less may be the noise of two hosts
 * that are equally full. */
#define LEAST_PART 0.25
#define HELD_BACK  0.8 /* of a core's work; with less, a job is worth a look at other domains */

/* The demand here that runs on further threads. */
static double sharing_pct(const struct policy *p)
{
    return fmax(0,
                fmin(p->load.demand_pct, p->load.capacity_pct) - served_cores_of(&p->load).own_pct);
}

void cores_watch(struct policy *p)
{
    if (sharing_pct(p) > 0 && p->cores_shared_for < p->cfg.horizon + PATIENCE * p->cfg.period)
        p->cores_shared_for += p->cfg.period;
    else if (sharing_pct(p) <= 0)
        p->cores_shared_for /= 2;
}

/* An ordinary server's load comes and goes, so it only leaves for what lasts on both hosts. */
static bool is_steady(const struct policy *p, const struct guest_state *g)
{
    return g->saturated_for >= PATIENCE * p->cfg.period || job_guests(g) > 1;
}

/* In percent of a core here: how much more both hosts do together if the guest goes there. */
static double more_work_pct(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there)
{
    double here_pct = p->load.demand_pct, own_pct = g->demand_pct;
    double there_pct = fmax(there->demand_pct, there->lasting_known ? there->lasting_pct : 0);

    if (!is_steady(p, g)) {
        here_pct = fmin(here_pct, p->load.lasting_pct);
        own_pct = fmin(own_pct, g->lasting_pct);
        there_pct += there->spread_pct;
    }

    double lost =
        served_work_pct(&p->load, here_pct) - served_work_pct(&p->load, here_pct - own_pct);
    double won = served_work_pct(there, there_pct + own_pct) - served_work_pct(there, there_pct);
    return won * served_speed(there->speed, p->load.speed) - lost;
}

/* In CPU seconds. Sharing is expected to go on for as long as it has lasted. */
static double gain(const struct policy *p, const struct guest_state *g, const struct vi_id *host,
                   const struct policy_load *there)
{
    double more_pct = more_work_pct(p, g, there), loss = 1 - p->cfg.smt_yield;

    if (loss <= 0 || more_pct <= LEAST_PART * loss * g->demand_pct)
        return 0;

    double seconds = (double)p->cores_shared_for / VI_SEC - payoff_seconds(p, g, host);
    return more_pct / 100 * seconds - payoff_clock_loss(p, g, host) -
           payoff_parting_loss(p, g, host, fmax(0, seconds));
}

const char *cores_unfit(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host, const struct policy_load *there)
{
    return gain(p, g, host, there) > payoff_precaution_cost(p, g) ? NULL
                                                                  : "it has too few idle cores";
}

bool cores_hold_back(const struct policy *p, const struct guest_state *g)
{
    const struct served_cores cores = served_cores_of(&p->load);

    return p->cfg.automatic && !p->cfg.pack && !g->in.has_turn &&
           p->cores_shared_for >= p->cfg.horizon && g->saturated_for >= p->cfg.horizon &&
           served_sharing(&cores, p->load.demand_pct) < HELD_BACK;
}

static double best_gain(struct policy *p, vi_time now, const struct guest_state *g)
{
    struct policy_needs needs;
    double most = 0;

    policy_needs_of(g, &needs);
    const struct place_guest asks = policy_describe(p, g, &needs);
    for (unsigned i = 0; i < p->n_peers; i++) {
        struct place_host q = p->peers[i];
        if (g->in.has_standby && !policy_swaps(g, &q.id))
            continue;

        double with_it = gain(p, g, &q.id, &q.load);
        q.age = 0; /* the choice asks for a new summary if it needs one */
        if (with_it > most && !policy_peer_unfit(p, now, g, &q, &asks) &&
            !policy_io_unfit(p, g, &q.load, false))
            most = with_it;
    }
    return most;
}

void cores_consider(struct policy *p, vi_time now)
{
    struct guest_state *best = NULL;
    double most = 0;

    if (p->cores_shared_for < PATIENCE * p->cfg.period || now < p->cores_again)
        return;

    policy_look(p, now, LOOK_AT);
    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (!g->used || !g->in.running || policy_rather_stays(p, now, g))
            continue;

        double net = best_gain(p, now, g) - payoff_precaution_cost(p, g);
        bool is_same_kind = !best || g->is_visitor == best->is_visitor;
        if (is_same_kind ? net > most : g->is_visitor && net > 0) {
            most = net;
            best = g;
        }
    }

    if (best) {
        policy_probe(p, now, best, NULL, policy_only_to(best), MOVE_FOR_CORES, CORES_REASON);
        p->choosing.cost = payoff_precaution_cost(p, best);
        p->choosing.gain = most + p->choosing.cost;
    }
    if (!p->seeking)
        p->cores_again = now + LOOK_EVERY * p->cfg.period;
}
