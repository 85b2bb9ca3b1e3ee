/* The list of the control socket's methods; an entry with a NULL name ends it. */
#ifndef PEER_METHODS_H
#define PEER_METHODS_H

#include "peer/daemon/core/rpc.h"

extern const struct rpc_entry methods[];

/* May another member have it carried out here? If it changes something, that needs a right, too. */
bool methods_from_afar(const struct rpc_entry *e);

#endif
