/* Guests that wait for a CPU although their host has idle ones: their affinities, their CPU pool or
 * Xen's runqueues keep them off those. No calculation shows that, so the measured waits count. */
#ifndef POLICY_HOST_STRANDED_H
#define POLICY_HOST_STRANDED_H

#include "policy/host/internal.h"

/* Counts a full evaluation, after the shares are calculated. A guest that has waited for long is
 * short of CPU from then on. */
void stranded_watch(struct policy *p);
bool stranded_is(const struct guest_state *g);
/* The waiting that ends if this guest leaves. */
double stranded_relief_pct(const struct policy *p, const struct guest_state *g);
/* Has it all the CPUs that its own affinity allows, so that it would wait on any host? */
bool stranded_by_itself(const struct guest_state *g);

#endif
