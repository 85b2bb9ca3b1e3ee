/* Sockets, threads, affinities and credit2's runqueues of a simulated host. Pure. See model.h.
 *
 * Threads and sockets are numbered in a row, so each set of CPUs here is a range. Only a host that
 * was given `sockets`, `threads` or `pool` has any of this. */
#include "xen/simulated/model.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "peer/base/amount.h"

#define BUSY_PCT 85.0

struct range {
    unsigned first, end;
};

struct vcpu {
    struct sim_guest *guest;
    double load; /* in CPUs */
    struct range on;
};

static bool has_topology(const struct sim_host_config *h)
{
    return h->sockets || h->threads || h->pool;
}

static unsigned threads_of(const struct sim_host_config *h)
{
    return (unsigned)vi_greater(h->threads, 1);
}

static unsigned socket_cpus(const struct sim_host_config *h)
{
    return (unsigned)vi_greater(h->cpus / vi_greater(h->sockets, 1), 1);
}

static struct range common(struct range a, struct range b)
{
    return (struct range){(unsigned)vi_greater(a.first, b.first),
                          (unsigned)vi_lesser(a.end, b.end)};
}

/* As cpu_add_to_runqueue() in Xen makes them, if all CPUs come in their order. */
static struct range runqueue_of(const struct sim_host_config *h, unsigned cpu)
{
    unsigned most = h->cpus / ((h->cpus - 1) / PINNING_RUNQUEUE + 1);
    unsigned size = (unsigned)vi_greater(most / threads_of(h), 1) * threads_of(h);
    unsigned socket = cpu - cpu % socket_cpus(h), first = cpu - (cpu - socket) % size;

    return common((struct range){first, first + size},
                  (struct range){socket, socket + socket_cpus(h)});
}

/* An affinity that isn't one range within the pool allows all of that. */
static struct range allowed(const struct sim_host_config *h, const struct sim_guest *g)
{
    const struct range pool = {0, (unsigned)vi_lesser(h->pool ? h->pool : h->cpus, h->cpus)};
    unsigned first = 0, last = 0;
    int n = sscanf(g->cfg.carried.cpus, "%4u-%4u", &first, &last);
    struct range own = common(pool, (struct range){first, (n == 2 ? last : first) + 1});

    return n > 0 && own.first < own.end ? own : pool;
}

void sim_topology(const struct sim_host_config *h, struct hv_host *out)
{
    out->cores = h->cpus / threads_of(h);
    out->pool_cpus = h->pool < h->cpus ? h->pool : 0;
    out->has_runqueues = has_topology(h) && runqueue_of(h, 0).end < h->cpus;
    out->node_cores = h->sockets > 1 ? out->cores / h->sockets : 0;
    out->node_free_kb = h->sockets > 1 ? out->free_kb / h->sockets : 0;
}

void sim_confinement(const struct sim_host_config *h, const struct sim_guest *g,
                     struct hv_guest *out)
{
    struct range r = allowed(h, g);

    out->cpus = has_topology(h) && r.end - r.first < h->cpus ? r.end - r.first : 0;
    out->has_whole_pool = out->cpus && out->cpus == h->pool;
}

/* A load keeps as few vCPUs busy as it can. Returns their number; `out` may be NULL. */
static unsigned list_vcpus(const struct sim_host_config *h, struct sim_guest *guests, unsigned n,
                           struct vcpu *out)
{
    unsigned listed = 0;

    for (struct sim_guest *g = guests; g < guests + n; g++) {
        double load = sim_cpu_cap(g) ? 0 : sim_cpu_wanted(g) / 100;

        for (unsigned i = 0; i < ceil(load); i++, listed++)
            if (out)
                out[listed] = (struct vcpu){g, fmin(1, load - i), allowed(h, g)};
    }
    return listed;
}

static void pin(const struct sim_host_config *h, struct vcpu *all, unsigned n,
                struct pinning_vcpu *busy)
{
    struct pinning_host host = {0};
    struct pinning_vcpu *b = busy;

    for (unsigned cpu = 0; cpu < h->cpus; cpu++)
        pinning_host_add(&host, cpu / socket_cpus(h), cpu % socket_cpus(h) / threads_of(h));
    for (const struct vcpu *v = all; v < all + n; v++) {
        if (100 * v->load < BUSY_PCT)
            continue;
        *b = (struct pinning_vcpu){.is_fixed = !v->guest->is_spread, .had = PINNING_NONE};
        for (unsigned cpu = v->on.first; cpu < v->on.end; cpu++)
            pinning_add(&b->allowed, cpu);
        b++;
    }
    pinning_plan(&host, busy, (unsigned)(b - busy));

    for (struct vcpu *v = all; v < all + n; v++) {
        unsigned cpu = 100 * v->load < BUSY_PCT ? PINNING_NONE : busy++->gets;

        if (cpu != PINNING_NONE) {
            v->on = (struct range){cpu, cpu + 1};
            v->guest->pinned++;
        }
    }
}

/* It goes to the runqueue with the least load, however few of those CPUs it may use. */
static void enqueue(const struct sim_host_config *h, struct vcpu *v, double *load)
{
    struct range best = runqueue_of(h, v->on.first);

    for (struct range q = best; q.first < v->on.end; q = runqueue_of(h, q.end))
        best = load[q.first] < load[best.first] ? q : best;
    load[best.first] += v->load;
    v->on = common(v->on, best);
}

/* Its part of the CPUs that it may use, by weight, beside those that have no others. */
static double reach_of(const struct vcpu *v, const struct vcpu *all, unsigned n)
{
    double load = 0, claims = 0, cpus = v->on.end - v->on.first;

    for (const struct vcpu *o = all; o < all + n; o++)
        if (o->on.first >= v->on.first && o->on.end <= v->on.end) {
            load += o->load;
            claims += o->load * o->guest->cfg.weight;
        }
    return v->load * (load > cpus ? fmin(1, cpus * v->guest->cfg.weight / claims) : 1);
}

void sim_runqueues_fill(const struct sim_host_config *h, struct sim_guest *guests, unsigned n)
{
    if (!has_topology(h))
        return;

    unsigned n_vcpus = list_vcpus(h, guests, n, NULL);
    struct vcpu *all = calloc(n_vcpus + 1, sizeof *all);
    struct pinning_vcpu *busy = calloc(n_vcpus + 1, sizeof *busy);
    double load[PINNING_CPUS] = {0};

    for (struct sim_guest *g = guests; g < guests + n; g++)
        g->reach_pct = g->pinned = 0;
    if (all && busy) {
        (void)list_vcpus(h, guests, n, all);
        pin(h, all, n_vcpus, busy);
        for (int are_pinned = 1; are_pinned >= 0; are_pinned--)
            for (struct vcpu *v = all; v < all + n_vcpus; v++)
                if ((v->on.end - v->on.first == 1) == are_pinned)
                    enqueue(h, v, load);
        for (const struct vcpu *v = all; v < all + n_vcpus; v++)
            if (v->on.end - v->on.first < h->cpus)
                v->guest->reach_pct += 100 * reach_of(v, all, n_vcpus);
    }
    free(busy);
    free(all);
}
