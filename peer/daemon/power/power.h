/* What happens to Violin's guests (peer/daemon/guests/) when their host shuts down. */
#ifndef PEER_POWER_POWER_H
#define PEER_POWER_POWER_H

#include "peer/daemon/policy/policy.h"

/* may_leave is asked again and again while the host shuts down. False: others still need it. */
struct power *power_new(bool (*may_leave)(struct daemon *d));
void power_turn(struct daemon *d, vi_time now);

/* For a new list while the host shuts down: marks guests that aren't Violin's as not movable, and
 * the others, too, when there is no time left to migrate them. */
void power_pin(struct daemon *d, struct hv_guest *guests, unsigned n);

/* The host shuts down: migrates Violin's guests or asks them to power off. Answers with those that
 * are still here. */
void power_do_leave(struct daemon *d, struct rpc_call *call);

#endif
