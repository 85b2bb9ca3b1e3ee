/* See gather.h. The job gains only when its last rank has come, and no single rank saves traffic by
 * leaving its neighbours. So all hosts work out the same meeting place, and price the whole way. */
#include "policy/host/job/gather.h"

#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/payoff.h"

#define LOOK_EVERY 2    /* evaluations */
#define LEAST_LOSS 0.03 /* of its work; for less, a job is better spread */

static unsigned ranks_on(const struct policy *p, const struct guest_state *g,
                         const struct vi_id *host)
{
    unsigned n = 0;

    for (const struct policy_place *at = p->places; at < p->places + p->n_places; at++)
        n += vi_id_equal(&at->env, &g->in.env) && vi_id_equal(&at->host, host);
    return n;
}

/* The other ranks are taken to be like this one. */
static bool has_room_for_all(const struct policy *p, const struct guest_state *g,
                             const struct vi_id *host, const struct policy_load *l)
{
    unsigned coming = job_guests(g) - ranks_on(p, g, host);

    return !l->draining && l->free_kb >= coming * g->in.current_kb &&
           l->demand_pct + coming * g->demand_pct <= served_limit_pct(served_cores_of(l).own_pct) &&
           served_speed(l->speed, p->load.speed) >= 1;
}

const char *gather_unfit(const struct policy *p, const struct guest_state *g,
                         const struct vi_id *host, const struct policy_load *there)
{
    unsigned guests = job_guests(g), coming = guests - ranks_on(p, g, host);
    double gain = job_network_loss(p, g) * guests * g->demand_pct / 100 * policy_horizon_s(p);

    if (!served_fits(there->capacity_pct, there->demand_pct, g->demand_pct))
        return "not enough CPU there";
    return gain > coming * payoff_cost(p, g) ? NULL : POLICY_TOO_DEAR;
}

/* Of its hosts that have room for all, the one with most ranks, and then with the lowest id. NULL:
 * there is none, or it is this one. */
static const struct place_host *meeting_place(struct policy *p, vi_time now,
                                              const struct guest_state *g)
{
    const struct place_host *best = NULL;
    unsigned most = has_room_for_all(p, g, &p->self, &p->load) ? ranks_on(p, g, &p->self) : 0;

    for (const struct policy_place *at = p->places; at < p->places + p->n_places; at++) {
        if (!vi_id_equal(&at->env, &g->in.env) || vi_id_equal(&at->host, &p->self))
            continue;

        const struct place_host *q = policy_look_at(p, now, &at->host);
        if (!q)
            return NULL; /* a rank in another domain would stay apart */

        unsigned ranks = ranks_on(p, g, &q->id);
        bool is_first = vi_id_compare(&q->id, best ? &best->id : &p->self) < 0;
        if ((ranks > most || (ranks == most && is_first)) &&
            has_room_for_all(p, g, &q->id, &q->load)) {
            best = q;
            most = ranks;
        }
    }
    return best;
}

/* The search for a meeting place takes long for a large job, which no host would take anyway. */
static bool may_gain(struct policy *p, vi_time now, const struct guest_state *g)
{
    unsigned guests = g->used && g->in.running ? job_guests(g) : 1;

    return guests > 1 && guests * g->demand_pct <= 100.0 * p->cpus && !g->in.has_standby &&
           job_network_loss(p, g) >= LEAST_LOSS && !policy_rather_stays(p, now, g);
}

void gather_consider(struct policy *p, vi_time now)
{
    if (now < p->gather_again)
        return;
    p->gather_again = now + LOOK_EVERY * p->cfg.period;

    for (struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        const struct place_host *to = may_gain(p, now, g) ? meeting_place(p, now, g) : NULL;
        if (!to)
            continue;

        const struct place_guest asks = policy_describe(p, g, &(struct policy_needs){0});
        if (!place_permits(&asks, to).reason && !policy_would_return(p, now, g, &to->id) &&
            !gather_unfit(p, g, &to->id, &to->load)) {
            struct vi_id host = to->id;

            policy_probe(p, now, g, NULL, &host, MOVE_FOR_JOB, GATHER_REASON);
            return;
        }
    }
}
