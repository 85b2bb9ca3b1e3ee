/* What a guest's agent concludes about cgroups: when to survey them, which of them a hold slows,
 * and at which size. Pure. memory_watch.h decides when there is a hold, and gives its `hold_kb`. */
#ifndef XEN_MEMORY_HOLD_H
#define XEN_MEMORY_HOLD_H

#include "xen/memory_watch.h"

/* ---- one cgroup. All zeros stand for one that has just been made. */

struct cgroup_use {
    uint64_t programs_kb, cache_kb;
    uint64_t before_kb; /* programs_kb at the survey before */
    uint64_t least_kb;  /* of the last three surveys; in a hold, of all since those */

    bool held;
    uint64_t held_programs_kb, held_cache_kb; /* when that began */
};

void cgroup_use_measure(struct cgroup_use *u, uint64_t current_kb, uint64_t cache_kb, bool in_hold);
/* Takes its present size as the one that it has always had. */
void cgroup_use_settle(struct cgroup_use *u);
void cgroup_use_hold_at(struct cgroup_use *u, uint64_t current_kb);
/* memory.high for one of `n_held` cgroups. */
uint64_t cgroup_use_high_kb(const struct cgroup_use *u, uint64_t hold_kb, unsigned n_held);

/* ---- the choice, at each survey of a hold: begin with zeros, add all cgroups, apply it to each.
 */

struct hold_choice {
    uint64_t sum_kb, most_kb; /* the growth of those that aren't held */
    bool any_held;
};

void hold_choice_add(struct hold_choice *c, const struct cgroup_use *u);
/* Returns whether the cgroup is held now. */
bool hold_choice_apply(const struct hold_choice *c, struct cgroup_use *u, uint64_t hold_kb);

/* ---- counters of what was evicted, and had to be read again */

struct rereads {
    uint64_t refault_kb, swap_in_kb;
};

/* Raises `rest` to whole - part. It never falls, although the kernel counts the two with different
 * delays. */
void rereads_subtract(struct rereads *rest, const struct rereads *whole,
                      const struct rereads *part);

/* ---- when to survey, which costs far more than a look. It begins with all zeros. */

struct survey_plan {
    vi_time at, cost; /* of the last one */
    bool in_hold;
    uint64_t used_kb, reread_kb;
};

/* Whether one is due at the watch's latest look: to find who grows, or before a report. */
bool survey_plan_for_growth(struct survey_plan *p, const struct memory_watch *w);
bool survey_plan_for_report(struct survey_plan *p, const struct memory_watch *w,
                            const struct rereads *whole, bool urgent);
void survey_plan_done(struct survey_plan *p, const struct memory_watch *w, vi_time cost);

#endif
