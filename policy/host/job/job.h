/* A guest as a rank of a parallel job, as its host sees that.
 *
 * A guest that is busy and talks with others of its environment is taken for a rank. All guests of
 * that environment then wait for the slowest, and for each pause. Any other guest is a job of its
 * own. */
#ifndef POLICY_HOST_JOB_JOB_H
#define POLICY_HOST_JOB_JOB_H

#include "policy/host/internal.h"

#define JOB_TALKS PLACE_TALKS /* bytes per second from which traffic counts */

/* Finds the ranks, in a full evaluation after demand and traffic are measured. */
void job_measure(struct policy *p);
/* Does it want at least half of its vCPUs? */
bool job_is_busy(const struct guest_state *g);
/* Bytes per second that it exchanges with guests on this host. */
double job_talk_here(const struct guest_state *g);
/* How many guests its job has. */
unsigned job_guests(const struct guest_state *g);
/* How many times as much as the guest itself its job gains from a relief of this host. */
double job_leverage(const struct guest_state *g);
/* The part of its work that its job loses while its ranks talk across the network. */
double job_network_loss(const struct policy *p, const struct guest_state *g);
/* The part of its work that its job loses if it goes to that host, away from those that it talks
 * with here. */
double job_parting_loss(const struct policy *p, const struct guest_state *g,
                        const struct vi_id *host);
/* The part of its demand that the slowest of its job's guests on other hosts gets.
 * INFINITY: there is none. */
double job_slowest_elsewhere(const struct guest_state *g);
/* Ranks that sleep while they wait look idle. Returns how much more this host's guests would want
 * if no guest of their environments were short elsewhere. */
double job_held_back_pct(const struct policy *p);
/* Are at least half of the environment's guests here busy? */
bool job_is_mostly_busy(const struct policy *p, const struct vi_id *env);

#endif
