/* Which guests the latest drain has sent away, for `violin undrain --bring-back`.
 *
 * The record of a guest that has left says when it did. So only the drain's beginning and end are
 * stored, and a guest that has been back since doesn't count any more. */
#ifndef PEER_POLICY_DRAIN_SENT_H
#define PEER_POLICY_DRAIN_SENT_H

#include "peer/daemon/policy/policy.h"

void policy_sent_open(struct daemon *d);
/* A new drain was ordered. */
void policy_sent_begin(struct daemon *d);
/* Notes the end, once the migrations are over that `undrain` has let go on. */
void policy_sent_turn(struct daemon *d);
void policy_do_drain_sent(struct daemon *d, struct rpc_call *call);

#endif
