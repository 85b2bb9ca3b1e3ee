/* See memory_hold.h. */
#include "xen/memory_hold.h"

#include "peer/base/amount.h"

#define MIB UINT64_C(1024)
/* Linux charges cgroups in batches, so less than this is no growth. */
#define NOISE_KB MIB
/* Parts of a hold's `hold_kb`: the cgroups that aren't held may together grow by the first, and
 * those that are by the second, at the cost of their cache. */
#define UNHELD_PARTS 6
#define HELD_PARTS   3
/* A cgroup is held with the one that has grown most, if it has grown by this part of that. */
#define ALIKE_PARTS 8
#define CACHE_STEPS 4

/* The least time between surveys, and how many times their cost, in a hold and outside one. */
#define HOLD_GAP     (20 * VI_MSEC)
#define HOLD_COSTS   4
#define GAP          (500 * VI_MSEC)
#define COSTS        20
#define GAP_MOST     VI_MIN
#define CHANGED_KB   (4 * MIB)
#define REREAD_KB    32
#define HOLD_AHEAD_S 16

/* ---- one cgroup ---- */

void cgroup_use_measure(struct cgroup_use *u, uint64_t current_kb, uint64_t cache_kb, bool in_hold)
{
    uint64_t least = in_hold ? u->least_kb : vi_lesser(u->before_kb, u->programs_kb);

    u->before_kb = u->programs_kb;
    u->cache_kb = vi_lesser(cache_kb, current_kb);
    u->programs_kb = current_kb - u->cache_kb;
    u->least_kb = vi_lesser(least, u->programs_kb);
}

void cgroup_use_settle(struct cgroup_use *u)
{
    u->least_kb = u->before_kb = u->programs_kb;
}

void cgroup_use_hold_at(struct cgroup_use *u, uint64_t current_kb)
{
    u->held = true;
    u->held_cache_kb = u->cache_kb;
    u->held_programs_kb = vi_excess(current_kb, u->cache_kb);
}

/* Linux slows a cgroup only when it has no cache left to evict. At a fixed limit, its programs
 * could thus use up all that is available. So the limit sinks in steps if they go on growing, and
 * a cgroup that has stopped keeps its cache. */
uint64_t cgroup_use_high_kb(const struct cgroup_use *u, uint64_t hold_kb, unsigned n_held)
{
    uint64_t allowed_kb = vi_greater(hold_kb / HELD_PARTS / n_held, NOISE_KB);
    uint64_t grown_kb = vi_excess(u->programs_kb, u->held_programs_kb);
    uint64_t steps_left = vi_excess(CACHE_STEPS, CACHE_STEPS * grown_kb / allowed_kb);
    uint64_t surplus_kb = vi_excess(u->held_cache_kb, allowed_kb);

    return u->held_programs_kb + NOISE_KB + (u->held_cache_kb - surplus_kb) +
           surplus_kb * steps_left / CACHE_STEPS;
}

/* ---- the choice ---- */

static uint64_t growth_kb(const struct cgroup_use *u)
{
    uint64_t kb = u->programs_kb - u->least_kb;
    return kb > NOISE_KB ? kb : 0;
}

void hold_choice_add(struct hold_choice *c, const struct cgroup_use *u)
{
    if (u->held) {
        c->any_held = true;
    } else {
        c->sum_kb += growth_kb(u);
        c->most_kb = vi_greater(c->most_kb, growth_kb(u));
    }
}

bool hold_choice_apply(const struct hold_choice *c, struct cgroup_use *u, uint64_t hold_kb)
{
    /* What grows may be in no cgroup, so not even the first one is held for a trifle. */
    uint64_t tolerated_kb = hold_kb / UNHELD_PARTS / (c->any_held ? 1 : 2);

    if (!u->held && c->sum_kb > tolerated_kb && growth_kb(u) > c->most_kb / ALIKE_PARTS)
        cgroup_use_hold_at(u, u->programs_kb + u->cache_kb);
    return u->held;
}

/* ---- rereads ---- */

void rereads_subtract(struct rereads *rest, const struct rereads *whole, const struct rereads *part)
{
    rest->refault_kb = vi_greater(rest->refault_kb, vi_excess(whole->refault_kb, part->refault_kb));
    rest->swap_in_kb = vi_greater(rest->swap_in_kb, vi_excess(whole->swap_in_kb, part->swap_in_kb));
}

/* ---- surveys ---- */

static bool has_rested(const struct survey_plan *p, vi_time now, vi_time gap, vi_time costs)
{
    return now - p->at >= gap && now - p->at >= costs * p->cost;
}

static uint64_t used_kb(const struct memory_watch *w)
{
    return w->last.total_kb - w->last.available_kb;
}

bool survey_plan_for_growth(struct survey_plan *p, const struct memory_watch *w)
{
    bool hold_begins = w->hold_kb && !p->in_hold;

    p->in_hold = w->hold_kb > 0;
    if (p->in_hold)
        return hold_begins || has_rested(p, w->last.at, HOLD_GAP, HOLD_COSTS);

    bool hold_ahead =
        memory_watch_may_grow(w, &w->last) && w->rise_kb * HOLD_AHEAD_S > w->last.available_kb;
    return hold_ahead && has_rested(p, w->last.at, GAP, COSTS);
}

bool survey_plan_for_report(struct survey_plan *p, const struct memory_watch *w,
                            const struct rereads *whole, bool urgent)
{
    uint64_t reread_kb = whole->refault_kb + whole->swap_in_kb;
    uint64_t changed_kb = vi_excess(used_kb(w), p->used_kb) + vi_excess(p->used_kb, used_kb(w));
    bool is_outdated = changed_kb > CHANGED_KB || w->last.at - p->at > GAP_MOST;
    bool is_needed = reread_kb > p->reread_kb + REREAD_KB || (is_outdated && !urgent);

    if (!is_needed || !has_rested(p, w->last.at, GAP, COSTS))
        return false;
    p->reread_kb = reread_kb;
    return true;
}

void survey_plan_done(struct survey_plan *p, const struct memory_watch *w, vi_time cost)
{
    p->at = w->last.at;
    p->cost = cost;
    p->used_kb = used_kb(w);
}
