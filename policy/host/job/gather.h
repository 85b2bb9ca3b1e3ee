/* Brings the ranks of a job that talks much onto one host, if that has the CPUs for all of them. */
#ifndef POLICY_HOST_JOB_GATHER_H
#define POLICY_HOST_JOB_GATHER_H

#include "policy/host/internal.h"

#define GATHER_REASON "its job, whose guests talk much and fit on one host"

void gather_consider(struct policy *p, vi_time now);
/* Returns NULL if the guest's migration to that host pays, or why it doesn't. */
const char *gather_unfit(const struct policy *p, const struct guest_state *g,
                         const struct vi_id *host, const struct policy_load *there);

#endif
