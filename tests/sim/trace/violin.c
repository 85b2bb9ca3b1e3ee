/* The policy cores on a trace, one a host (host/balancer.h): the same object files as the daemon's.
 *
 * Every five seconds, each at its own second, a host measures its guests as the daemon does:
 * cumulative CPU time, and the guest's own steal and memory report. A summary takes up to 0.9 ×
 * log2(hosts) seconds, which with the period gives the ages that `violin-sim measure traffic`
 * shows. A migration streams at the policy's bandwidth, and takes a second more. */
#include "tests/sim/trace/systems.h"

#include <math.h>
#include <stdlib.h>

#include "tests/sim/engine/tools.h"

#define PERIOD_S 5
#define USED     0.55 /* of a guest's memory, in range */

struct guest {
    double served; /* percent of one CPU, at the moment */
    double cpu_s, steal_s;
};

struct violin {
    struct balancers all; /* first, so that its hooks find the world */
    struct tw *w;
    vi_time *settled; /* of each host */
    struct guest *guest;
    struct policy_guest in[POLICY_GUESTS];
    struct policy_env envs[POLICY_ENVS];
};

/* ---- the hypervisor ---- */

static void settle(struct violin *v, unsigned host)
{
    const struct tw_host *h = &v->w->host[host];
    double span = in_seconds(v->w->now - v->settled[host]);

    v->settled[host] = v->w->now;
    for (unsigned k = 0; k < h->n; k++) {
        struct guest *g = &v->guest[h->guest[k]];

        g->cpu_s += g->served / 100 * span;
        g->steal_s += (v->w->guest[h->guest[k]].demand - g->served) / 100 * span;
    }
}

/* Who gets how much: by weights, work-conserving. */
static void divide(struct violin *v, unsigned host)
{
    const struct tw_host *h = &v->w->host[host];
    double want[POLICY_GUESTS] = {0}, share[POLICY_GUESTS] = {0}, got[POLICY_GUESTS] = {0};
    unsigned n = h->n < POLICY_GUESTS ? h->n : POLICY_GUESTS;

    for (unsigned k = 0; k < n; k++) {
        want[k] = got[k] = v->w->guest[h->guest[k]].demand;
        share[k] = v->all.guest[h->guest[k]].is.weight * fmax(1, ceil(want[k]));
    }
    if (h->demand > h->capacity)
        policy_divide(h->capacity, n, want, share, got);
    for (unsigned k = 0; k < n; k++)
        v->guest[h->guest[k]].served = got[k];
}

static const struct policy_guest *measure(struct violin *v, unsigned guest)
{
    const struct guest *g = &v->guest[guest];
    const struct tw_guest *is = &v->w->guest[guest];
    struct policy_guest *in = &v->all.guest[guest].is;

    in->vcpus = is->scale > 1 ? (uint32_t)ceil(is->scale) : 1;
    in->cpu_time_ns = (uint64_t)(g->cpu_s * 1e9);
    in->steal_ms = (uint64_t)(g->steal_s * 1e3);
    in->current_kb = in->target_kb = in->max_kb = in->total_kb = is->kb;
    if (!in->own_kb)
        in->own_kb = is->kb;
    in->sequence = (uint64_t)(v->w->now / VI_SEC) + 1;
    in->available_kb = is->kb - (uint64_t)((double)is->kb * USED);
    if (is->max_kb) {
        in->max_kb = is->max_kb;
        in->available_kb = is->kb > is->used_kb ? is->kb - is->used_kb : 0;
        in->swap_kb = is->kb > is->used_kb ? 0 : is->used_kb - is->kb;
    }
    return in;
}

static void evaluate(struct violin *v, unsigned host)
{
    const struct tw_host *h = &v->w->host[host];
    struct policy_snapshot s = {.cpus = h->cpus,
                                .cores = h->cores,
                                .total_kb = h->kb,
                                .free_kb = tw_free_kb(v->w, host),
                                .guests = v->in,
                                .envs = v->envs};

    settle(v, host);
    for (; s.n_guests < h->n && s.n_guests < POLICY_GUESTS; s.n_guests++) {
        v->in[s.n_guests] = *measure(v, h->guest[s.n_guests]);
        if (s.n_envs < POLICY_ENVS)
            v->envs[s.n_envs++] = (struct policy_env){.id = v->in[s.n_guests].env, .shares = 100};
    }
    balancer_evaluate(&v->all, host, &s);
}

/* ---- what a core asks for ---- */

static void effect(struct balancers *all, unsigned host, const struct policy_effect *fx)
{
    struct violin *v = (struct violin *)all;
    unsigned guest = balancer_number(&fx->guest);

    if (fx->kind == POLICY_FX_SCHED) {
        settle(v, host);
        divide(v, host);
    } else if (fx->kind == POLICY_FX_MEMORY && v->w->guest[guest].max_kb) {
        v->w->guest[guest].kb = all->guest[guest].is.current_kb = fx->kb;
    }
}

static void arrived(struct balancers *all, unsigned guest)
{
    struct violin *v = (struct violin *)all;
    const struct balanced_guest *g = &all->guest[guest];
    double seconds = (double)v->w->guest[guest].kb / all->kbps;

    settle(v, g->from);
    settle(v, g->to);
    /* CloudSim: a tenth of what it wants is lost while its memory is under way */
    v->w->tally.degraded_s += 0.10 * v->w->guest[guest].demand / 100 * seconds;
    tw_move(v->w, guest, g->to);
    divide(v, g->from);
    divide(v, g->to);
}

void ts_violin_restart(struct balancers *all, unsigned guest, unsigned to)
{
    struct violin *v = (struct violin *)all;

    settle(v, to);
    all->guest[guest].is.domid++;
    tw_move(v->w, guest, to);
    divide(v, to);
}

/* ---- playing ---- */

static void open_all(struct violin *v, struct tw *w, const struct ts_config *c)
{
    struct balancers *all = &v->all;

    v->w = w;
    v->settled = zeroed(w->n_hosts, sizeof *v->settled);
    v->guest = zeroed(w->n_guests, sizeof *v->guest);

    balancers_open(all, c->seed, w->n_hosts, w->n_guests);
    all->cfg.pack = c->pack;
    all->cfg.reserve_kb = 0; /* the hosts' memory is all for guests here, and dom0's is not in it */
    if (c->bandwidth_kbps > 0)
        all->cfg.bandwidth_kbps = c->bandwidth_kbps;
    all->kbps = all->cfg.bandwidth_kbps;
    all->overhead = VI_SEC;
    all->delay_s = (unsigned)lround(0.9 * log2(w->n_hosts));
    all->effect = effect;

    for (unsigned h = 0; h < w->n_hosts; h++) {
        all->cfg.dom0_pct = 100.0 * w->host[h].cpus - w->host[h].capacity;
        balancers_add_host(all);
    }
    for (unsigned g = 0; g < w->n_guests; g++)
        balancers_add_guest(all, "guest", g);
}

void ts_violin(struct tw *w, const struct ts_config *c)
{
    struct violin *v = zeroed(1, sizeof *v);

    open_all(v, w, c);
    for (unsigned s = 0; s < TRACE_STEPS * TRACE_STEP_S * (1 + c->more_days); s++) {
        w->now = v->all.now = s * VI_SEC;
        if (s % TRACE_STEP_S == 0) {
            for (unsigned h = 0; h < w->n_hosts; h++)
                settle(v, h);
            tw_begin_step(w, s / TRACE_STEP_S);
            for (unsigned h = 0; h < w->n_hosts; h++)
                divide(v, h);
        }

        balancers_end_migrations(&v->all, arrived);
        for (unsigned h = s % PERIOD_S; h < w->n_hosts; h += PERIOD_S)
            if (!v->all.host[h].off)
                evaluate(v, h);
        if (c->each_second)
            c->each_second(c->arg, &v->all);
    }

    w->tally.refused = v->all.refused;
    balancers_close(&v->all);
    free(v->settled);
    free(v->guest);
    free(v);
}
