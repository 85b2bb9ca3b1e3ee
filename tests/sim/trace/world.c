/* Hosts, guests, tallies. See world.h. */
#include "tests/sim/trace/world.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "policy/policy.h"
#include "tests/sim/engine/tools.h"

#define GUEST_KB (UINT64_C(1024) * 1024)
#define HOST_KB  (UINT64_C(256) * 1024 * 1024)

void tw_open(struct tw *w, const struct trace *t, unsigned hosts)
{
    *w = (struct tw){.t = t, .n_hosts = hosts, .n_guests = t->n};
    w->host = zeroed(hosts, sizeof *w->host);
    w->guest = zeroed(t->n, sizeof *w->guest);
    for (unsigned g = 0; g < t->n; g++)
        w->guest[g] = (struct tw_guest){.host = TW_NOWHERE, .moved_at = VI_NEVER};
}

static bool open_alike(struct tw *w, const struct trace *t, double mean, struct tw_host host,
                       unsigned vcpus)
{
    double sum = 0;
    unsigned hosts;

    for (unsigned g = 0; g < t->n; g++)
        for (unsigned k = 0; k < TRACE_STEPS; k++)
            sum += t->guest[g].pct[k];
    hosts = (unsigned)lround(vcpus * sum / TRACE_STEPS /
                             (host.cores ? 100.0 * host.cores : host.capacity) / mean);
    if (hosts < 2)
        return false;
    tw_open(w, t, hosts);
    for (unsigned h = 0; h < hosts; h++)
        w->host[h] = host;
    for (unsigned g = 0; g < t->n; g++) {
        w->guest[g].scale = vcpus;
        w->guest[g].kb = vcpus * GUEST_KB;
        tw_place(w, g, g % hosts);
    }
    return true;
}

bool tw_open_mean(struct tw *w, const struct trace *t, double mean)
{
    return open_alike(w, t, mean, (struct tw_host){.capacity = 400, .cpus = 4, .kb = HOST_KB}, 1);
}

bool tw_open_threads(struct tw *w, const struct trace *t, double mean)
{
    return open_alike(w, t, mean,
                      (struct tw_host){.capacity = 1600, .cpus = 16, .cores = 8, .kb = HOST_KB}, 4);
}

void tw_close(struct tw *w)
{
    for (unsigned h = 0; h < w->n_hosts; h++)
        free(w->host[h].guest);
    free(w->host);
    free(w->guest);
    memset(w, 0, sizeof *w);
}

/* ---- places ---- */

void tw_place(struct tw *w, unsigned guest, unsigned host)
{
    struct tw_host *h = &w->host[host];

    *APPEND(h->guest, h->n) = guest;
    h->demand += w->guest[guest].demand;
    w->guest[guest].host = host;
}

static void take_away(struct tw *w, unsigned guest)
{
    struct tw_host *h = &w->host[w->guest[guest].host];

    for (unsigned k = 0; k < h->n; k++)
        if (h->guest[k] == guest)
            REMOVE(h->guest, h->n, &h->guest[k]);
    h->demand = 0;
    for (unsigned k = 0; k < h->n; k++)
        h->demand += w->guest[h->guest[k]].demand;
}

bool tw_would_return(const struct tw *w, unsigned guest, unsigned to)
{
    const struct tw_guest *g = &w->guest[guest];

    for (unsigned k = 0; k < g->n_left && k < TW_LEFT; k++)
        if (g->left[k].host == to && w->now - g->left[k].at < TW_RETURN)
            return true;
    return false;
}

void tw_move(struct tw *w, unsigned guest, unsigned to)
{
    struct tw_guest *g = &w->guest[guest];

    if (g->host == to)
        return;
    tw_settle(w, g->host);
    tw_settle(w, to);
    w->tally.moves++;
    w->tally.returns += tw_would_return(w, guest, to);
    g->left[g->n_left % TW_LEFT].host = g->host;
    g->left[g->n_left++ % TW_LEFT].at = w->now;
    g->moved_at = w->now;
    take_away(w, guest);
    if (w->host[g->host].n == 0) {
        w->tally.emptied++;
        w->tally.refilled += w->host[g->host].got_guest;
    }
    w->host[to].got_guest = true;
    tw_place(w, guest, to);
    w->host[to].came = true;
}

uint64_t tw_free_kb(const struct tw *w, unsigned host)
{
    uint64_t taken = 0;

    for (unsigned k = 0; k < w->host[host].n; k++)
        taken += w->guest[w->host[host].guest[k]].kb;
    return w->host[host].kb > taken ? w->host[host].kb - taken : 0;
}

unsigned tw_active(const struct tw *w)
{
    unsigned n = 0;

    for (unsigned h = 0; h < w->n_hosts; h++)
        n += w->host[h].n > 0;
    return n;
}

/* ---- time ---- */

double tw_watts(const struct tw_host *h, double demand)
{
    double u = demand >= h->capacity ? 10 : 10 * demand / h->capacity;
    unsigned below = (unsigned)u;

    if (!h->watts)
        return 0;
    return below >= 10 ? h->watts[10]
                       : h->watts[below] + (u - below) * (h->watts[below + 1] - h->watts[below]);
}

void tw_settle(struct tw *w, unsigned host)
{
    struct tw_host *h = &w->host[host];
    double span = (double)(w->now - h->settled) / 1e6;

    h->settled = w->now;
    w->tally.wanted_s += h->demand / 100 * span;
    if (!h->n || span <= 0)
        return;
    w->tally.joules += tw_watts(h, h->demand) * span;
    w->tally.active_s += span;
    if (h->demand > h->capacity)
        w->tally.violated_s += span;
}

void tw_settle_all(struct tw *w)
{
    for (unsigned h = 0; h < w->n_hosts; h++)
        tw_settle(w, h);
}

static void tally_host(struct tw *w, unsigned host)
{
    struct tw_host *h = &w->host[host];
    const struct policy_load load = {.capacity_pct = h->capacity, .cores = h->cores};
    bool over = h->demand >= h->capacity;

    w->tally.host_steps++;
    w->tally.overloaded += over;
    w->tally.to_overload += over && h->came && h->past[0] < h->capacity;
    h->came = false;
    w->tally.demanded += h->demand;
    w->tally.unserved += over ? h->demand - h->capacity : 0;
    w->tally.shared += fmin(h->demand, h->capacity) - served_work_pct(&load, h->demand);
    memmove(h->past + 1, h->past, sizeof h->past - sizeof h->past[0]);
    h->past[0] = fmin(h->demand, h->capacity);
}

void tw_begin_step(struct tw *w, unsigned step)
{
    w->now = (vi_time)step * TRACE_STEP_S * VI_SEC;
    tw_settle_all(w);
    w->step = step;
    for (unsigned h = 0; h < w->n_hosts; h++)
        w->host[h].demand = 0;
    for (unsigned g = 0; g < w->n_guests; g++) {
        w->guest[g].demand = w->guest[g].scale * w->t->guest[g].pct[step % TRACE_STEPS];
        w->host[w->guest[g].host].demand += w->guest[g].demand;
    }
    for (unsigned h = 0; h < w->n_hosts; h++)
        tally_host(w, h);
}
