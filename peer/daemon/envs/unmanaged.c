/* The guests of this host that are in no environment. Violin never changes them, but they take CPU
 * and memory, and are lost if the host is switched off. The policy doesn't know them, so their CPU
 * is measured here. */
#include "peer/daemon/envs/internal.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define MEASURED_OVER (2 * VI_SEC) /* at least */

bool envs_is_unmanaged(struct daemon *d, const struct hv_guest *g)
{
    return !envs_of_guest(d, g);
}

static const struct unmanaged_guest *find(const struct envs *all, const struct hv_guest *g)
{
    for (unsigned i = 0; i < all->n_unmanaged; i++)
        if (all->unmanaged[i].domid == g->domid)
            return &all->unmanaged[i];
    return NULL;
}

static struct unmanaged_guest measure(const struct unmanaged_guest *was, const struct hv_guest *g,
                                      vi_time at)
{
    struct unmanaged_guest is = {
        .domid = g->domid, .cpu_time_ns = g->cpu_time_ns, .steal_ns = g->steal_ns, .at = at};
    double most = 100.0 * g->vcpus;
    if (!was || g->cpu_time_ns < was->cpu_time_ns || g->steal_ns < was->steal_ns)
        return is;
    if (at - was->at < MEASURED_OVER)
        return *was;

    is.measured = true;
    is.pct =
        100.0 * (double)(g->cpu_time_ns - was->cpu_time_ns) / (1000.0 * (double)(at - was->at));
    is.pct = is.pct < most ? is.pct : most;
    is.steal_pct = fmin(most - is.pct,
                        (double)(g->steal_ns - was->steal_ns) / (10.0 * (double)(at - was->at)));
    return is;
}

void envs_measure_unmanaged(struct daemon *d)
{
    struct unmanaged_guest now[HV_GUESTS_MAX];
    unsigned n = 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (envs_is_unmanaged(d, g))
            now[n++] = measure(find(d->envs, g), g, host_guests(d)->at);

    memcpy(d->envs->unmanaged, now, n * sizeof *now);
    d->envs->n_unmanaged = n;
}

bool envs_unmanaged_cpu(const struct daemon *d, const struct hv_guest *g, double *pct)
{
    const struct unmanaged_guest *u = find(d->envs, g);
    *pct = u ? u->pct : 0;
    return u && u->measured;
}

double envs_unmanaged_steal(const struct daemon *d, const struct hv_guest *g)
{
    const struct unmanaged_guest *u = find(d->envs, g);
    return u ? u->steal_pct : 0;
}

const char *envs_why_unmanaged(const struct hv_guest *g, char *out, size_t cap)
{
    if (g->n_vifs && !g->vifs[0].bridge[0])
        snprintf(out, cap, "its network interface is on no bridge");
    else if (g->n_vifs)
        snprintf(out, cap, "its bridge `%s` is no environment's", g->vifs[0].bridge);
    else if (g->unread)
        snprintf(out, cap, "its network interfaces aren't known, so it is in no environment");
    else
        snprintf(out, cap, "it has no network interface, so it is in no environment");
    return out;
}

/* `what` keeps the guest here, until this bridge is declared. */
static void add_undeclared(struct daemon *d, struct hv_guest *g, const char *bridge,
                           const char *what)
{
    char remedy[OBSTACLE_PART];
    snprintf(remedy, sizeof remedy, "`violin env create NAME --bridge %s`", bridge);
    if (!iface_may_be_declared(bridge))
        obstacles_add(&g->obstacles, NULL, "%s", what);
    else if (envs_bridge_allowed(d, bridge))
        obstacles_add(&g->obstacles, remedy, "%s", what);
    else
        obstacles_allow(&g->obstacles, "lan-bridges", bridge, "%s, and root doesn't allow that",
                        what);
    hv_guest_judge(g);
}

bool envs_leads_outside(struct daemon *d, const struct hv_guest *g)
{
    return g->n_vifs == 2 && d->cfg.outside_bridge[0] &&
           !strcmp(g->vifs[1].bridge, d->cfg.outside_bridge) &&
           !envs_by_bridge(d, g->vifs[1].bridge) && keeper_kept(d->keeper, &g->uuid, ORIGIN_MADE);
}

bool envs_described_outside(const struct hv_description *g)
{
    return g->kept && g->n_vifs == 2 && vi_id_is_zero(&g->vifs[1].environment);
}

void envs_pin_undeclared(struct daemon *d, struct hv_guest *guests, unsigned n)
{
    char what[OBSTACLE_PART];
    for (struct hv_guest *g = guests; g < guests + n; g++) {
        bool managed = !envs_is_unmanaged(d, g);
        if (!managed && (g->n_vifs || !g->unread))
            add_undeclared(d, g, g->n_vifs ? g->vifs[0].bridge : IFACE_NO_BRIDGE,
                           envs_why_unmanaged(g, what, sizeof what));
        for (unsigned k = 1; k < g->n_vifs && !envs_leads_outside(d, g); k++) {
            const char *bridge = g->vifs[k].bridge;
            if (envs_by_bridge(d, bridge) || !strcmp(bridge, g->vifs[0].bridge))
                continue;
            snprintf(what, sizeof what,
                     managed ? "it has a leg outside its environment, on `%s`"
                             : "its bridge `%s` is no environment's",
                     bridge);
            add_undeclared(d, g, bridge, what);
        }
    }
}
