/* How well a host serves a busy guest. Everybody who compares hosts for their CPUs uses this. */
#ifndef POLICY_HOST_JOB_SERVED_H
#define POLICY_HOST_JOB_SERVED_H

#include <stdbool.h>
#include <stdint.h>

/* A guest that gets this part of its demand isn't short. */
#define SERVED_ENOUGH 0.95
/* The part of a full host that all guests of other domains keep together, so that they still answer
 * and can migrate. */
#define SERVED_VISITORS 0.03

/* Returns the part of their demand that a host's guests get, 0 … 1. */
double served_part(double capacity_pct, double demand_pct);
/* The same for guests of other domains, which want `yielding_pct` of that demand. They get what the
 * others leave, and at least `part` of the capacity. */
double served_leftover(double capacity_pct, double demand_pct, double yielding_pct, double part);
/* Returns how many times as fast a CPU of one host is as one of the other. That is 1 if they differ
 * little, or if one of them tells no speed. */
double served_speed(uint32_t speed, uint32_t than);
/* Returns the demand that still fits a host. What dom0 takes of the last CPU keeps no guest out,
 * and neither does a lack that is too small to make one short. */
double served_limit_pct(double capacity_pct);
/* Does a guest fit beside that demand? An idle host takes any guest: none of its size has more. */
bool served_fits(double capacity_pct, double demand_pct, double needs_pct);

#endif
