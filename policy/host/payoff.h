/* What a migration gains and costs, in CPU seconds. move.c decides with these figures. */
#ifndef POLICY_HOST_PAYOFF_H
#define POLICY_HOST_PAYOFF_H

#include "policy/host/internal.h"

/* Returns how much of its disks is copied to that host. */
uint64_t payoff_copied_kb(const struct guest_state *g, const struct vi_id *host);
/* Returns how long its memory and its disks will take. All their data counts, because only a host
 * that is asked for room tells whether it has old copies. host NULL: to the best one. */
double payoff_seconds(const struct policy *p, const struct guest_state *g,
                      const struct vi_id *host);
/* Would that be longer than a migration may take to pay? */
bool payoff_disks_too_slow(const struct policy *p, const struct guest_state *g,
                           const struct vi_id *host);
/* Returns how much more the migration costs to that host than the `cost` to the best one. */
double payoff_line_loss(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host, double cost);
/* Returns how much of what is unserved this guest's leaving would relieve. */
double payoff_relief(const struct policy *p, const struct guest_state *g);
/* Returns the part of the hungry guest's shortage that this guest's leaving ends, 0 … 1. */
double payoff_memory_relief(const struct guest_state *g, const struct guest_state *hungry);
/* Gain and cost when something is short. `hungry` is the guest that lacks memory, or NULL. */
double payoff_gain(const struct policy *p, const struct guest_state *g,
                   const struct guest_state *hungry);
double payoff_cost(const struct policy *p, const struct guest_state *g);
/* The gain when CPU is short, if it goes to a host that may not serve it completely. */
double payoff_crowding_gain(const struct policy *p, const struct guest_state *g,
                            const struct policy_load *there);
/* What its job loses in that time if it leaves those that it talks with here. */
double payoff_parting_loss(const struct policy *p, const struct guest_state *g,
                           const struct vi_id *host, double seconds);
/* Gain and cost when a shortage is only expected. */
double payoff_precaution_gain(const struct policy *p, const struct guest_state *g);
double payoff_precaution_cost(const struct policy *p, const struct guest_state *g);
/* Returns how much more the destination will leave unserved with the guest, in CPU seconds per
 * second. */
double payoff_lasting_loss(const struct policy_load *l, const struct guest_state *g);
/* Returns what the guest loses over the horizon if reading the time is slow there, in CPU
 * seconds. */
double payoff_clock_loss(const struct policy *p, const struct guest_state *g,
                         const struct vi_id *host);
/* Returns the most that any precaution could gain on this host. */
double payoff_at_stake(const struct policy *p);
/* How many migrations at full speed fill the uplink; 0: it tells no speed. */
double payoff_streams_in_uplink(const struct policy *p);

#endif
