/* See quota.h. */
#include "policy/envmove/quota.h"

#include "peer/base/amount.h"

#define ONE_CPU   100
#define NS_PER_US 1000
#define HEADROOM  2 /* a guest wishes for so many times what it has or uses */

void quota_wish(struct quota_guest *g, vi_time now, const struct quota_facts *f)
{
    bool same_boot = g->seen_at && g->domid == f->domid && f->cpu_time_ns >= g->cpu_time_ns;
    uint64_t all = (uint64_t)f->vcpus * ONE_CPU, pct = all;

    if (same_boot && now > g->seen_at)
        pct =
            (f->cpu_time_ns - g->cpu_time_ns) / NS_PER_US * ONE_CPU / (uint64_t)(now - g->seen_at);
    g->wish_pct = (uint32_t)vi_lesser(all, vi_greater(QUOTA_PCT_LEAST, HEADROOM * pct));

    if (g->seen_at && !same_boot && !g->before_kb)
        g->before_kb = g->kb;
    g->kb = f->kb;
    g->wish_kb =
        f->short_of_memory ? vi_greater(f->kb, vi_lesser(f->max_kb, HEADROOM * f->kb)) : f->kb;
    g->wish_kb = vi_greater(g->wish_kb, vi_lesser(f->max_kb, f->own_kb));
    g->most_kb = vi_lesser(vi_greater(g->most_kb, f->kb), g->wish_kb);

    g->cpu_time_ns = f->cpu_time_ns;
    g->domid = f->domid;
    g->vcpus = f->vcpus;
    g->seen_at = now;
}

void quota_add(struct quota_use *sum, const struct quota_guest *g)
{
    sum->kb += vi_greater(g->kb, g->wish_kb);
    sum->pct += g->wish_pct;
}

void quota_grant(struct quota_guest *const *guests, unsigned n, uint64_t limit_kb,
                 const struct quota_use *others)
{
    uint64_t held = others->kb;

    for (unsigned i = 0; i < n; i++)
        held += guests[i]->most_kb;
    uint64_t left = vi_excess(limit_kb, held), over = vi_excess(held, limit_kb);

    for (unsigned i = 0; i < n; i++) {
        struct quota_guest *g = guests[i];
        uint64_t more = vi_lesser(g->wish_kb - g->most_kb, left);
        uint64_t back = g->before_kb ? vi_lesser(vi_excess(g->most_kb, g->before_kb), over) : 0;

        g->most_kb += more - back;
        left -= more;
        over -= back;
        g->wish_kb = g->most_kb;
        g->before_kb = 0;
    }
}

uint32_t quota_cap(const struct quota_guest *g, uint32_t limit_pct, uint32_t all_pct)
{
    uint64_t cap = (uint64_t)limit_pct * g->wish_pct / vi_greater(all_pct, 1);

    return cap >= (uint64_t)g->vcpus * ONE_CPU ? 0 : (uint32_t)vi_greater(cap, QUOTA_PCT_LEAST);
}
