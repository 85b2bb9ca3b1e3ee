/* Judges whether growth for a page cache helps. It doesn't if a cgroup refaults at its own limit.
 *
 * The rate of refaults alone can't tell. It stays the same until all fits if data is read in
 * cycles, and for as long as the disk is the bottleneck. */
#include <math.h>

#include "policy/host/internal.h"

#define SMOOTHING 0.5
#define LESSENED  0.5 /* of the rate before */
/* New cache is in use if one in so many parts of it is active. */
#define ACTIVE_PARTS 4
/* Active cache varies anyway: by this part of the guest, but no more than this. */
#define NOISE_PARTS   8
#define NOISE_MOST_KB (1024 * 1024)
#define KEPT_PART     0.75 /* of its reads, by which a cache with free memory grows at least */
#define EVICTS_FOR    2    /* periods */
#define BARRED_FOR    VI_HOUR
#define BACK_OFFS     4 /* that time doubles so often */
#define OTHER_WORK    4 /* so many times the rate of a failed trial has another cause */

void trial_measure(struct guest_state *g, double seconds, double reads_kb_s, bool full)
{
    struct cache_trial *t = &g->need.trial;
    double again_kb_s = g->need.refault_kb_s + g->need.swap_in_kb_s;
    uint64_t filled_kb = full ? 0 : g->used_kb + g->in.pressure.cache_kb;
    bool harms = again_kb_s > policy_harmless_kb_s(g);

    if (!harms) {
        t->evicts_anyway = 0;
    } else if (filled_kb && t->filled_kb) {
        /* All reads count, or a backup's cache would pass for that of the refaults. */
        double read_kb = fmax(reads_kb_s, again_kb_s) * seconds;
        bool keeps = (double)vi_excess(filled_kb, t->filled_kb) >= KEPT_PART * read_kb;
        t->evicts_anyway = keeps ? 0 : t->evicts_anyway + 1;
    }
    t->filled_kb = filled_kb;
    t->again_kb_s += SMOOTHING * (again_kb_s - t->again_kb_s);
    t->promising = harms && 2 * again_kb_s >= reads_kb_s && t->evicts_anyway < EVICTS_FOR;
}

/* Linux may keep half of a working set on its inactive list. */
uint64_t trial_working_set_kb(const struct guest_state *g)
{
    return g->used_kb + vi_lesser(g->in.pressure.cache_kb, 2 * g->in.pressure.active_kb);
}

static bool uses_new_memory(const struct guest_state *g)
{
    const struct cache_trial *t = &g->need.trial;
    const struct pressure *is = &g->in.pressure, *was = &t->from;
    uint64_t cached = vi_lesser(vi_excess(is->cache_kb, was->cache_kb),
                                vi_excess(is->refault_kb, was->refault_kb));
    uint64_t swapped_in = vi_lesser(vi_excess(g->used_kb, t->from_used_kb),
                                    vi_excess(is->swap_in_kb, was->swap_in_kb));
    uint64_t noise = vi_lesser(t->from_kb / NOISE_PARTS, NOISE_MOST_KB);

    if (t->promising) /* the host's last bit of memory may be less than the noise */
        noise = vi_lesser(noise, vi_excess(g->in.target_kb, t->from_kb) / ACTIVE_PARTS);
    return vi_excess(is->active_kb, was->active_kb) + swapped_in >
           vi_greater(cached / ACTIVE_PARTS, noise);
}

static bool has_helped(const struct guest_state *g)
{
    const struct cache_trial *t = &g->need.trial;

    return t->again_kb_s <= fmax(LESSENED * t->from_kb_s, policy_harmless_kb_s(g)) ||
           uses_new_memory(g);
}

bool trial_allows_growth(vi_time now, const struct guest_state *g)
{
    const struct cache_trial *t = &g->need.trial;

    if (now < t->barred_until)
        return t->again_kb_s > OTHER_WORK * t->from_kb_s;
    return !t->from_kb || t->promising || has_helped(g);
}

void trial_note_growth(vi_time now, struct guest_state *g, uint64_t had_kb)
{
    struct cache_trial *t = &g->need.trial;

    if (!t->from_kb || has_helped(g)) {
        t->from_kb = vi_greater(had_kb, g->in.own_kb);
        t->from_used_kb = g->used_kb;
        t->from_kb_s = t->again_kb_s;
        t->from = g->in.pressure;
    }
    t->extended_at = now;
    t->inherited = false;
    t->barred_until = 0;
    t->back_to_kb = 0;
}

void trial_judge(const struct policy *p, vi_time now, struct guest_state *g)
{
    struct cache_trial *t = &g->need.trial;
    bool still_fills = t->promising && t->filled_kb;

    if (g->in.target_kb <= t->back_to_kb + STEP_KB)
        t->back_to_kb = 0;
    if (still_fills)
        t->extended_at = now;
    if (!t->from_kb || now - t->extended_at < p->cfg.shrink_window)
        return;

    if (has_helped(g)) {
        t->failures = 0;
    } else {
        t->back_to_kb = t->from_kb;
        t->from_kb_s = fmax(t->from_kb_s, t->again_kb_s);
        t->barred_until = now + (BARRED_FOR << t->failures);
        t->failures += t->failures < BACK_OFFS;
    }
    t->from_kb = 0;
}
