/* Compares the CPU time that a guest gets here with what it would get on another host, which
 * needn't have all that it wants. */
#ifndef POLICY_HOST_JOB_COMPARE_H
#define POLICY_HOST_JOB_COMPARE_H

#include "policy/host/internal.h"

/* How many times as much the guest would do there in each second on a CPU. */
double compare_pace(const struct policy *p, const struct guest_state *g,
                    const struct policy_load *there);
/* A host whose served_limit_pct() is less than this is too narrow: the guest would be slower than
 * here once all its vCPUs are busy. 0: any host will do, because the guest lacks memory. */
double compare_least_host_pct(const struct policy *p, const struct vi_id *guest);
/* The part of its demand that the guest would get there, at this host's speed. */
double compare_there(const struct policy *p, const struct guest_state *g,
                     const struct policy_load *there);
/* Is this host so short that a guest may go where it doesn't fit? */
bool compare_may_crowd(const struct policy *p, const struct guest_state *g);
/* What all guests of both hosts gain together, in CPUs of this host; 0 if the guest itself would
 * gain too little. If both are full and very uneven, it is what a busy guest gains: the others
 * there then lose as much as those here gain, but they are better off. */
double compare_gain(const struct policy *p, const struct guest_state *g,
                    const struct policy_load *there);
struct policy_outlook compare_outlook(const struct policy *p, const struct guest_state *g,
                                      const struct policy_load *there);

#endif
