/* The model of a host's capacity. Everybody who compares hosts for their CPUs uses this.
 *
 * A busy vCPU's pace is the product of three factors: the part of the time in which it has a CPU
 * (served_part), what it keeps of a core's work (served_sharing), and the speed of that core
 * (served_speed). Demand and capacity are in percent of a thread, as Xen counts them. */
#ifndef POLICY_PLACE_SERVED_H
#define POLICY_PLACE_SERVED_H

#include <stdbool.h>
#include <stdint.h>

struct policy_load;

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
/* Returns the demand that still fits a host. What dom0 takes of the last CPU keeps no guest out,
 * and neither does a lack that is too small to make one short. */
double served_limit_pct(double capacity_pct);
/* Does a guest fit beside that demand? An idle host takes any guest: none of its size has more. */
bool served_fits(double capacity_pct, double demand_pct, double needs_pct);

/* ---- cores and threads ---- */

#define SERVED_YIELD_PCT 25 /* of a host that doesn't tell its `smt-yield` */

/* All zeros: no core is ever shared. */
struct served_cores {
    double own_pct; /* up to this demand, each vCPU has a core of its own */
    double all_pct; /* the capacity */
    double yield;   /* the part of a core's work that each further thread adds */
};

struct served_cores served_cores_of(const struct policy_load *l);
/* The part of a core's work that a running vCPU does at that demand, on average. */
double served_sharing(const struct served_cores *c, double demand_pct);
/* The work that a host does for that demand, in percent of one of its cores. */
double served_work_pct(const struct policy_load *l, double demand_pct);

/* ---- speeds ---- */

/* A speed is a rate in MHz and the kind of CPU that has it. Newer CPUs often do more at a lower
 * rate, so rates only count within a kind. A rate of kind 0, such as an operator's `cpu-speed`,
 * counts against all. The speed 0 isn't known. */
static inline uint32_t served_speed_of(uint32_t mhz, uint8_t kind)
{
    return mhz ? (uint32_t)kind << 16 | (mhz < UINT16_MAX ? mhz : UINT16_MAX) : 0;
}

static inline uint32_t served_mhz(uint32_t speed)
{
    return speed & UINT16_MAX;
}

static inline uint8_t served_kind(uint32_t speed)
{
    return (uint8_t)(speed >> 16);
}

/* Returns how many times as fast a core of one host is as one of the other. That is 1 if they
 * differ little, or can't be compared. */
double served_speed(uint32_t speed, uint32_t than);
/* The one with the lower rate, and with the higher. They prefer one that is known. */
uint32_t served_slower(uint32_t a, uint32_t b);
uint32_t served_faster(uint32_t a, uint32_t b);

#endif
