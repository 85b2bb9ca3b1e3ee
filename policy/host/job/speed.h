/* Sends busy guests to a faster host, when nothing is short. */
#ifndef POLICY_HOST_JOB_SPEED_H
#define POLICY_HOST_JOB_SPEED_H

#include "policy/host/internal.h"

#define SPEED_REASON "a faster CPU"

/* Counts a full evaluation. */
void speed_watch(struct policy *p);
void speed_consider(struct policy *p, vi_time now);
/* Returns NULL if the guest's migration to that host pays, or why it doesn't. */
const char *speed_unfit(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host, const struct policy_load *there);

#endif
