/* The methods that set something, and what each of them sets. */
#ifndef PEER_SETTERS_H
#define PEER_SETTERS_H

#include "peer/daemon/core/rpc_changed.h"

extern const struct rpc_setter setters[];

#endif
