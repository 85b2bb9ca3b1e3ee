/* What migrations and leases must know of the memory that a standby keeps (failover.c). */
#ifndef POLICY_HOST_GROWTH_STANDBY_H
#define POLICY_HOST_GROWTH_STANDBY_H

#include "policy/host/host.h"

/* The part of the free memory that no lease gets, beside the headroom. */
uint64_t failover_withheld_kb(const struct policy *p);

/* A protected guest may take the memory that is kept for itself. Only a host that has answered that
 * it keeps memory gets this second question, which says so. Returns its length, or 0 if the answer
 * stands. */
size_t failover_ask_again(const struct policy *p, const struct vi_id *protected_guest,
                          const uint8_t *answer, size_t len, uint8_t question[POLICY_PROBE]);

#endif
