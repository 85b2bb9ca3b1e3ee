/* See standby.h. */
#include "policy/place/standby.h"

#include <sodium.h>

/* How well a host suits, which counts more than the hash. The last is best. */
enum merit {
    MERIT_NONE,
    MERIT_POOR,
    MERIT_LOSES_SNAPSHOTS,
    MERIT_UNKNOWN,
    MERIT_HAS_ONLY_REPLICA,
    MERIT_LACKS_CPUS,
    MERIT_GOOD,
    MERIT_HAS_COPY
};

bool place_has_cpus_to_boot(const struct place_guest *g, const struct policy_load *l)
{
    const struct place_guest cpu = {.pct = g->pct, .least_pct = g->least_pct};
    const struct place_host h = {
        .load = {.capacity_pct = place_capacity_pct(l),
                 .demand_pct = place_in_pool_pct(l, l->demand_pct - l->yielding_pct)}};

    return place_fits(&cpu, &h);
}

static enum merit best_merit(const struct place_guest *g, const struct vi_id *host)
{
    return g && vi_id_equal(host, &g->standby) ? MERIT_HAS_COPY : MERIT_GOOD;
}

/* A host that the filter refuses is still better than none: its copy keeps the guest's data. */
static enum merit merit_as_standby(const struct place_guest *g, const struct place_host *h)
{
    struct place_guest without_cpu = *g;

    if (h->age == VI_NEVER)
        return MERIT_UNKNOWN;
    if (!h->load.total_kb)
        return MERIT_NONE; /* it has no hypervisor */

    without_cpu.crowds = true;
    without_cpu.arrivals_max = 0;
    if (!place_fits(&without_cpu, h))
        return MERIT_POOR;
    if (g->needs_pool && !h->load.has_pool)
        return MERIT_LOSES_SNAPSHOTS;
    if (vi_id_equal(&g->receiver, &h->id))
        return MERIT_HAS_ONLY_REPLICA;

    const enum merit merit = best_merit(g, &h->id);
    return merit == MERIT_GOOD && !place_has_cpus_to_boot(g, &h->load) ? MERIT_LACKS_CPUS : merit;
}

static uint64_t score_of(const struct vi_id *key, const struct vi_id *host, enum merit merit)
{
    uint8_t hash[crypto_shorthash_BYTES];
    uint64_t score = merit;

    crypto_shorthash(hash, host->b, sizeof host->b, key->b);
    for (unsigned i = 1; i < sizeof hash; i++)
        score = score << 8 | hash[i];
    return score;
}

static bool would_enter(const struct place_candidates *c, uint64_t score)
{
    return c->n < PLACE_CANDIDATES || score > c->score[c->n - 1];
}

bool place_may_be_candidate(const struct place_candidates *c, const struct vi_id *host)
{
    return would_enter(c, score_of(&c->key, host, best_merit(c->guest, host)));
}

void place_add_candidate(struct place_candidates *c, const struct place_host *h)
{
    enum merit as_witness = h->load.draining ? MERIT_POOR : MERIT_GOOD;
    enum merit merit = c->guest ? merit_as_standby(c->guest, h) : as_witness;
    uint64_t score = score_of(&c->key, &h->id, merit);
    if (merit == MERIT_NONE || !would_enter(c, score))
        return;

    c->n += c->n < PLACE_CANDIDATES;

    unsigned at = c->n - 1;
    for (; at > 0 && c->score[at - 1] < score; at--) {
        c->score[at] = c->score[at - 1];
        c->host[at] = c->host[at - 1];
    }
    c->score[at] = score;
    c->host[at] = h->id;
}
