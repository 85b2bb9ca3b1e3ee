/* Keeps another domain's guests within that domain's limits after they have come, without a
 * manager. Each host first notes what its guests wish for, then asks the others what theirs hold
 * and wish for, and grants what is left. Of two hosts that do so at once, at least one sees the
 * other's wish. Pure. */
#ifndef POLICY_ENVMOVE_QUOTA_H
#define POLICY_ENVMOVE_QUOTA_H

#include "policy/envmove/envmove.h"

#define QUOTA_PCT_LEAST 10 /* no guest is capped lower */

/* What the guests of one domain hold or wish for. */
struct quota_use {
    uint64_t kb;
    uint32_t pct;
};

/* A guest as it is now. */
struct quota_facts {
    uint64_t kb, max_kb, cpu_time_ns;
    uint32_t domid, vcpus;
    bool short_of_memory;
    uint64_t own_kb; /* what it was configured with, and wants back if it has lent some */
};

/* Zeroed, it is a guest that has just come. */
struct quota_guest {
    uint64_t kb;      /* what it has */
    uint64_t most_kb; /* what it may grow to */
    uint64_t wish_kb, cpu_time_ns;
    uint32_t domid, vcpus, wish_pct;
    vi_time seen_at;
    uint64_t before_kb; /* what it had before it rebooted, until the next grant; else 0 */
};

/* Call it before the other hosts are asked. */
void quota_wish(struct quota_guest *g, vi_time now, const struct quota_facts *f);
void quota_add(struct quota_use *sum, const struct quota_guest *g);
/* Grants memory when all have answered. `others` has their sum, and all leases. A guest that has
 * rebooted with more than the limit leaves gets a most_kb below its kb. */
void quota_grant(struct quota_guest *const *guests, unsigned n, uint64_t limit_kb,
                 const struct quota_use *others);
/* The guest's part of limit_pct, if all guests together wish for all_pct. 0: it needs no cap. */
uint32_t quota_cap(const struct quota_guest *g, uint32_t limit_pct, uint32_t all_pct);

#endif
