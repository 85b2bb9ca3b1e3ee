/* See served.h. */
#include "policy/place/served.h"

#include <math.h>

#include "policy/place/host.h"

/* Speeds that differ by less than this factor count as equal, since a clock rate is a rough guide.
 */
#define ALIKE 1.15

#define HYBRID_CORES_LEAST  10
#define HYBRID_THREADS_MOST 1.5 /* for each core, on average */

double served_part(double capacity_pct, double demand_pct)
{
    return demand_pct > capacity_pct ? fmax(capacity_pct, 0) / demand_pct : 1;
}

double served_leftover(double capacity_pct, double demand_pct, double yielding_pct, double part)
{
    double left_pct = capacity_pct - (demand_pct - yielding_pct);

    return served_part(fmax(left_pct, part * capacity_pct), yielding_pct);
}

double served_limit_pct(double capacity_pct)
{
    return fmax(100 * ceil(capacity_pct / 100), capacity_pct / SERVED_ENOUGH);
}

bool served_fits(double capacity_pct, double demand_pct, double needs_pct)
{
    bool is_idle = capacity_pct > 0 && demand_pct <= (1 - SERVED_ENOUGH) * capacity_pct;

    return is_idle || demand_pct + needs_pct <= served_limit_pct(capacity_pct);
}

/* The capacity leaves out dom0's CPUs, which may be whole cores. A large host with few further
 * threads has a hybrid CPU, of which most cores have only one. */
struct served_cores served_cores_of(const struct policy_load *l)
{
    double cpus = l->capacity_pct / 100;
    double threads_of_core = l->cores ? fmax(1, ceil(cpus / l->cores)) : 1;
    bool is_hybrid = l->cores >= HYBRID_CORES_LEAST && cpus < HYBRID_THREADS_MOST * l->cores;
    double cores = is_hybrid ? l->cores : ceil(cpus / threads_of_core);

    return (struct served_cores){fmin(l->capacity_pct, 100 * cores), l->capacity_pct,
                                 (l->yield_pct ? l->yield_pct : SERVED_YIELD_PCT) / 100.0};
}

double served_sharing(const struct served_cores *c, double demand_pct)
{
    double running_pct = fmin(demand_pct, c->all_pct);

    if (running_pct <= c->own_pct)
        return 1;
    return (c->own_pct + c->yield * (running_pct - c->own_pct)) / running_pct;
}

double served_work_pct(const struct policy_load *l, double demand_pct)
{
    const struct served_cores cores = served_cores_of(l);

    return fmin(demand_pct, l->capacity_pct) * served_sharing(&cores, demand_pct);
}

double served_speed(uint32_t speed, uint32_t than)
{
    bool is_other_kind =
        served_kind(speed) && served_kind(than) && served_kind(speed) != served_kind(than);
    if (!served_mhz(speed) || !served_mhz(than) || is_other_kind)
        return 1;

    double ratio = (double)served_mhz(speed) / served_mhz(than);
    return ratio > ALIKE || ratio < 1 / ALIKE ? ratio : 1;
}

uint32_t served_slower(uint32_t a, uint32_t b)
{
    return !a || (b && served_mhz(b) < served_mhz(a)) ? b : a;
}

uint32_t served_faster(uint32_t a, uint32_t b)
{
    return served_mhz(b) > served_mhz(a) ? b : a;
}
