/* The filter, and its reasons in words. See place.h. */
#include "policy/place/place.h"

#include <math.h>

#include "peer/base/amount.h"
#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "policy/place/served.h"

#define TRIFLE_PCT 25.0 /* guests that want no more than this take no whole CPU */

_Static_assert(PLACE_TEXT >= POLICY_RULE_TEXT, "a rule is a reason");

/* ---- a host's CPUs ---- */

double place_capacity_pct(const struct policy_load *l)
{
    return l->pool_cpus ? fmin(l->capacity_pct, 100.0 * l->pool_cpus) : l->capacity_pct;
}

double place_in_pool_pct(const struct policy_load *l, double demand_pct)
{
    return l->pool_cpus ? fmax(0, demand_pct - l->other_pools_pct) : demand_pct;
}

double place_free_pct(const struct policy_load *l)
{
    return served_limit_pct(place_capacity_pct(l)) - place_in_pool_pct(l, l->demand_pct);
}

double place_claimed_pct(const struct policy_load *l)
{
    return l->demand_pct + l->dormant_pct;
}

unsigned place_whole_cpus(const struct policy_load *l, double claimed_pct)
{
    double capacity_pct = place_capacity_pct(l);
    double free_pct =
        served_limit_pct(capacity_pct) + TRIFLE_PCT - place_in_pool_pct(l, claimed_pct);

    return (unsigned)fmax(0, fmin(floor(free_pct / 100), ceil(capacity_pct / 100)));
}

/* ---- the filter ---- */

static bool has_cpu_for(const struct place_guest *g, const struct place_host *h)
{
    double capacity_pct = place_capacity_pct(&h->load);
    double demand_pct = place_in_pool_pct(&h->load, h->load.demand_pct);

    return served_fits(capacity_pct, demand_pct + h->planned * g->pct, g->pct) &&
           served_limit_pct(capacity_pct) >= g->least_pct;
}

/* Returns the space that the guest's disks take on the host. Its standby has a copy already. */
static uint64_t disk_kb_on(const struct place_guest *g, const struct place_host *h)
{
    return !vi_id_is_zero(&g->standby) && vi_id_equal(&g->standby, &h->id) ? 0 : g->disk_kb;
}

static bool has_disk_space_for(const struct place_guest *g, const struct place_host *h)
{
    return !h->load.disk_known || h->load.disk_free_kb >= (h->planned + 1) * disk_kb_on(g, h);
}

struct place_verdict place_permits(const struct place_guest *g, const struct place_host *h)
{
    for (unsigned i = 0; i < g->n_exclusions; i++) {
        const struct place_exclusion *x = &g->exclusion[i];

        VI_ASSERT(place_is_lasting(x->reason));
        if (x->cpu ? x->cpu == h->load.cpu : vi_id_equal(&x->host, &h->id))
            return (struct place_verdict){x->reason, .exclusion = x};
    }

    const struct policy_rule *rule = policy_rule_against(&g->rules, &g->env, g->tag, &h->id);
    return (struct place_verdict){rule ? PLACE_RULE : PLACE_FITS, .rule = rule};
}

struct place_verdict place_filter(const struct place_guest *g, const struct place_host *h)
{
    if (h->age > POLICY_FRESH)
        return (struct place_verdict){.reason = PLACE_STALE};
    if (h->load.draining)
        return (struct place_verdict){.reason = PLACE_DRAINING};
    if (h->load.free_kb < (h->planned + 1) * g->kb)
        return (struct place_verdict){.reason = PLACE_MEMORY};
    if (!g->crowds && !has_cpu_for(g, h))
        return (struct place_verdict){.reason = PLACE_CPU};

    struct place_verdict v = place_permits(g, h);
    if (!v.reason && !has_disk_space_for(g, h))
        v.reason = PLACE_DISK;
    if (!v.reason && g->arrivals_max && h->load.arrivals >= g->arrivals_max)
        v.reason = PLACE_ARRIVALS;
    return v;
}

bool place_fits(const struct place_guest *g, const struct place_host *h)
{
    return place_filter(g, h).reason == PLACE_FITS;
}

bool place_is_lasting(enum place_reason reason)
{
    return reason >= PLACE_DISK;
}

/* ---- a decision's own effects ---- */

void place_add(struct place_host *h, const struct place_guest *g)
{
    struct policy_load *l = &h->load;

    l->free_kb = vi_excess(l->free_kb, g->kb);
    l->disk_free_kb = vi_excess(l->disk_free_kb, disk_kb_on(g, h));
    l->demand_pct += g->pct;
    l->lasting_pct += g->lasting_pct;
    l->spread_pct = sqrt(l->spread_pct * l->spread_pct + g->variance);
}

void place_remove(struct place_host *h, const struct place_guest *g)
{
    h->load.free_kb += g->kb;
    h->load.demand_pct -= g->pct;
}

/* ---- in words ---- */

const char *place_reason_text(enum place_reason reason)
{
    static const char *const text[] = {
        [PLACE_FITS] = "it would fit",
        [PLACE_STALE] = "its summary is too old",
        [PLACE_DRAINING] = "it is being drained",
        [PLACE_MEMORY] = "not enough free memory there",
        [PLACE_CPU] = "not enough CPU there",
        [PLACE_ARRIVALS] = "too many guests are arriving there",
        [PLACE_DISK] = "not enough disk space there",
        [PLACE_RULE] = "a rule forbids that host",
        [PLACE_FEATURES] = "the CPU there lacks features",
        [PLACE_XEN] = "the release of Xen there doesn't suit",
        [PLACE_STORAGE] = "the storage there doesn't suit the disks",
        [PLACE_IMAGE] = "an image can't be fetched there",
        [PLACE_LENDER] = "the lender's limits are exceeded there",
        [PLACE_FAILED] = "a guest has just failed to start or arrive there",
        [PLACE_REFUSED] = "it has just refused the guest",
        [PLACE_UNLISTED] = "the rules or exclusions are too many to consider that host"};

    _Static_assert(ARRAY_SIZE(text) == PLACE_REASONS, "each reason has a sentence");
    return text[(unsigned)reason < PLACE_REASONS ? reason : PLACE_REFUSED];
}

const char *place_text(struct place_verdict v, char out[PLACE_TEXT])
{
    if (v.rule)
        return policy_rule_text(v.rule, out);
    if (v.exclusion && v.exclusion->text[0])
        return v.exclusion->text;
    return v.reason ? place_reason_text(v.reason) : NULL;
}

const char *policy_saturated(const struct policy_load *l)
{
    bool uplink = l->io.saturated[IO_SENT] || l->io.saturated[IO_RECEIVED];
    if (l->io.saturated[IO_DISK])
        return uplink ? "its uplink and its disk are saturated" : "its disk is saturated";
    return uplink ? "its uplink is saturated" : NULL;
}
