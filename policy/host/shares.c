/* See shares.h. */
#include "policy/host/shares.h"

#include <math.h>
#include <string.h>

#include "policy/place/served.h"

#define NOISE    0.1 /* so much of a CPU doesn't keep one more vCPU busy */
#define ROUNDING 1e-6
/* An environment that needs higher weights to get all that it wants has this much to spare. */
#define MARGIN 1.15
/* The rate at which a vCPU of the usual weight gets a whole CPU. */
#define USUAL_RATE (100 / SHARES_USUAL_WEIGHT)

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
    for (unsigned k = s->visiting; k < s->n_envs; k++) {
        wants[k] = sum_of(s->want + s->env[k].first, s->env[k].n);
        shares[k] = claim_of(s, &s->env[k], wants[k]);
    }
    policy_divide(sum_of(s->got + s->visitors, s->managed - s->visitors), s->n_envs, wants, shares,
                  gets);

    for (unsigned k = s->visiting; k < s->n_envs; k++) {
        struct share_env *e = &s->env[k];
        double factor = by_claims(s, e->first, e->n, gets[k]) / s->rate;
        if (gets[k] < wants[k] - ROUNDING)
            e->factor = factor;
        else if (factor > 1 + ROUNDING)
            e->factor = factor * MARGIN;
    }
}

/* ---- visitors ---- */

/* The domains that have visitors here. */
struct lessees {
    unsigned n;
    unsigned of_env[POLICY_GUESTS];
    double want[POLICY_GUESTS], promised[POLICY_GUESTS];
};

static void list_lessees(const struct shares *s, double capacity, struct lessees *l)
{
    for (unsigned k = 0; k < s->visiting; k++) {
        unsigned first = 0;
        while (!vi_id_equal(&s->env[first].is.home, &s->env[k].is.home))
            first++;
        l->of_env[k] = first < k ? l->of_env[first] : l->n++;
        l->want[l->of_env[k]] += sum_of(s->want + s->env[k].first, s->env[k].n);
        l->promised[l->of_env[k]] = s->env[k].is.home_part * capacity;
    }
    for (unsigned d = 0; d < l->n; d++)
        l->promised[d] = fmax(l->promised[d], SERVED_VISITORS * capacity / l->n);

    double all = sum_of(l->promised, l->n), most = s->foreign_part * capacity;
    for (unsigned d = 0; all > most && d < l->n; d++)
        l->promised[d] *= most / all;
}

/* Divides what each domain gets among its environments, and that among their guests. `spare`
 * becomes what each environment could take if it wanted more. */
static void among_visitors(struct shares *s, const struct lessees *l, const double *of_lessee,
                           double *spare)
{
    for (unsigned d = 0; d < l->n; d++) {
        double wants[POLICY_GUESTS] = {0}, shares[POLICY_GUESTS] = {0}, gets[POLICY_GUESTS];

        for (unsigned k = 0; k < s->visiting; k++)
            if (l->of_env[k] == d) {
                wants[k] = sum_of(s->want + s->env[k].first, s->env[k].n);
                shares[k] = s->env[k].is.shares;
            }
        policy_divide(of_lessee[d], s->visiting, wants, shares, gets);

        double all_shares = sum_of(shares, s->visiting);
        for (unsigned k = 0; k < s->visiting; k++)
            if (l->of_env[k] == d) {
                (void)by_claims(s, s->env[k].first, s->env[k].n, gets[k]);
                spare[k] = fmax(gets[k], of_lessee[d] * shares[k] / all_shares);
            }
    }
}

/* The rate that serves all own guests, and a job of the usual weight that may begin any moment. */
static double safe_rate(const struct shares *s)
{
    double rate = USUAL_RATE;

    for (unsigned i = s->visitors; i < s->n; i++)
        rate = fmax(rate, s->want[i] / (s->weight[i] * s->vcpus[i]));
    return rate;
}

/* Visitors' weights claim only what is promised, even on an idle host. Xen gives them the rest
 * while nobody else wants it, so an own job needn't wait for the next evaluation. */
static void weigh_visitors(struct shares *s, const double *allowed)
{
    s->contended_rate = s->rate > 0 ? s->rate : safe_rate(s);
    for (unsigned k = 0; k < s->visiting; k++) {
        struct share_env *e = &s->env[k];
        e->factor = allowed[k] / (s->contended_rate * sum_of(s->claim + e->first, e->n));
    }
}

/* Returns what all visitors get together. */
static double serve_visitors(struct shares *s, double capacity, double *allowed)
{
    struct lessees l = {0};
    double gets[POLICY_GUESTS], unused[POLICY_GUESTS];

    list_lessees(s, capacity, &l);
    among_visitors(s, &l, l.promised, allowed);
    memcpy(s->promised, s->got, s->visitors * sizeof *s->got);

    double left = capacity - sum_of(s->want + s->visitors, s->n - s->visitors);
    policy_divide(fmax(left, sum_of(s->promised, s->visitors)), l.n, l.want, l.promised, gets);
    among_visitors(s, &l, gets, unused);
    return sum_of(s->got, s->visitors);
}

void shares_divide(struct shares *s, double capacity)
{
    double allowed[POLICY_GUESTS];
    unsigned own = s->n - s->visitors;

    memcpy(s->got, s->want, s->n * sizeof *s->got);
    if (s->visitors)
        capacity -= serve_visitors(s, fmax(capacity, 0), allowed);

    bool is_short = sum_of(s->want + s->visitors, own) > capacity + ROUNDING;
    s->rate = is_short ? by_claims(s, s->visitors, own, capacity) : 0;
    for (unsigned k = 0; k < s->n_envs; k++)
        s->env[k].factor = 1;
    if (s->rate > 0)
        among_envs(s);
    if (s->visitors)
        weigh_visitors(s, allowed);
}
