/* See capacity.h. */
#include "policy/host/job/capacity.h"

#include <math.h>

#include "policy/place/served.h"
#include "policy/host/visitors.h"

#define SMOOTH 0.2 /* the weight of the latest evaluation in dom0's use */
/* The capacity follows dom0's use only in such steps, so that entitlements don't jitter. */
#define STEP_PCT  1.0
#define STEP_PART 0.2
/* A dom0 that uses more of an idle host has to share with guests that get busy. */
#define DOM0_MOST 0.5
/* A guest boots, and its owner logs in, before its job begins. */
#define STARTING_FOR (10 * VI_MIN)
/* The part of a vCPU that counts after that. Ordinary servers have many that stay idle. */
#define IDLE_PART (1.0 / 32)

static bool runs(const struct guest_state *g)
{
    return g->used && g->in.running;
}

static bool is_migrating(const struct policy *p, const struct policy_snapshot *s)
{
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        if (g->used && g->in.frozen)
            return true;
    return s->arrivals > 0;
}

/* A migration keeps dom0 busy only until it ends. Meanwhile its use can therefore only fall. */
void capacity_measure(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    struct dom0_use *d = &p->dom0;
    vi_time at = s->at ? s->at : now;
    bool migrated = d->migrating;

    d->migrating = is_migrating(p, s);
    if (at <= d->at)
        return;
    if (d->cpu_ns && s->dom0_cpu_ns >= d->cpu_ns) {
        double pct = (double)(s->dom0_cpu_ns - d->cpu_ns) / 10 / (double)(at - d->at);

        pct = fmin(pct, migrated || d->migrating ? d->mean_pct : DOM0_MOST * 100 * p->cpus);
        d->mean_pct += SMOOTH * (pct - d->mean_pct);
    }
    if (fabs(d->mean_pct - d->counted_pct) > STEP_PCT + STEP_PART * d->counted_pct)
        d->counted_pct = round(d->mean_pct);
    d->cpu_ns = s->dom0_cpu_ns;
    d->at = at;

    p->used_pct = p->unmanaged_pct;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        p->used_pct += runs(g) && g->measured ? g->used_pct : 0;
}

double capacity_obtainable(const struct policy *p)
{
    double with_upkeep = p->used_pct + fmin(p->dom0.mean_pct, CAPACITY_DOM0_UPKEEP);

    return fmax(policy_capacity(p), fmin(with_upkeep, 100.0 * p->cpus));
}

static double traffic_of(const double rate[IO_KINDS])
{
    return rate[IO_SENT] + rate[IO_RECEIVED] + rate[IO_DISK];
}

double capacity_brought_along(const struct policy *p, const struct guest_state *g)
{
    double own = traffic_of(g->io.rate), all = 0;

    if (own <= 0)
        return 0;
    for (const struct guest_state *o = p->guests; o < p->guests + p->top; o++)
        all += runs(o) ? traffic_of(o->io.rate) : 0;
    return p->dom0.counted_pct * own / fmax(own, fmax(all, traffic_of(p->io.rate)));
}

static double most_pct(const struct guest_state *g)
{
    return policy_capped(100.0 * g->in.vcpus, g->in.cap);
}

bool capacity_is_saturated(const struct guest_state *g)
{
    return runs(g) && g->measured && g->demand_pct >= SERVED_ENOUGH * most_pct(g);
}

/* The variance of a job that began lately says that it may end, and not that it may peak. */
double capacity_most_unserved(const struct policy *p)
{
    double mean = p->unmanaged_pct, variance = 0, all_vcpus = p->unmanaged_pct;
    double saturated_pct = 0;

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        if (!runs(g))
            continue;
        all_vcpus += most_pct(g);
        saturated_pct += capacity_is_saturated(g) ? most_pct(g) : 0;
        mean += capacity_is_saturated(g) ? most_pct(g) : g->lasting_pct;
        if (!capacity_is_saturated(g))
            variance += fmax(g->history.demand.variance, policy_usual_variance(g->lasting_pct));
    }

    /* Saturated guests that lack a little aren't short. */
    double enough = capacity_obtainable(p) + (1 - SERVED_ENOUGH) * saturated_pct;
    double most = fmax(0, all_vcpus - enough);
    return saturated_pct > 0 ? fmin(most, policy_unserved(mean, sqrt(variance), enough)) : most;
}

static double dormant_pct(const struct guest_state *g, vi_time now)
{
    double idle_pct = most_pct(g) - g->demand_pct;
    bool is_starting = g->started_here && now - g->seen_at < STARTING_FOR;

    return runs(g) && !g->in.in_other_pool ? fmax(idle_pct, 0) * (is_starting ? 1 : IDLE_PART) : 0;
}

void capacity_count_dormant(struct policy *p, vi_time now, const struct policy_snapshot *s)
{
    p->load.dormant_pct = s->reserved_pct + policy_barred_pct(p);
    p->load.other_pools_pct = s->other_pools_pct;
    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++) {
        p->load.dormant_pct += dormant_pct(g, now);
        /* The queue takes a job's nodes out of the demand by itself. */
        if (runs(g) && g->in.in_other_pool && !g->in.has_turn)
            p->load.other_pools_pct += g->demand_pct;
    }
}

struct policy_claim policy_claim(const struct policy *p, vi_time now, const struct vi_id *guest)
{
    const struct guest_state *g = policy_guest_find(p, guest);

    if (!g)
        return (struct policy_claim){0};
    return (struct policy_claim){!g->awaited, g->demand_pct, dormant_pct(g, now),
                                 visitors_yielding_pct(g)};
}

double policy_unmanaged_pct(const struct policy *p)
{
    return p->unmanaged_pct;
}
