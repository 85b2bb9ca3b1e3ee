/* See place.h. */
#include "policy/place.h"

#include <math.h>
#include <stdlib.h>

#include "policy/host/job/served.h"

double place_claimed_pct(const struct policy_load *l)
{
    return l->demand_pct + l->dormant_pct;
}

struct place_host place_host_of(const struct policy_load *l)
{
    return (struct place_host){.total_kb = l->total_kb,
                               .free_kb = l->free_kb,
                               .capacity_pct = l->capacity_pct,
                               .claimed_pct = place_claimed_pct(l),
                               .speed = l->speed};
}

static double claimed_with(const struct place_guest *g, const struct place_host *h)
{
    return h->claimed_pct + (h->planned + 1) * 100.0 * g->vcpus;
}

/* Of its memory or its CPU, whichever is higher. */
static double utilisation_with(const struct place_guest *g, const struct place_host *h)
{
    double left_kb = (double)h->free_kb - (h->planned + 1) * (double)g->kb;

    return fmax(1 - left_kb / fmax((double)h->total_kb, 1),
                claimed_with(g, h) / fmax(h->capacity_pct, 1));
}

static double served_with(const struct place_guest *g, const struct place_host *h)
{
    return served_part(served_limit_pct(h->capacity_pct), claimed_with(g, h));
}

bool place_is_better(const struct place_guest *g, const struct place_host *a,
                     const struct place_host *b)
{
    double on_a = served_with(g, a) * served_speed(a->speed, b->speed), on_b = served_with(g, b);
    double used_a = utilisation_with(g, a), used_b = utilisation_with(g, b);

    if (on_a > on_b || on_a < on_b)
        return on_a > on_b;
    if (used_a < used_b || used_a > used_b)
        return used_a < used_b;
    return a->planned < b->planned;
}

static int by_number(const void *a, const void *b)
{
    unsigned x = *(const unsigned *)a, y = *(const unsigned *)b;

    return (x > y) - (x < y);
}

void place_in_blocks(unsigned *host, unsigned guests)
{
    qsort(host, guests, sizeof *host, by_number);
}

unsigned place_domain(const struct place_guest *g, unsigned guests,
                      const struct place_domain *domains, unsigned n)
{
    double wanted_pct = 100.0 * g->vcpus * guests;
    double most = served_part(domains[0].capacity_pct, domains[0].claimed_pct + wanted_pct);
    unsigned best = 0;

    if (most >= SERVED_ENOUGH)
        return 0;
    for (unsigned i = 1; i < n; i++) {
        const struct place_domain *d = &domains[i];
        double part = served_part(d->capacity_pct, d->claimed_pct + wanted_pct);

        if (d->free_kb >= g->kb * guests && part > most) {
            most = part;
            best = i;
        }
    }
    return best;
}
