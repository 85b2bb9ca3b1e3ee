/* Who gets how much CPU. See policy_cpu.h.
 *
 * Each host divides its CPUs by weighted max-min fairness (policy_divide, the same as the cores').
 * A bulk- synchronous guest wants no more than what its slowest sibling elsewhere gets, which
 * leaves more for others: so division and wants are repeated until they agree. */
#include "tests/sim/balance/policy_cpu.h"

#include <math.h>

#include "policy/policy.h"
#include "tests/sim/balance/policy_talk.h"
#include "xen/hypervisor.h"

#define TRIES  200
#define ENOUGH 1e-9

/* Ranks that spin lose more than their share, because each step waits for one that isn't running.
 * A simulation of credit2 gave what a step loses on a host with more busy vCPUs than CPUs. */
#define SHARED_BELOW  0.95
#define SHARED_STEP_S 0.7e-3

static double most_of(const struct pw_world *w, unsigned guest)
{
    double cap = w->guest[guest].cap;

    if (w->guest[guest].memory != PW_RESIDENT)
        return 0;
    return cap > 0 ? fmin(cap, pw_guest_demand(w, guest)) : pw_guest_demand(w, guest);
}

static bool gets_cpu(const struct pw_world *w, unsigned guest)
{
    return w->env[w->guest[guest].env].state == PW_RUNS;
}

/* What a guest asks of its host, when its siblings get what they got in the round before. */
static double want(const struct pw_world *w, unsigned guest)
{
    const struct pw_guest *g = &w->guest[guest];
    const struct pw_env_state *e = &w->env[g->env];
    double most = most_of(w, guest);

    if (!gets_cpu(w, guest))
        return 0;
    if (g->stalled)
        return g->hold;
    if (w->s->env[g->env].spins)
        return most;
    for (unsigned k = 0; k < w->s->env[g->env].guests; k++) {
        const struct pw_guest *other = &w->guest[e->first + k];

        if (other->stalled)
            return 0;
        if (other != g)
            most = fmin(most, other->share * pw_speed(w, other->host) / pw_speed(w, g->host));
    }
    return most;
}

static double divide(struct pw_world *w, unsigned host)
{
    struct pw_host *h = &w->host[host];
    double wants[POLICY_GUESTS] = {0}, shares[POLICY_GUESTS] = {0}, out[POLICY_GUESTS] = {0},
           changed = 0, capacity, used = 0;
    unsigned n = h->n < POLICY_GUESTS ? h->n : POLICY_GUESTS;

    capacity = pw_capacity(w, host);
    for (unsigned k = 0; k < n; k++) {
        const struct pw_guest *g = &w->guest[h->guest[k]];

        wants[k] = want(w, h->guest[k]);
        /* Xen gives the weight to each vCPU. */
        shares[k] = g->weight * fmax(1, w->s->env[g->env].vcpus);
    }
    policy_divide(capacity, n, wants, shares, out);
    for (unsigned k = 0; k < n; k++)
        used += out[k];
    for (unsigned k = 0; k < n; k++) {
        struct pw_guest *g = &w->guest[h->guest[k]];
        /* what it could have: its siblings are told this, not what it takes */
        double could = fmin(most_of(w, h->guest[k]), fmax(out[k], capacity - (used - out[k])));

        if (g->stalled || !gets_cpu(w, h->guest[k]))
            could = 0;
        changed = fmax(changed, fabs(could - g->share));
        g->share = could;
    }
    return changed;
}

static void reach(struct pw_world *w, unsigned host, unsigned *n_hosts)
{
    if (w->host[host].stamp == w->stamp)
        return;
    w->host[host].stamp = w->stamp;
    w->work[(*n_hosts)++] = host;
}

/* Returns the part of a host's time in which the pulses of parked guests hold up the others. */
static double parked_part(const struct pw_world *w, unsigned host)
{
    double caps = 0, wanted = 0;

    for (unsigned k = 0; k < w->host[host].n; k++) {
        caps += w->guest[w->host[host].guest[k]].cap;
        wanted += most_of(w, w->host[host].guest[k]);
    }
    return caps > 0 && wanted > pw_capacity(w, host) ? HV_PARKED_PCT / 100.0 : 0;
}

static double rate_of(const struct pw_world *w, unsigned env)
{
    const struct pw_env_state *e = &w->env[env];
    const struct pw_env *is = &w->s->env[env];
    double rate = INFINITY, demand = pw_guest_demand(w, e->first), parked = 0;
    unsigned at[PW_GUESTS];
    bool is_shared = false;

    for (unsigned k = 0; k < is->guests; k++) {
        const struct pw_guest *g = &w->guest[e->first + k];

        at[k] = g->host;
        is_shared |= g->share < SHARED_BELOW * demand;
        parked = fmax(parked, parked_part(w, g->host));
        rate = fmin(rate, g->stalled || g->cap > 0 ? 0 : g->share * pw_speed(w, g->host));
    }

    double waiting_s = pw_waiting_s(w, env, at) + parked;
    if (is->spins && is_shared)
        waiting_s += is->round_trips * SHARED_STEP_S;
    return rate > 0 ? rate / (1 + waiting_s * rate / demand) : 0;
}

static double use_of(const struct pw_world *w, const struct pw_guest *g, double rate)
{
    if (w->s->env[g->env].spins)
        return g->share;
    return rate > 0 ? rate / pw_speed(w, g->host) : 0;
}

static void one_group(struct pw_world *w, unsigned start)
{
    unsigned n_hosts = 0, n_envs = 0, *envs = w->work + w->s->n_hosts;

    w->stamp++;
    reach(w, start, &n_hosts);
    for (unsigned i = 0; i < n_hosts; i++) {
        const struct pw_host *h = &w->host[w->work[i]];

        w->host[w->work[i]].dirty = false;
        for (unsigned k = 0; k < h->n; k++) {
            unsigned env = w->guest[h->guest[k]].env;
            struct pw_env_state *e = &w->env[env];

            if (e->stamp == w->stamp)
                continue;
            e->stamp = w->stamp;
            envs[n_envs++] = env;
            pw_settle_env(w, env); /* at the rates so far */
            for (unsigned g = 0; g < w->s->env[env].guests; g++) {
                w->guest[e->first + g].share = pw_guest_demand(w, e->first + g);
                if (w->guest[e->first + g].host != PW_NOWHERE)
                    reach(w, w->guest[e->first + g].host, &n_hosts);
            }
        }
    }
    for (unsigned try = 0; try < TRIES; try++) {
        double changed = 0;

        for (unsigned i = 0; i < n_hosts; i++)
            changed = fmax(changed, divide(w, w->work[i]));
        if (changed < ENOUGH)
            break;
    }
    for (unsigned i = 0; i < n_envs; i++) {
        double rate = w->env[envs[i]].state == PW_RUNS ? rate_of(w, envs[i]) : 0;

        for (unsigned k = 0; k < w->s->env[envs[i]].guests; k++) {
            struct pw_guest *g = &w->guest[w->env[envs[i]].first + k];

            g->use = use_of(w, g, rate);
        }
        pw_rates_changed(w, envs[i], rate);
    }
}

void policy_cpu_rates(struct pw_world *w)
{
    for (unsigned h = 0; h < w->s->n_hosts; h++)
        if (w->host[h].dirty)
            one_group(w, h);
}
