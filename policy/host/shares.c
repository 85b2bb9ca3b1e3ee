/* See shares.h. */
#include "policy/host/shares.h"

#include <math.h>
#include <string.h>

#define NOISE    0.1 /* so much of a CPU doesn't keep one more vCPU busy */
#define ROUNDING 1e-6
/* An environment that needs higher weights to get all that it wants has this much to spare. */
#define MARGIN 1.15

void policy_divide(double capacity, unsigned n, const double *want, const double *shares,
                   double *out)
{
    bool done[POLICY_GUESTS] = {false};
    double left = capacity > 0 ? capacity : 0;
    for (unsigned i = 0; i < n; i++)
        out[i] = 0;
    for (unsigned round = 0; round < n; round++) {
        double sum = 0, taken = 0;
        bool someone = false;
        for (unsigned i = 0; i < n; i++)
            if (!done[i])
                sum += shares[i];
        if (sum <= 0)
            return;
        for (unsigned i = 0; i < n; i++)
            /* guests that want less than their share get all that they want */
            if (!done[i] && want[i] <= left * shares[i] / sum) {
                out[i] = want[i];
                taken += want[i];
                done[i] = someone = true;
            }
        left = left > taken ? left - taken : 0;
        if (someone)
            continue;
        for (unsigned i = 0; i < n; i++)
            /* all others want more, so the rest is divided by shares */
            if (!done[i])
                out[i] = left * shares[i] / sum;
        return;
    }
}

double shares_busy_vcpus(double runnable_pct)
{
    return fmax(1, ceil(runnable_pct / 100 - NOISE));
}

static double sum_of(const double *v, unsigned n)
{
    double sum = 0;
    for (unsigned i = 0; i < n; i++)
        sum += v[i];
    return sum;
}

/* Divides `capacity` among n guests as Xen would with their own weights. Returns the highest rate
 * that one of them gets. */
static double by_claims(struct shares *s, unsigned first, unsigned n, double capacity)
{
    double *claim = s->claim + first, rate = 0;
    for (unsigned i = 0; i < n; i++)
        claim[i] = s->weight[first + i] * s->vcpus[first + i];
    policy_divide(capacity, n, s->want + first, claim, s->got + first);
    for (unsigned i = 0; i < n; i++)
        rate = fmax(rate, s->got[first + i] / claim[i]);
    return rate;
}

/* Its shares count for more if the guests that want CPU have higher weights. */
static double claim_of(const struct shares *s, const struct share_env *e, double wants)
{
    double weight = 0;
    if (wants <= 0)
        return e->is.shares;

    for (unsigned i = e->first; i < e->first + e->n; i++)
        weight += s->weight[i] * s->want[i] / wants;
    return e->is.shares * weight / SHARES_USUAL_WEIGHT;
}

static void among_envs(struct shares *s)
{
    double wants[POLICY_GUESTS] = {0}, shares[POLICY_GUESTS] = {0}, gets[POLICY_GUESTS];
    for (unsigned k = 0; k < s->n_envs; k++) {
        wants[k] = sum_of(s->want + s->env[k].first, s->env[k].n);
        shares[k] = claim_of(s, &s->env[k], wants[k]);
    }
    policy_divide(sum_of(s->got, s->managed), s->n_envs, wants, shares, gets);

    for (unsigned k = 0; k < s->n_envs; k++) {
        struct share_env *e = &s->env[k];
        double factor = by_claims(s, e->first, e->n, gets[k]) / s->rate;
        if (gets[k] < wants[k] - ROUNDING)
            e->factor = factor;
        else if (factor > 1 + ROUNDING)
            e->factor = factor * MARGIN;
    }
}

void shares_divide(struct shares *s, double capacity)
{
    memcpy(s->got, s->want, s->n * sizeof *s->got);
    s->rate = sum_of(s->want, s->n) > capacity ? by_claims(s, 0, s->n, capacity) : 0;
    for (unsigned k = 0; k < s->n_envs; k++)
        s->env[k].factor = 1;
    if (s->rate > 0)
        among_envs(s);
}
