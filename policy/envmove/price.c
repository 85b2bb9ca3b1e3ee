/* What a move to another domain costs the guests that it takes. */
#include <math.h>

#include "policy/envmove/envmove.h"
#include "policy/host/job/copy.h"
#include "policy/place/served.h"

#define UPKEEP_PCT 5.0  /* what the migration of an idle guest is worth */
#define TALKS      64.0 /* KiB/s of each guest from which traffic counts */

double envmove_yielding_pct(const struct envmove_seen *h)
{
    double sum = 0;

    for (const struct envmove_guest *g = h->guest; g < h->guest + h->n; g++)
        sum += g->visit.yielding_pct;
    return sum;
}

double envmove_sharing_with(const struct envmove_seen *h, double more_pct)
{
    const struct served_cores cores = served_cores_of(&h->load);

    return served_sharing(&cores, h->load.capacity_pct - h->free_pct + more_pct);
}

double envmove_served(const struct envmove_seen *h, const struct envmove_guest *g)
{
    if (g->visit.is)
        return 1 - g->visit.lacking;
    return served_part(h->load.capacity_pct,
                       h->load.capacity_pct - h->free_pct - envmove_yielding_pct(h));
}

double envmove_link(const struct envmove_hooks *h, const struct vi_id *domain, double otherwise)
{
    double known = h->link ? h->link(h->arg, domain) : 0;

    return known > 0 ? known : otherwise;
}

double envmove_best_link(const struct envmove_hooks *h, const struct vi_id *env, double otherwise)
{
    struct vi_id domain[ENVMOVE_DOMAINS];
    unsigned n = h->link ? h->domains(h->arg, env, 0, -INFINITY, domain, ENVMOVE_DOMAINS) : 0;
    double best = n ? 0 : otherwise;

    for (unsigned i = 0; i < n; i++)
        best = fmax(best, envmove_link(h, &domain[i], otherwise));
    return best;
}

unsigned envmove_at_once(const struct envmove_config *cfg, double kb_s, bool computes)
{
    double streams = fmax(floor(kb_s / cfg->stream_kbps), 1);

    return computes ? (unsigned)fmin(streams, cfg->links) : cfg->links;
}

/* Each guest works at half speed while it is copied, and not at all in its pause. Guests that
 * compute are taken for one job, which waits for every pause. If they talk, it also stands still
 * while it is split: its messages then cross a link that the copies fill. */
struct envmove_price envmove_price(const struct envmove_config *cfg, const struct envmove_load *l)
{
    double guests = fmax(l->guests, 1);
    double at_once = fmin(guests, envmove_at_once(cfg, cfg->bandwidth_kbps, l->busy_pct > 0));
    double turns = ceil(guests / at_once), stream_kb_s = cfg->bandwidth_kbps / at_once;
    struct copy_cost again =
        copy_cost_on_link(l->busy_pct / guests, stream_kb_s, cfg->bandwidth_kbps);
    double once_s = (double)l->size_kb / guests / cfg->bandwidth_kbps;
    double memory_s = (double)l->memory_kb / guests / cfg->bandwidth_kbps;
    double each_s = once_s + memory_s * (again.times - 1);
    double pause_s = cfg->pause_s + memory_s * at_once * again.paused;
    struct envmove_price p = {.copy_s = each_s * guests};

    double split_s = l->traffic / guests >= TALKS ? p.copy_s * (turns - 1) / turns : 0;
    double own_s = each_s / 2 + pause_s, job_s = each_s / 2 + fmax(turns * pause_s, split_s);
    p.cost_s =
        (own_s * (l->pct - l->busy_pct + UPKEEP_PCT * guests) + job_s * l->busy_pct * l->served) /
        100;
    return p;
}
