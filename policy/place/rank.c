/* The rankings, and the one loop that chooses a host. See place.h. */
#include "policy/place/place.h"

#include <math.h>

#include "peer/base/assert.h"
#include "policy/place/served.h"

#define IDLE_GUESTS_PCT 50.0 /* so much sharing of cores decides nothing */
#define TRIFLE          0.01 /* of a guest's work */

/* ---- for a guest that runs ---- */

double place_utilisation(const struct policy_load *l, uint64_t kb, double pct)
{
    double capacity_pct = place_capacity_pct(l);
    double demand_pct = l->lasting_known ? l->lasting_pct + l->spread_pct : l->demand_pct;
    double memory = l->total_kb ? (double)(l->total_kb - l->free_kb + kb) / (double)l->total_kb : 1;
    double cpu = capacity_pct > 0 ? (place_in_pool_pct(l, demand_pct) + pct) / capacity_pct : 1;

    return fmax(fmax(memory, cpu), policy_saturated(l) ? 1 : 0);
}

/* Returns a host's utilisation, and more than 1 above that if it has too few CPUs for the vCPUs. */
static double tightness(const struct place_guest *g, const struct policy_load *l)
{
    double lacking = 1 - served_part(served_limit_pct(place_capacity_pct(l)), 100.0 * g->vcpus);

    return place_utilisation(l, g->kb, g->pct) + (lacking > 0 ? 1 + lacking : 0);
}

bool place_by_utilisation(const struct place_guest *g, const struct place_host *a,
                          const struct place_host *b)
{
    return tightness(g, &a->load) < tightness(g, &b->load);
}

/* A guest that crowds meets the present demand, of which that of visitors gives way to it. */
static double crowding(const struct place_guest *g, struct policy_load l)
{
    l.lasting_known = false;
    l.demand_pct -= g->is_visitor ? 0 : l.yielding_pct;
    return tightness(g, &l);
}

static bool by_crowding(const struct place_guest *g, const struct place_host *a,
                        const struct place_host *b)
{
    return crowding(g, a->load) < crowding(g, b->load);
}

bool place_by_memory(const struct place_guest *g, const struct place_host *a,
                     const struct place_host *b)
{
    return a->load.free_kb - a->planned * g->kb > b->load.free_kb - b->planned * g->kb;
}

/* ---- for an environment that arrives ---- */

static double times_it_fits(const struct place_guest *g, const struct policy_load *l)
{
    VI_ASSERT(g->kb > 0 && g->pct > 0);
    return fmin((double)l->free_kb / (double)g->kb, place_free_pct(l) / g->pct);
}

bool place_by_speed(const struct place_guest *g, const struct place_host *a,
                    const struct place_host *b)
{
    double faster = served_speed(a->load.speed, b->load.speed);

    if (faster > 1 || faster < 1)
        return faster > 1;
    return times_it_fits(g, &a->load) > times_it_fits(g, &b->load);
}

bool place_by_tightest_fit(const struct place_guest *g, const struct place_host *a,
                           const struct place_host *b)
{
    return times_it_fits(g, &a->load) < times_it_fits(g, &b->load);
}

/* ---- for a guest that is about to start ---- */

/* A host whose disk or uplink is saturated counts as busy, so it is chosen late. */
static double claimed_with(const struct place_guest *g, const struct place_host *h)
{
    return place_in_pool_pct(&h->load, place_claimed_pct(&h->load)) +
           (policy_saturated(&h->load) ? h->load.capacity_pct : 0) +
           (h->planned + 1) * 100.0 * g->vcpus;
}

static struct served_cores cores_of(const struct place_host *h)
{
    struct served_cores cores = served_cores_of(&h->load);

    cores.own_pct += IDLE_GUESTS_PCT;
    return cores;
}

static double pace_at(const struct place_host *h, double demand_pct)
{
    const struct served_cores cores = cores_of(h);

    return served_part(served_limit_pct(place_capacity_pct(&h->load)), demand_pct) *
           served_sharing(&cores, demand_pct);
}

double place_pace(const struct place_guest *g, const struct place_host *h, bool is_visitor)
{
    const struct served_cores cores = cores_of(h);
    double all_pct = claimed_with(g, h), own_pct = (h->planned + 1) * 100.0 * g->vcpus;

    if (!is_visitor)
        return pace_at(h, all_pct - h->load.yielding_pct);
    return served_leftover(served_limit_pct(place_capacity_pct(&h->load)), all_pct,
                           h->load.yielding_pct + own_pct, SERVED_VISITORS) *
           served_sharing(&cores, all_pct);
}

/* Returns what the host would do more, as a part of the guest's demand: the guest's pace, less its
 * neighbours' loss. */
static double work_added(const struct place_guest *g, const struct place_host *h)
{
    double own_pct = 100.0 * fmax(g->vcpus, 1), all_pct = claimed_with(g, h);
    double others_pct = all_pct - own_pct;

    return (all_pct * pace_at(h, all_pct) - others_pct * pace_at(h, others_pct)) / own_pct;
}

/* libxl puts each guest on the emptiest NUMA node. */
static bool fits_one_numa_node(const struct place_guest *g, const struct place_host *h)
{
    const struct policy_load *l = &h->load;
    if (!l->node_cores)
        return true;

    double nodes = fmax(1, floor(cores_of(h).own_pct / 100 / l->node_cores + 0.5));
    double on_that_node = floor(h->planned / nodes) + 1;
    return g->vcpus <= l->node_cores && on_that_node * (double)g->kb <= (double)l->node_free_kb;
}

/* Returns the part of the host's memory or CPU that would be claimed, whichever is higher. */
static double claimed_part(const struct place_guest *g, const struct place_host *h)
{
    double left_kb = (double)h->load.free_kb - (h->planned + 1) * (double)g->kb;

    return fmax(1 - left_kb / fmax((double)h->load.total_kb, 1),
                claimed_with(g, h) / fmax(place_capacity_pct(&h->load), 1));
}

bool place_by_pace(const struct place_guest *g, const struct place_host *a,
                   const struct place_host *b)
{
    double faster = served_speed(a->load.speed, b->load.speed);
    double more = work_added(g, a) * faster - work_added(g, b);
    double on_a = pace_at(a, claimed_with(g, a)) * faster, on_b = pace_at(b, claimed_with(g, b));
    double used_a = claimed_part(g, a), used_b = claimed_part(g, b);

    if (fabs(more) > TRIFLE)
        return more > 0;
    if (on_a > on_b || on_a < on_b)
        return on_a > on_b;
    if (fits_one_numa_node(g, a) != fits_one_numa_node(g, b))
        return fits_one_numa_node(g, a);
    if (used_a < used_b || used_a > used_b)
        return used_a < used_b;
    return a->planned < b->planned;
}

/* ---- choosing ---- */

static bool is_host(const struct vi_id *id, const struct place_host *h)
{
    return !vi_id_is_zero(id) && vi_id_equal(id, &h->id);
}

enum place_tier place_tier(const struct place_guest *g, const struct place_host *h)
{
    if (h->load.has_failed)
        return PLACE_TIER_FAILED;
    if (is_host(&g->receiver, h))
        return PLACE_TIER_RECEIVER;
    return is_host(&g->standby, h) ? PLACE_TIER_STANDBY : PLACE_TIER_USUAL;
}

bool place_is_better(const struct place_guest *g, const struct place_host *a,
                     const struct place_host *b, place_ranking *ranking)
{
    enum place_tier of_a = place_tier(g, a), of_b = place_tier(g, b);

    return of_a == of_b ? ranking(g, a, b) : of_a < of_b;
}

struct place_choice place_choose(const struct place_guest *g, struct place_host *hosts, unsigned n,
                                 place_ranking *ranking)
{
    struct place_choice c = {0};

    for (unsigned i = 0; i < n; i++) {
        struct place_verdict v = place_filter(g, &hosts[i]);
        struct place_host **best = v.reason == PLACE_ARRIVALS ? &c.busy : &c.host;

        if (place_is_lasting(v.reason))
            c.obstacle = v;
        else if ((!v.reason || v.reason == PLACE_ARRIVALS) &&
                 (!*best || place_is_better(g, &hosts[i], *best, ranking)))
            *best = &hosts[i];
    }
    return c;
}

struct place_choice place_for_drain(const struct place_guest *g, struct place_host *hosts,
                                    unsigned n, bool may_wait)
{
    place_ranking *ranking = g->crowds ? by_crowding : place_by_utilisation;
    struct place_choice c = place_choose(g, hosts, n, ranking);
    bool is_poor = c.host && (g->crowds || place_tier(g, c.host) > PLACE_TIER_USUAL);

    if (may_wait && is_poor && c.busy && place_is_better(g, c.busy, c.host, ranking))
        c.host = NULL;
    return c;
}

static bool is_asked_before(const struct place_guest *g, const struct place_host *a,
                            const struct place_host *b)
{
    bool is_better = place_is_better(g, a, b, place_by_pace);

    if (a->load.free_kb >= g->kb && b->load.free_kb >= g->kb &&
        is_better != place_is_better(g, b, a, place_by_pace))
        return is_better;
    if (a->load.free_kb != b->load.free_kb)
        return a->load.free_kb > b->load.free_kb;
    return vi_id_compare(&a->id, &b->id) < 0;
}

/* Speeds that are nearly equal make no order for qsort(), so this is an insertion sort. */
unsigned place_shortlist(const struct place_guest *g, const struct place_host *h,
                         struct place_host *list, unsigned n, unsigned most)
{
    unsigned at = n;

    VI_ASSERT(n <= most);
    for (; at > 0 && is_asked_before(g, h, &list[at - 1]); at--)
        if (at < most)
            list[at] = list[at - 1];
    if (at < most)
        list[at] = *h;
    return n + (n < most);
}
