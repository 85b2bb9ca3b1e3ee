/* Forecasts what each guest, and the host, will want: a mean and a spread.
 *
 * The demand of this moment says little about the next five minutes. In PlanetLab's traces a
 * guest's demand is almost uncorrelated with that of five minutes before. So samples are kept for
 * hours and forgotten exponentially; at the beginning they all count the same. When a guest
 * takes up other work, its past would mislead for hours, so its history begins anew.
 *
 * The host's mean and variance are sums over its guests, so a guest that comes or goes changes them
 * at once by its own part. */
#include <math.h>

#include "policy/host/internal.h"

#define MEMORY_S    (3 * 3600.0)
#define LATELY_S    900.0
#define LATELY_PART 0.25 /* of the expected demand, so that it follows a lasting change */
/* A usual guest's variance for each percent of its mean. It stands in for what hasn't been seen of
 * a guest, and counts as much as USUAL_S seconds of the guest's own samples. */
#define USUAL   5.0
#define USUAL_S 3600.0
/* Balancing fears rare peaks, which are more frequent than in a normal distribution and also come
 * from guests that were calm so far. The first is a factor, the second is in the unit of USUAL. */
#define TAILS    1.5
#define SURPRISE 3.0
/* Caution multiplies the measured variance by at most this, so that steady load is left alone. */
#define CAUTION_MOST 9.0
/* A guest has other work if its demand is this far from its mean, in standard deviations and in
 * percent of a CPU, for this long without a break. */
#define CHANGE_SPREADS 3.0
#define CHANGE_PCT     10.0
#define CHANGE_LASTS   (30 * VI_MIN)

static double weight_of(vi_time span, vi_time seen, double memory_s)
{
    double over_s = (double)seen / 1e6 < memory_s ? (double)seen / 1e6 : memory_s;
    return (double)span / 1e6 < over_s ? (double)span / 1e6 / over_s : 1;
}

static void learn(struct demand_history *h, double pct, vi_time span)
{
    double off = pct - h->mean, a;
    h->seen += span;
    a = weight_of(span, h->seen, MEMORY_S);
    h->mean += a * off;
    h->variance += a * (off * (pct - h->mean) - h->variance);
    h->lately += weight_of(span, h->seen, LATELY_S) * (pct - h->lately);
}

static bool is_unusual(const struct demand_history *h, double pct)
{
    double off = fabs(pct - h->mean);
    return h->seen && off > CHANGE_PCT && off * off > CHANGE_SPREADS * CHANGE_SPREADS * h->variance;
}

void policy_forecast_guest(struct policy *p, struct guest_state *g, vi_time now)
{
    static const struct demand_history none;
    struct demand_history *h = &g->history.demand;
    vi_time span = now - g->last_at;
    double most = 100.0 * g->in.vcpus + 1;
    if (span <= 0)
        return;
    if (h->mean > most || h->lately > most || h->variance > most * most)
        *h = none; /* it has lost CPUs, or another host told nonsense */
    if (!g->unusual.seen)
        g->before_unusual = *h;
    learn(h, g->demand_pct, span);
    if (is_unusual(&g->before_unusual, g->demand_pct))
        learn(&g->unusual, g->demand_pct, span);
    else
        g->unusual = none;
    if (g->unusual.seen >= CHANGE_LASTS) {
        *h = g->unusual;
        g->unusual = none;
        p->work_changed = true;
    }
}

double policy_usual_variance(double mean)
{
    return USUAL * mean;
}

static bool counts(const struct guest_state *g)
{
    return g->used && (g->in.running || g->awaited);
}

static void expect(const struct policy *p, struct guest_state *g)
{
    const struct demand_history *h = &g->history.demand;
    double unknown = USUAL_S / (USUAL_S + (double)h->seen / 1e6);
    g->lasting_pct = h->seen ? h->mean + LATELY_PART * (h->lately - h->mean) : g->demand_pct;
    g->lasting_var = (1 - unknown) * h->variance + unknown * policy_usual_variance(g->lasting_pct);
    if (!p->cfg.pack) /* packing accepts frequent shortages, so rare peaks don't matter to it */
        g->lasting_var = TAILS * g->lasting_var + SURPRISE * g->lasting_pct;
}

void policy_forecast_sum(struct policy *p)
{
    double mean = 0, assumed = 0, measured = 0, variance;
    for (unsigned i = 0; i < p->top; i++) {
        struct guest_state *g = &p->guests[i];
        if (!counts(g))
            continue;
        expect(p, g);
        mean += g->lasting_pct;
        assumed += g->lasting_var;
        measured += g->history.demand.variance;
    }
    variance = p->cfg.pack ? assumed : fmin(assumed, CAUTION_MOST * measured);
    /* The guests of a parallel job peak together, so their total varies more than the sum says. */
    if (p->swing_apart > 0)
        variance = fmax(variance, measured * p->swing_together / p->swing_apart);
    for (unsigned i = 0; assumed > 0 && i < p->top; i++)
        if (counts(&p->guests[i]))
            p->guests[i].lasting_var *= variance / assumed;
    p->load.lasting_pct = mean + p->unmanaged_pct;
    p->load.spread_pct = sqrt(fmax(0, variance));
}

void policy_forecast_host(struct policy *p, vi_time now)
{
    vi_time span = p->forecast_at ? now - p->forecast_at : p->cfg.period;
    double sum = 0, squares = 0, variances = 0, a;
    for (unsigned i = 0; i < p->top; i++) {
        const struct guest_state *g = &p->guests[i];
        double off = counts(g) && g->measured ? g->demand_pct - g->history.demand.mean : 0;
        sum += off;
        squares += off * off;
        variances += g->history.demand.variance;
    }
    if (p->work_changed) /* guests that changed together needn't swing together */
        p->swing_together = p->swing_apart = variances;
    p->work_changed = false;
    p->forecast_at = now;
    p->forecast_seen += span;
    a = weight_of(span, p->forecast_seen, MEMORY_S);
    p->swing_together += a * (sum * sum - p->swing_together);
    p->swing_apart += a * (squares - p->swing_apart);
    p->load.lasting_known = p->forecast_seen >= p->cfg.forecast_after;
    policy_forecast_sum(p);
}

/* Returns the mean of the demand beyond the capacity, if demand is normally distributed (the unit
 * normal loss). */
double policy_unserved(double mean, double spread, double capacity)
{
    double z, above = mean - capacity;
    if (spread < 0.01)
        return above > 0 ? above : 0;
    z = -above / spread;
    return spread * exp(-z * z / 2) / sqrt(2 * M_PI) + above * erfc(z / M_SQRT2) / 2;
}
