/* Two central planners that show what knowledge is worth: one knows every guest's past, the other
 * the whole day. Both are greedy, so they show what can be reached, not what is best. They share no
 * forecast with Violin, so that they stay a fixed measure when it changes. */
#include "tests/sim/trace/systems.h"

#include <math.h>
#include <stdlib.h>

#include "policy/host/internal.h"
#include "tests/sim/engine/tools.h"

/* Returns how bad a host's prospects are if a guest comes (sign 1), leaves (-1), or neither (0). */
typedef double risk_of(const struct tw *w, const void *known, unsigned host, unsigned guest,
                       double sign);

/* Makes the move from this host that lowers the risk most, if that is by more than `price`. The
 * risk that it adds at the destination counts `caution` times. */
static bool best_move(struct tw *w, unsigned host, risk_of *risk, const void *known, double price,
                      double caution)
{
    unsigned guest = TW_NOWHERE, place = 0;
    double before = risk(w, known, host, 0, 0), most = price;

    for (unsigned k = 0; before > price && k < w->host[host].n; k++) {
        unsigned g = w->host[host].guest[k];
        double relief = before - risk(w, known, host, g, -1);

        for (unsigned to = 0; relief > most && to < w->n_hosts; to++) {
            double net = relief - caution * (risk(w, known, to, g, 1) - risk(w, known, to, g, 0));

            if (net > most && to != host && !tw_would_return(w, g, to)) {
                most = net;
                guest = g;
                place = to;
            }
        }
    }
    if (guest != TW_NOWHERE)
        tw_move(w, guest, place);
    return guest != TW_NOWHERE;
}

/* ---- knows only the past ----
 *
 * The risk is the demand that a host is expected to leave unserved. */

#define PAST_STEPS    24.0 /* how long samples are remembered */
#define PAST_SURPRISE 6.0  /* variance that is added for each percent of a guest's mean */
#define PAST_PRICE    0.25 /* of a move, in percent of a CPU */
#define PAST_CAUTION  3.0

struct moments {
    double mean, variance;
};

static double past_risk(const struct tw *w, const void *known, unsigned host, unsigned guest,
                        double sign)
{
    const struct moments *of = known;
    const struct tw_host *h = &w->host[host];
    double mean = sign * of[guest].mean, variance = sign * of[guest].variance;

    for (unsigned k = 0; k < h->n; k++) {
        mean += of[h->guest[k]].mean;
        variance += of[h->guest[k]].variance;
    }
    return policy_unserved(mean, sqrt(fmax(0, variance + PAST_SURPRISE * mean)), h->capacity);
}

void ts_knows_past(struct tw *w, const struct ts_config *c)
{
    struct moments *of = zeroed(w->n_guests, sizeof *of);

    (void)c;
    for (unsigned k = 0; k < TRACE_STEPS; k++) {
        double weight = 1 / fmin(k + 1, PAST_STEPS);

        tw_begin_step(w, k);
        for (unsigned g = 0; g < w->n_guests; g++) {
            double off = w->guest[g].demand - of[g].mean;

            of[g].mean += weight * off;
            of[g].variance = (1 - weight) * (of[g].variance + weight * off * off);
        }
        for (unsigned h = 0; k > 0 && h < w->n_hosts; h++)
            while (best_move(w, h, past_risk, of, PAST_PRICE, PAST_CAUTION))
                ;
    }
    free(of);
}

/* ---- knows the whole day ----
 *
 * It acts in the last step before an overload. The risk is how often and how far a host will be
 * overloaded in the rest of the day; the next step outweighs the others, which can still be mended.
 */

#define NEXT_STEP 1000.0

static double demand_at(const struct tw *w, unsigned guest, unsigned step)
{
    return w->guest[guest].scale * w->t->guest[guest].pct[step];
}

static double host_demand_at(const struct tw *w, unsigned host, unsigned step)
{
    double sum = 0;

    for (unsigned k = 0; k < w->host[host].n; k++)
        sum += demand_at(w, w->host[host].guest[k], step);
    return sum;
}

static double day_risk(const struct tw *w, const void *known, unsigned host, unsigned guest,
                       double sign)
{
    double risk = 0;

    (void)known;
    for (unsigned k = w->step + 1; k < TRACE_STEPS; k++) {
        double use =
            (host_demand_at(w, host, k) + sign * demand_at(w, guest, k)) / w->host[host].capacity;

        if (use >= 1)
            risk += k == w->step + 1 ? NEXT_STEP * use : use;
    }
    return risk;
}

void ts_knows_day(struct tw *w, const struct ts_config *c)
{
    (void)c;
    for (unsigned k = 0; k < TRACE_STEPS; k++) {
        tw_begin_step(w, k);
        for (unsigned h = 0; k + 1 < TRACE_STEPS && h < w->n_hosts; h++)
            while (host_demand_at(w, h, k + 1) >= w->host[h].capacity &&
                   best_move(w, h, day_risk, NULL, 1, 1))
                ;
    }
}
