/* What one guest adds to the memory that its host counts as free. */
#ifndef POLICY_HOST_RECLAIM_H
#define POLICY_HOST_RECLAIM_H

#include "policy/host/host.h"

/* Returns the part of policy_reclaimable_kb() that this guest would give up for a start. */
uint64_t policy_reclaimable_of(const struct policy *p, vi_time now, const struct vi_id *guest);

#endif
