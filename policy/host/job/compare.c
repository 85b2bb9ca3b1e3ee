/* See compare.h. */
#include "policy/host/job/compare.h"

#include <math.h>

#include "policy/host/job/capacity.h"
#include "policy/host/job/job.h"
#include "policy/place/served.h"
#include "policy/host/visitors.h"

/* A guest that crowds another host must get this many times as much there. Less may be noise. */
#define WORTHWHILE 1.1
/* With this many times as much it also goes to a host that is full. Evening out less than that made
 * jobs end later in `make bench-sharing`. */
#define UNEVEN 1.4

static double served_here(const struct policy *p, const struct guest_state *g)
{
    if (g->is_visitor)
        return fmax(1 - g->lacking, SERVED_VISITORS);
    return served_part(capacity_obtainable(p), visitors_rivalry_pct(p, g));
}

/* What the guest would compete with there. A host that is quiet for a moment would be no gain for
 * long. */
static double demand_of(const struct guest_state *g, const struct policy_load *l)
{
    return fmax(l->demand_pct, l->lasting_known ? l->lasting_pct : 0) - visitors_yield_to(g, l);
}

static double capacity_with(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there)
{
    return fmax(0, there->capacity_pct - capacity_brought_along(p, g));
}

/* The part of its demand that it would get there, beside that demand. */
static double served_beside(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there, double others_pct)
{
    double capacity_pct = capacity_with(p, g, there), all_pct = others_pct + g->demand_pct;

    if (!g->is_visitor)
        return served_part(capacity_pct, all_pct);
    return served_leftover(capacity_pct, all_pct, there->yielding_pct + g->demand_pct,
                           visitors_promised_part(p, g));
}

static double sharing_of(const struct policy_load *l, double demand_pct)
{
    const struct served_cores cores = served_cores_of(l);
    return served_sharing(&cores, demand_pct);
}

double compare_pace(const struct policy *p, const struct guest_state *g,
                    const struct policy_load *there)
{
    return served_speed(there->speed, p->load.speed) *
           sharing_of(there, demand_of(g, there) + g->demand_pct) /
           sharing_of(&p->load, p->load.demand_pct);
}

double compare_least_host_pct(const struct policy *p, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);
    if (!g || (g->short_kb && !g->short_ahead))
        return 0;

    double all_pct = policy_capped(100.0 * g->in.vcpus, g->in.cap);
    double rivals_pct = visitors_rivalry_pct(p, g) - g->demand_pct;

    return all_pct * served_part(policy_capacity(p), rivals_pct + all_pct) / WORTHWHILE;
}

double compare_there(const struct policy *p, const struct guest_state *g,
                     const struct policy_load *there)
{
    return served_beside(p, g, there, demand_of(g, there)) * compare_pace(p, g, there);
}

bool compare_may_crowd(const struct policy *p, const struct guest_state *g)
{
    return WORTHWHILE * served_here(p, g) <= 1;
}

static double work_pct(const struct policy_load *l, double capacity_pct, double demand_pct)
{
    return fmin(demand_pct, capacity_pct) * sharing_of(l, demand_pct);
}

double compare_gain(const struct policy *p, const struct guest_state *g,
                    const struct policy_load *there)
{
    double here = capacity_obtainable(p), others = demand_of(g, there);
    double staying = visitors_rivalry_pct(p, g);
    double lost_here =
        work_pct(&p->load, here, staying) - work_pct(&p->load, here, staying - g->demand_pct);
    double won_there = work_pct(there, capacity_with(p, g, there), others + g->demand_pct) -
                       work_pct(there, there->capacity_pct, others);

    double times = compare_there(p, g, there) / served_here(p, g);
    double together = (won_there * served_speed(there->speed, p->load.speed) - lost_here) /
                      sharing_of(&p->load, staying);
    double own = g->demand_pct * (compare_there(p, g, there) - served_here(p, g));
    bool evens_out =
        times >= UNEVEN && job_is_busy(g) && together >= -(1 - SERVED_ENOUGH) * g->demand_pct;

    if (times < WORTHWHILE)
        return 0;
    return (evens_out ? fmax(together, own) : together) / 100;
}

static bool leaves_ranks_behind(const struct policy *p, const struct guest_state *g)
{
    for (const struct guest_state *o = p->guests; o < p->guests + p->top; o++)
        if (o != g && o->used && o->in.running && !o->in.frozen &&
            vi_id_equal(&o->in.env, &g->in.env))
            return job_guests(g) > 1;
    return false;
}

struct policy_outlook compare_outlook(const struct policy *p, const struct guest_state *g,
                                      const struct policy_load *there)
{
    double others = job_slowest_elsewhere(g), here = capacity_obtainable(p);
    double before = fmin(others, visitors_served_now(g, here, &p->load));
    double beside_pct = there->demand_pct - visitors_yield_to(g, there);
    double yields_pct = p->load.yielding_pct - p->leaving_yields_pct - visitors_yielding_pct(g);
    struct policy_load behind = {.demand_pct = p->load.demand_pct - p->leaving_pct - g->demand_pct,
                                 .yielding_pct = fmax(0, yields_pct)};

    if (leaves_ranks_behind(p, g))
        others = fmin(others, visitors_served_now(g, here, &behind));
    return (struct policy_outlook){before, fmin(others, served_beside(p, g, there, beside_pct))};
}
