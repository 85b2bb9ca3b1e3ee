/* Divides a simulated host's CPUs as Xen does. Pure. See model.h. */
#include "xen/simulated/model.h"

#include <math.h>

double sim_cpu_wanted(const struct sim_guest *g)
{
    double most = 100.0 * g->cfg.vcpus;
    if (g->state != HV_RUNNING || g->cfg.load.cpu <= 0)
        return 0;
    return g->cfg.load.cpu < most ? g->cfg.load.cpu : most;
}

uint32_t sim_cpu_cap(const struct sim_guest *g)
{
    return g->parked ? g->parked : g->slowed;
}

int sim_park(struct sim_guest *g, uint32_t cap, vi_time now)
{
    if (cap && now < g->awake_until)
        return VI_EAGAIN;
    g->parked = cap;
    return 0;
}

void sim_wake(struct sim_guest *g, vi_time until)
{
    g->parked = 0;
    g->awake_until = until;
}

static double allowed(const struct sim_guest *g)
{
    uint32_t cap = sim_cpu_cap(g);
    double w = cap && sim_cpu_wanted(g) > cap ? cap : sim_cpu_wanted(g);

    if (g->reach_pct > 0)
        w = fmin(w, g->reach_pct);
    return g->cfg.cap && w > g->cfg.cap ? g->cfg.cap : w;
}

static double claim(const struct sim_guest *g)
{
    return g->cfg.weight * ceil(sim_cpu_wanted(g) / 100);
}

/* Divides the CPUs. In each round, every guest that would get more than it may use gets just that,
 * and the others share the rest. There are at most as many rounds as guests, because each round but
 * the last settles one. */
void sim_cpu_divide(struct sim_guest *guests, unsigned n, double capacity_pct)
{
    double left = capacity_pct;
    bool settled[HV_GUESTS_MAX] = {false};
    bool again = true;
    while (again) {
        double weights = 0, share = left;
        again = false;
        for (unsigned i = 0; i < n; i++)
            weights += settled[i] ? 0 : claim(&guests[i]);
        for (unsigned i = 0; i < n; i++) {
            struct sim_guest *g = &guests[i];
            if (settled[i])
                continue;
            g->granted = weights > 0 ? share * claim(g) / weights : 0;
            if (g->granted >= allowed(g)) {
                g->granted = allowed(g);
                left -= g->granted;
                settled[i] = true;
                again = true;
            }
        }
        if (left < 0)
            left = 0;
    }
}
