/* How much CPU this host has for its guests, and how much of it they may soon want. */
#ifndef POLICY_HOST_JOB_CAPACITY_H
#define POLICY_HOST_JOB_CAPACITY_H

#include "policy/host/internal.h"

#define CAPACITY_DOM0_UPKEEP 25.0 /* what a dom0 needs on any busy host */

/* Measures dom0, after the guests of a snapshot are taken. policy_capacity() leaves out its use. */
void capacity_measure(struct policy *p, vi_time now, const struct policy_snapshot *s);
/* Guests that want no more than this aren't short. It exceeds the capacity if they really get more,
 * or if they only wait for what any dom0 needs. */
double capacity_obtainable(const struct policy *p);
/* The part of dom0's use that follows a guest to another host, since it serves its traffic. */
double capacity_brought_along(const struct policy *p, const struct guest_state *g);
/* Does it want all its vCPUs, so that its demand can't rise? */
bool capacity_is_saturated(const struct guest_state *g);
/* The most that a forecast may expect to be unserved, as long as such guests stay saturated. */
double capacity_most_unserved(const struct policy *p);
/* Sets the load's `dormant_pct` and `other_pools_pct`, after the guests of a snapshot are taken. */
void capacity_count_dormant(struct policy *p, vi_time now, const struct policy_snapshot *s);

#endif
