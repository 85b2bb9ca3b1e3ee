/* The list of the control socket's methods; an entry with a NULL name ends it. */
#ifndef PEER_METHODS_H
#define PEER_METHODS_H

#include "peer/daemon/core/rpc.h"

extern const struct rpc_entry methods[];

#endif
