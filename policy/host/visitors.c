/* See visitors.h. */
#include "policy/host/visitors.h"

#include <math.h>

#include "policy/place/served.h"

double visitors_yielding_pct(const struct guest_state *g)
{
    return g->is_visitor ? fmax(0, g->demand_pct - g->promised_pct) : 0;
}

double visitors_yield_to(const struct guest_state *g, const struct policy_load *l)
{
    return g->is_visitor ? 0 : l->yielding_pct;
}

double visitors_rivalry_pct(const struct policy *p, const struct guest_state *g)
{
    double yields = fmax(0, visitors_yield_to(g, &p->load) - p->leaving_yields_pct);

    return p->load.demand_pct - p->leaving_pct - yields;
}

double visitors_promised_part(const struct policy *p, const struct guest_state *g)
{
    const struct policy_env *e = policy_env_of(p, g);

    return fmin(fmax(SERVED_VISITORS, e ? e->home_part : 0), p->cfg.foreign_part);
}

double visitors_served_now(const struct guest_state *g, double capacity_pct,
                           const struct policy_load *l)
{
    if (!g->is_visitor)
        return served_part(capacity_pct, l->demand_pct - l->yielding_pct);

    /* What was promised counts as firm demand, so it is added again. */
    return served_leftover(capacity_pct, l->demand_pct, l->yielding_pct + g->promised_pct,
                           SERVED_VISITORS);
}
