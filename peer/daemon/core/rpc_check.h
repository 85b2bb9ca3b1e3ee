/* A last check of a call that has passed the gate of rpc.h, for what only other hosts can tell. */
#ifndef PEER_CORE_RPC_CHECK_H
#define PEER_CORE_RPC_CHECK_H

#include "peer/daemon/core/rpc.h"

/* There is one for the whole process. If it returns true it holds the call, and must later answer
 * it or pass it to rpc_checked(). */
void rpc_calls_are_checked_by(rpc_gate *check);
void rpc_checked(struct rpc_call *call, struct daemon *d);

/* For a method that checks something first: its parameters stay valid until it passes the call to
 * another one. False: the call has its error. */
bool rpc_keep_params(struct rpc_call *call);
void rpc_pass_to(struct rpc_call *call, struct daemon *d,
                 void (*method)(struct daemon *d, struct rpc_call *call));

#endif
