/* Visitors are the guests of other domains. They get the CPU that this domain's own guests leave.
 * On a full host they keep only what is promised to them, and the rest of their demand yields. */
#ifndef POLICY_HOST_VISITORS_H
#define POLICY_HOST_VISITORS_H

#include "policy/host/internal.h"

/* Returns the part of a guest's demand that gives way to this domain's own guests. */
double visitors_yielding_pct(const struct guest_state *g);
/* Returns the part of a host's demand that gives way to this guest. */
double visitors_yield_to(const struct guest_state *g, const struct policy_load *l);
/* Returns the demand that this guest competes with here, its own included. Guests that are leaving
 * don't count. */
double visitors_rivalry_pct(const struct policy *p, const struct guest_state *g);
/* Returns the part of a full host that a visitor's domain keeps. */
double visitors_promised_part(const struct policy *p, const struct guest_state *g);
/* Returns the part of its demand that this guest, or another one of its environment, gets on a host
 * whose load includes it. */
double visitors_served_now(const struct guest_state *g, double capacity_pct,
                           const struct policy_load *l);

#endif
