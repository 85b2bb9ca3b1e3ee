/* Removes what `violin selftest` has made, however that command ends. */
#ifndef PEER_OPERATIONS_SELFTESTS_H
#define PEER_OPERATIONS_SELFTESTS_H

#include "peer/daemon/core/daemon.h"

void selftests_load(struct daemon *d);
void selftests_turn(struct daemon *d, vi_time now);
void selftests_free(struct daemon *d);

void selftests_do_begin(struct daemon *d, struct rpc_call *call);
void selftests_do_list(struct daemon *d, struct rpc_call *call);

#endif
