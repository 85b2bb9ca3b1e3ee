/* Checks a request's parameters before its method reads them. */
#ifndef PEER_DAEMON_RPC_PARAMS_H
#define PEER_DAEMON_RPC_PARAMS_H

#include "peer/daemon/core/rpc.h"

#define RPC_PARAMS_WHY 500

enum rpc_params_found {
    RPC_PARAMS_GOOD,
    RPC_PARAMS_IGNORED, /* a name that the method doesn't have is in a bare map, and is ignored;
                           `why` names it */
    RPC_PARAMS_REFUSED, /* `why` says what is wrong */
};

/* Moves the reader to the map of parameters. The specification has an array of arguments: here that
 * is [] or an array with one map. A bare map or nil is valid, too, and there
 * unknown names are ignored. */
enum rpc_params_found rpc_params_find(struct vi_reader *params, const struct rpc_entry *e,
                                      char why[RPC_PARAMS_WHY]);
/* Checks the values, on the host that runs the method. False: the call has its error. */
bool rpc_params_check(struct rpc_call *call);

#endif
