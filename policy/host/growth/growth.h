/* When a guest may have more than its configured memory, and when it gives that back. What it has
 * beyond that size is called borrowed. */
#ifndef POLICY_HOST_GROWTH_GROWTH_H
#define POLICY_HOST_GROWTH_GROWTH_H

#include "policy/host/host.h"

struct guest_state;

/* ---- evidence.c: do its programs need more? ---- */

/* A rise is a large increase of its use within a window. A creep is a small one beyond its peak,
 * however slow. Times are 0 if there was none. */
struct evidence {
    bool known;
    uint64_t low_kb, level_kb; /* the uses from which a rise and a creep are measured */
    vi_time low_since, rose_at, crept_at;
    uint64_t came_for_kb; /* what its last host has asked for */
};

void evidence_first_sight(const struct policy *p, vi_time now, struct guest_state *g,
                          const struct policy_guest *in);
void evidence_measure(const struct policy *p, vi_time now, struct guest_state *g);
/* What it has shown so far is no reason to grow again. */
void evidence_forget(struct guest_state *g);
bool evidence_has_risen(const struct policy *p, vi_time now, const struct guest_state *g);
/* Should it get memory that its programs don't need yet? */
bool evidence_of_rise(const struct policy *p, vi_time now, const struct guest_state *g);
/* Is it nearly out of memory, and not just steady within its configured size? */
bool evidence_of_danger(const struct policy *p, vi_time now, const struct guest_state *g);
/* One of the two holds, or it has lent memory, which it needs no evidence to get back. */
bool evidence_of_need(const struct policy *p, vi_time now, const struct guest_state *g);

/* ---- trial.c: does a larger page cache help? ---- */

struct cache_trial {
    double again_kb_s;      /* refaults and swap-ins, smoothed */
    uint64_t filled_kb;     /* by programs and cache, a period ago; 0: nothing was free */
    unsigned evicts_anyway; /* periods in a row in which it left free memory unused */
    bool promising;         /* what it reads again is what fills new memory */

    uint64_t from_kb; /* its size before the growth that is on trial; 0: there is none */
    uint64_t from_used_kb;
    double from_kb_s;
    struct pressure from;
    vi_time extended_at;

    uint64_t back_to_kb; /* after a failure, until it has that size again; else 0 */
    vi_time barred_until;
    unsigned failures;
};

/* Takes the rates of a period, which has lasted `seconds`. `full`: next to nothing is free. */
void trial_measure(struct guest_state *g, double seconds, double reads_kb_s, bool full);
bool trial_allows_growth(vi_time now, const struct guest_state *g);
/* It has borrowed for its cache, and had `had_kb` before. */
void trial_note_growth(vi_time now, struct guest_state *g, uint64_t had_kb);
void trial_judge(const struct policy *p, vi_time now, struct guest_state *g);

/* ---- borrowed.c: what it must give back ---- */

/* Would programs that use so much run at its configured size? */
bool borrowed_is_needless(const struct guest_state *g, uint64_t used_kb);
/* All that its programs don't use. A start, an arrival or a failover gets it at once. */
uint64_t borrowed_unused_kb(const struct policy *p, vi_time now, const struct guest_state *g);
/* The part of that which it isn't about to use, for programs or cache. */
uint64_t borrowed_surplus_kb(const struct policy *p, vi_time now, const struct guest_state *g);
/* Takes back what guests haven't needed for a window, although nobody else wants it. */
void borrowed_take_back(struct policy *p, vi_time now);

/* ---- failover.c: what it must leave to protected guests ---- */

struct failovers {
    uint64_t possible_kb; /* what could be started here if no guest had borrowed */
    uint64_t kb;          /* the part of that which the worst failure of one host needs */
    unsigned n;
    struct policy_failover guests[POLICY_GUESTS]; /* sorted by host */
};

/* `spare` is what the host may give. */
void failover_measure(struct policy *p, vi_time now, const struct policy_snapshot *s,
                      int64_t spare);
/* What must stay free, beside the idle memory of lenders. */
uint64_t failover_kept_kb(const struct policy *p, vi_time now);
bool failover_limits(const struct policy *p, vi_time now, const struct guest_state *g);
/* Would a guest of `kb` from that host take the memory of a failover that fits now? `promised_kb`
 * was promised since the last snapshot. */
bool failover_is_crowded_out(const struct policy *p, const struct vi_id *from, uint64_t kb,
                             uint64_t promised_kb);

#endif
