/* See domain.h. */
#include "policy/place/domain.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "policy/place/served.h"

#define LEAST_ABROAD 0.65 /* of their demand */
#define CLEARLY      1.2
#define ROUNDING_PCT 0.5 /* of a sum of figures from messages */

double place_rank_domain(const struct place_domain *d, uint64_t kb, double pct)
{
    double limit_pct = d->capacity_pct / SERVED_ENOUGH;

    if (d->free_kb < kb)
        return 0;
    if (d->claimed_pct + pct > limit_pct)
        return served_part(limit_pct, d->claimed_pct + pct);
    return fmax(1, fmin((double)d->free_kb / (double)(kb ? kb : 1024),
                        (limit_pct - d->claimed_pct) / fmax(pct, 1)));
}

enum place_reason place_filter_lender(const struct place_limits *limits,
                                      const struct place_limits *total)
{
    bool is_within = total->guests <= limits->guests && total->kb <= limits->kb &&
                     total->pct <= limits->pct + ROUNDING_PCT;

    return is_within ? PLACE_FITS : PLACE_LENDER;
}

void place_name_limit(const char *domain, const struct place_limits *limits,
                      const struct place_limits *total, char *why, size_t cap)
{
    if (total->guests > limits->guests)
        snprintf(why, cap, "%s allows %u guest(s), and would have %u", domain, limits->guests,
                 total->guests);
    else if (total->kb / 1024 > limits->kb / 1024 || total->pct <= limits->pct)
        snprintf(why, cap, "%s allows %" PRIu64 " MiB of memory, and would have %" PRIu64, domain,
                 limits->kb / 1024, total->kb / 1024);
    else
        snprintf(why, cap, "%s allows %.4g CPU(s), and would have %.4g", domain, limits->pct / 100,
                 total->pct / 100);
}

/* Returns the part of its demand that the slowest guest would get, against that speed, or 0 if a
 * guest finds no host. */
static double slowest_on(const struct place_guest *g, unsigned guests, struct place_site site,
                         uint32_t speed, bool are_visitors)
{
    double least = INFINITY;

    for (unsigned k = 0; k < guests; k++) {
        struct place_host *best = place_choose(g, site.host, site.n, place_by_pace).host;
        if (!best)
            return 0;

        least =
            fmin(least, place_pace(g, best, are_visitors) * served_speed(best->load.speed, speed));
        best->planned++;
    }
    return least;
}

struct place_home place_at_home(const struct place_guest *g, unsigned guests,
                                const struct place_site *home)
{
    uint32_t speed = 0;

    for (const struct place_host *h = home->host; h < home->host + home->n; h++)
        speed = served_faster(speed, h->load.speed);
    return (struct place_home){slowest_on(g, guests, *home, speed, false), speed};
}

/* Guests that don't quite fit there have no reserve, so they must gain clearly. */
static bool is_enough(double there, double at_home)
{
    if (at_home >= SERVED_ENOUGH || at_home <= 0)
        return at_home <= 0 && there > 0;
    if (there >= SERVED_ENOUGH)
        return SERVED_ENOUGH * there > at_home;
    return there >= LEAST_ABROAD && there > CLEARLY * at_home;
}

unsigned place_domain(const struct place_guest *g, unsigned guests, struct place_home home,
                      const struct place_domain *others, unsigned n)
{
    double most = 0;
    unsigned best = n;

    for (unsigned i = 0; i < n; i++) {
        double times = place_rank_domain(&others[i], g->kb * guests, 100.0 * g->vcpus * guests);

        if (times > most && is_enough(fmin(times, 1), home.slowest)) {
            most = times;
            best = i;
        }
    }
    return best;
}

bool place_is_worth_leaving(const struct place_guest *g, const struct place_host *here,
                            const struct place_host *there)
{
    double faster = served_speed(there->load.speed, here->load.speed);

    return is_enough(place_pace(g, there, false) * faster,
                     place_fits(g, here) ? place_pace(g, here, false) : 0);
}

bool place_is_worth_visiting(const struct place_guest *g, unsigned guests, struct place_home home,
                             const struct place_site *away)
{
    return is_enough(slowest_on(g, guests, *away, home.speed, true), home.slowest);
}
