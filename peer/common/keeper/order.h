/* The order in which several guests start: at a host's boot, at `env start` and in a failover.
 * Pure.
 *
 * Guests of one rank start together. The next rank follows when they run and their delays are over.
 * A guest that can't start holds the others up only for a while. */
#ifndef PEER_KEEPER_ORDER_H
#define PEER_KEEPER_ORDER_H

#include <limits.h>

#include "peer/common/keeper/keeper.h"

#define START_PRIORITY_MAX 100
#define START_RANK_NONE    UINT_MAX

/* Lower ranks start first: by the guest's order, then by its environment's priority, and a head
 * before its nodes. */
unsigned guest_start_rank(const struct guest_start *s, unsigned priority, bool head);
struct guest_start guest_start_of(const struct hv_description *d);
const char *guest_autostart_name(enum guest_autostart a);

unsigned keeper_rank(const struct keeper *k, const struct kept_guest *g);
/* The lowest rank for which later ones must still wait on this host, or START_RANK_NONE. */
unsigned keeper_front(const struct keeper *k, vi_time now);
/* Makes the start that was just ordered wait for its turn. Call it for all guests before the next
 * tick. */
void keeper_queue_start(struct kept_guest *g);
/* After keeper_fail_over(): the guest is this host's, but isn't started. */
void keeper_leave_off(struct keeper *k, struct kept_guest *g);

#endif
