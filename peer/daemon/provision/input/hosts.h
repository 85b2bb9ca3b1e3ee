/* Reads the host that an order chooses for its guests. False: the call has its error. */
#ifndef PEER_PROVISION_INPUT_HOSTS_H
#define PEER_PROVISION_INPUT_HOSTS_H

#include "peer/daemon/net/net.h"

bool provision_find_head_host(struct daemon *d, struct rpc_call *call, const char *name,
                              struct vi_id *host);
bool provision_read_host(struct daemon *d, struct rpc_call *call, bool head, struct vi_id *host);

#endif
