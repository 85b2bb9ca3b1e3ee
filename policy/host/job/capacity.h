/* How much CPU this host has for its guests, and how much of it they may soon want. */
#ifndef POLICY_HOST_JOB_CAPACITY_H
#define POLICY_HOST_JOB_CAPACITY_H

#include "policy/host/internal.h"

/* Sets the load's `dormant_pct`, after the guests of a snapshot are taken. */
void capacity_count_dormant(struct policy *p, vi_time now, const struct policy_snapshot *s);

#endif
