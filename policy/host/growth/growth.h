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
    bool inherited;         /* it had its cache when it was first seen, so no trial speaks for it */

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
/* Its programs and the cache that seems to be in use. */
uint64_t trial_working_set_kb(const struct guest_state *g);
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
    uint64_t kb;      /* for the worst failure of one host, as far as it fits if no guest borrows */
    uint64_t firm_kb; /* the same if no guest lends either */
    unsigned n;
    struct policy_failover guests[POLICY_GUESTS]; /* sorted by host, then by size */
};

/* `spare` is what the host may give. */
void failover_measure(struct policy *p, vi_time now, const struct policy_snapshot *s,
                      int64_t spare);
/* What must stay free. Idle memory of lenders is unknown for a window after a restart, so only
 * failovers that need a loan anyway count on it. */
uint64_t failover_kept_kb(const struct policy *p, vi_time now);
bool failover_limits(const struct policy *p, vi_time now, const struct guest_state *g);

/* A probe's question, or the second one of standby.h. */
struct failover_question {
    struct policy_needs needs;
    uint64_t protected_kb; /* what a failover of this guest takes; 0: it isn't said to have any */
};

/* Hosts compare this text, so it is a part of the protocol. */
#define FAILOVER_REFUSAL "it keeps its free memory for a failover"

int failover_question_decode(struct failover_question *q, const uint8_t *data, size_t len);
/* Would that guest take the memory of a failover that fits now? `promised_kb` was promised since
 * the last snapshot. */
bool failover_is_crowded_out(const struct policy *p, const struct vi_id *from,
                             const struct failover_question *q, uint64_t promised_kb);

#endif
