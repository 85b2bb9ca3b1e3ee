/* Finds the memory that growth must leave, so that this host can start the protected guests of any
 * one other host. */
#include <stdlib.h>
#include <string.h>

#include "policy/host/internal.h"

#define ALIKE_PARTS 32 /* sizes that differ by less are taken for those of the same guest */

static int by_host(const void *a, const void *b)
{
    const struct policy_failover *x = a, *y = b;
    return vi_id_compare(&x->host, &y->host);
}

/* A guest that wouldn't fit even if nobody had grown doesn't count, and neither does `but`. */
static uint64_t most_of_one_host(const struct failovers *f, const struct policy_failover *but)
{
    uint64_t most = 0, sum = 0;

    for (const struct policy_failover *x = f->guests; x < f->guests + f->n; x++) {
        if (x > f->guests && !vi_id_equal(&x->host, &x[-1].host))
            sum = 0;
        if (x != but && x->kb <= f->possible_kb)
            sum += x->kb;
        most = vi_greater(most, sum);
    }
    return most;
}

/* What lenders would give of their own memory. */
static uint64_t lendable_kb(const struct policy *p, vi_time now)
{
    uint64_t kb = 0;

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        kb += vi_excess(policy_idle_kb(p, now, g), vi_excess(g->in.target_kb, g->in.own_kb));
    return kb;
}

void failover_measure(struct policy *p, vi_time now, const struct policy_snapshot *s, int64_t spare)
{
    struct failovers *f = &p->failovers;
    int64_t possible = spare + policy_releasing_kb(p) + (int64_t)lendable_kb(p, now);

    for (const struct guest_state *g = p->guests; g < p->guests + p->top; g++)
        possible += g->seen ? (int64_t)vi_excess(g->in.target_kb, g->in.own_kb) : 0;
    f->possible_kb = possible > 0 ? (uint64_t)possible : 0;

    f->n = (unsigned)vi_lesser(s->n_failovers, POLICY_GUESTS);
    if (f->n)
        memcpy(f->guests, s->failovers, f->n * sizeof *f->guests);
    qsort(f->guests, f->n, sizeof *f->guests, by_host);

    uint64_t most = most_of_one_host(f, NULL);
    f->kb = vi_lesser(most + most / TABLES, f->possible_kb);
}

uint64_t failover_kept_kb(const struct policy *p, vi_time now)
{
    return p->failovers.kb ? vi_excess(p->failovers.kb, lendable_kb(p, now)) : 0;
}

bool failover_limits(const struct policy *p, vi_time now, const struct guest_state *g)
{
    uint64_t others = vi_excess(p->load.free_kb, policy_for_start_kb(p, now, g));
    bool is_short = g->short_kb && !g->short_ahead;

    if (!p->failovers.kb || g->in.target_kb + STEP_KB < g->in.own_kb || others <= 4 * STEP_KB)
        return false;
    return is_short || others <= p->failovers.kb + 4 * STEP_KB;
}

/* A probe doesn't name its guest. If that is a protected one, it needs no failover to this host any
 * more once it is here. */
static const struct policy_failover *alike(const struct failovers *f, const struct vi_id *host,
                                           uint64_t kb)
{
    for (const struct policy_failover *x = f->guests; host && x < f->guests + f->n; x++) {
        uint64_t apart = vi_greater(x->kb, kb) - vi_lesser(x->kb, kb);
        if (vi_id_equal(&x->host, host) && apart <= kb / ALIKE_PARTS)
            return x;
    }
    return NULL;
}

bool failover_is_crowded_out(const struct policy *p, const struct vi_id *from, uint64_t kb,
                             uint64_t promised_kb)
{
    const struct failovers *f = &p->failovers;
    uint64_t free_kb = vi_excess(p->load.free_kb, promised_kb);
    bool fits_now = most_of_one_host(f, NULL) <= free_kb;

    return fits_now && most_of_one_host(f, alike(f, from, kb)) > vi_excess(free_kb, kb);
}
