/* See pack.h. */
#include "policy/place/pack.h"

#include <math.h>
#include <stdlib.h>

#include "peer/base/assert.h"
#include "policy/place/served.h"

/* Capacities that differ by less count as equal, because summaries are rounded and dom0s differ. */
#define ALIKE 0.10

static double fullness(const struct policy_load *l)
{
    VI_ASSERT(l->lasting_known);
    return l->capacity_pct > 0 ? l->lasting_pct / l->capacity_pct : 1;
}

static int fullest_first(const void *x, const void *y)
{
    const struct place_host *a = x, *b = y;
    double more = fullness(&a->load) - fullness(&b->load);

    return more > 0 ? -1 : more < 0 ? 1 : vi_id_compare(&b->id, &a->id);
}

static int largest_first(const void *x, const void *y)
{
    const struct place_host *a = x, *b = y;

    return (a->load.capacity_pct < b->load.capacity_pct) -
           (a->load.capacity_pct > b->load.capacity_pct);
}

static bool is_clearly_larger(const struct place_host *a, const struct place_host *b)
{
    return b->load.capacity_pct < (1 - ALIKE) * a->load.capacity_pct;
}

bool place_pack_prefers(const struct place_host *a, const struct place_host *b)
{
    return is_clearly_larger(a, b) || (!is_clearly_larger(b, a) && fullest_first(a, b) < 0);
}

/* Being alike isn't transitive, so the hosts are first put into classes of one size. */
void place_pack_sort(struct place_host *hosts, unsigned n)
{
    qsort(hosts, n, sizeof *hosts, largest_first);
    for (unsigned first = 0, end; first < n; first = end) {
        for (end = first + 1; end < n && !is_clearly_larger(&hosts[first], &hosts[end]);)
            end++;
        qsort(hosts + first, end - first, sizeof *hosts, fullest_first);
    }
}

bool place_pack_fits(const struct place_guest *g, const struct place_host *h)
{
    const struct policy_load *l = &h->load;
    VI_ASSERT(l->lasting_known);

    double capacity_pct = fmin(served_work_pct(l, INFINITY), place_capacity_pct(l));
    double mean_pct = place_in_pool_pct(l, l->lasting_pct) + g->lasting_pct;
    double spread_pct = sqrt(l->spread_pct * l->spread_pct + g->variance);
    if (place_in_pool_pct(l, l->demand_pct) + g->pct > capacity_pct ||
        mean_pct > PLACE_PACK_FULL * capacity_pct ||
        mean_pct + PLACE_PACK_SPREADS * spread_pct > capacity_pct)
        return false;

    enum place_reason reason = place_filter(g, h).reason;
    return (!reason || reason == PLACE_ARRIVALS) && place_tier(g, h) <= PLACE_TIER_USUAL;
}
