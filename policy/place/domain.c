/* See domain.h. */
#include "policy/place/domain.h"

#include <math.h>

#include "policy/place/served.h"

#define LEAST_ABROAD 0.65 /* of their demand */
#define CLEARLY      1.2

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
