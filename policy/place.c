/* See place.h. */
#include "policy/place.h"

#include <math.h>

#define LEAST_ABROAD    0.65 /* of their demand */
#define CLEARLY         1.2
#define IDLE_GUESTS_PCT 50.0 /* so much sharing decides nothing */
#define TRIFLE          0.01 /* of a guest's work */

double place_claimed_pct(const struct policy_load *l)
{
    return l->demand_pct + l->dormant_pct;
}

struct place_host place_host_of(const struct policy_load *l)
{
    struct served_cores cores = served_cores_of(l);

    cores.own_pct += IDLE_GUESTS_PCT;
    return (struct place_host){.total_kb = l->total_kb,
                               .free_kb = l->free_kb,
                               .capacity_pct = l->capacity_pct,
                               .claimed_pct = place_claimed_pct(l),
                               .speed = l->speed,
                               .yielding_pct = l->yielding_pct,
                               .cores = cores,
                               .node_cores = l->node_cores,
                               .node_free_kb = l->node_free_kb};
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

static double pace_at(const struct place_host *h, double demand_pct)
{
    return served_part(served_limit_pct(h->capacity_pct), demand_pct) *
           served_sharing(&h->cores, demand_pct);
}

/* What the host would do more, as a part of the guest's demand: its pace, less its neighbours'
 * loss. */
static double work_added(const struct place_guest *g, const struct place_host *h)
{
    double own_pct = 100.0 * fmax(g->vcpus, 1), all_pct = claimed_with(g, h);
    double others_pct = all_pct - own_pct;

    return (all_pct * pace_at(h, all_pct) - others_pct * pace_at(h, others_pct)) / own_pct;
}

/* libxl puts each guest on the emptiest node. */
static bool fits_one_node(const struct place_guest *g, const struct place_host *h)
{
    if (!h->node_cores)
        return true;

    double nodes = fmax(1, floor(h->cores.own_pct / 100 / h->node_cores + 0.5));
    double on_that_node = floor(h->planned / nodes) + 1;
    return g->vcpus <= h->node_cores && on_that_node * (double)g->kb <= (double)h->node_free_kb;
}

bool place_is_better(const struct place_guest *g, const struct place_host *a,
                     const struct place_host *b)
{
    double faster = served_speed(a->speed, b->speed);
    double more = work_added(g, a) * faster - work_added(g, b);
    double on_a = pace_at(a, claimed_with(g, a)) * faster, on_b = pace_at(b, claimed_with(g, b));
    double used_a = utilisation_with(g, a), used_b = utilisation_with(g, b);

    if (fabs(more) > TRIFLE)
        return more > 0;
    if (on_a > on_b || on_a < on_b)
        return on_a > on_b;
    if (fits_one_node(g, a) != fits_one_node(g, b))
        return fits_one_node(g, a);
    if (used_a < used_b || used_a > used_b)
        return used_a < used_b;
    return a->planned < b->planned;
}

/* ---- domains ---- */

static double served_as_own(const struct place_guest *g, const struct place_host *h)
{
    return pace_at(h, claimed_with(g, h) - h->yielding_pct);
}

static double served_as_visitor(const struct place_guest *g, const struct place_host *h)
{
    double yielding_pct = h->yielding_pct + claimed_with(g, h) - h->claimed_pct;

    return served_leftover(served_limit_pct(h->capacity_pct), claimed_with(g, h), yielding_pct,
                           SERVED_VISITORS) *
           served_sharing(&h->cores, claimed_with(g, h));
}

typedef double served_fn(const struct place_guest *g, const struct place_host *h);

/* The part of its demand that the slowest guest would get, at that speed; 0 if memory lacks. */
static double slowest_on(const struct place_guest *g, unsigned guests, struct place_site site,
                         uint32_t speed, served_fn *served)
{
    double least = INFINITY;

    for (unsigned k = 0; k < guests; k++) {
        struct place_host *best = NULL;

        for (struct place_host *h = site.host; h < site.host + site.n; h++)
            if (h->free_kb >= (h->planned + 1) * g->kb && (!best || place_is_better(g, h, best)))
                best = h;
        if (!best)
            return 0;
        least = fmin(least, served(g, best) * served_speed(best->speed, speed));
        best->planned++;
    }
    return least;
}

struct place_home place_at_home(const struct place_guest *g, unsigned guests,
                                const struct place_site *home)
{
    uint32_t speed = 0;

    for (const struct place_host *h = home->host; h < home->host + home->n; h++)
        speed = served_faster(speed, h->speed);
    return (struct place_home){slowest_on(g, guests, *home, speed, served_as_own), speed};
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
        const struct place_domain *d = &others[i];
        double wanted_pct = d->claimed_pct + 100.0 * g->vcpus * guests;
        double times = d->capacity_pct / SERVED_ENOUGH / wanted_pct;

        if (d->free_kb >= g->kb * guests && times > most &&
            is_enough(fmin(times, 1), home.slowest)) {
            most = times;
            best = i;
        }
    }
    return best;
}

bool place_is_worth_leaving(const struct place_guest *g, unsigned guests, struct place_home home,
                            const struct place_site *away)
{
    return is_enough(slowest_on(g, guests, *away, home.speed, served_as_own), home.slowest);
}

bool place_is_worth_visiting(const struct place_guest *g, unsigned guests, struct place_home home,
                             const struct place_site *away)
{
    return is_enough(slowest_on(g, guests, *away, home.speed, served_as_visitor), home.slowest);
}
