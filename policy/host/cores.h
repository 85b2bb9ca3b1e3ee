/* Hosts whose cores have several threads. Xen counts each thread as a CPU, and a vCPU that shares a
 * core doesn't wait: it is only slower. So sharing is never a shortage, and all figures stay in
 * percent of a thread. README.md has the formula. */
#ifndef POLICY_HOST_CORES_H
#define POLICY_HOST_CORES_H

#include "policy/host/internal.h"

#define CORES_REASON "idle cores: it shares its cores here"

/* Counts a full evaluation. */
void cores_watch(struct policy *p);
/* Asks for room for the guest that would gain most from another host's idle cores. */
void cores_consider(struct policy *p, vi_time now);
/* Returns NULL, or why a migration for CORES_REASON doesn't pay with that host. */
const char *cores_unfit(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host, const struct policy_load *there);
/* Has this guest lost much of its pace for so long that no host of the domain seems to help? */
bool cores_hold_back(const struct policy *p, const struct guest_state *g);

#endif
