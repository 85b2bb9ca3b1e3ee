/* Tells the agent what it needs to renew and withdraw guests' offers of memory by itself
 * (xen/offer_keeper.h): that this process acts, and which guests can't grow as they migrate.
 * It also says whose vCPUs the agent may spread (xen/pinning.h). */
#include "peer/daemon/policy/internal.h"

#define EVERY (VI_SEC / 2) /* but only in turns that happen anyway, at least one a second */
/* Lists are sign enough, unless a slow host or a guest's downtime makes them rare. */
#define SIGN_AFTER (2 * VI_SEC)

/* A request that has failed is made again in the next round. */
static void on_announced(void *arg, int err, const char *detail)
{
    struct daemon *d = arg;
    (void)err;
    (void)detail;
    d->orders->offer_requests--;
}

static void on_facts(void *arg, int err, const struct agent_facts *facts)
{
    (void)facts;
    on_announced(arg, err, "");
}

static bool migrates(struct daemon *d, const struct hv_guest *g)
{
    return handover_has_guest(d->handovers, &g->uuid) || handover_begins(d, &g->uuid);
}

/* The hypervisor learns of a migration only after the disks were copied, which may take hours. */
static void announce_migrations(struct daemon *d)
{
    struct hypervisor *h = host_hypervisor(d);

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        if (!g->report.pressure.known || g->state != HV_RUNNING)
            continue;

        if (migrates(d, g) &&
            !h->ops->change(h, g->domid, &g->uuid, HV_SET_LEAVING, 0, on_announced, d))
            d->orders->offer_requests++;
    }
}

/* Without the daemon's word, the agent pins no vCPU. */
static void allow_spreading(struct daemon *d)
{
    struct hypervisor *h = host_hypervisor(d);
    bool acts = !policy_own_load(d->policy)->observes;

    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        bool may =
            acts && g->state == HV_RUNNING && !g->cap && envs_of_guest(d, g) && !migrates(d, g);

        if (may != g->is_spread &&
            !h->ops->change(h, g->domid, &g->uuid, HV_SET_SPREAD, may, on_announced, d))
            d->orders->offer_requests++;
    }
}

void policy_offers_turn(struct daemon *d, vi_time now)
{
    struct operator_orders *o = d->orders;
    if (now < o->offers_after || o->offer_requests || !host_hypervisor_there(d))
        return;

    o->offers_after = now + EVERY;
    announce_migrations(d);
    if (host_machine(d)->has_runqueues)
        allow_spreading(d);
    if (now - host_guests(d)->asked >= SIGN_AFTER && !agent_facts(host_agent(d), on_facts, d))
        o->offer_requests++;
}
