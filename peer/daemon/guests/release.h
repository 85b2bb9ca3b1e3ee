/* The methods `guest.standalone` and `guest.release`. */
#ifndef PEER_GUESTS_RELEASE_H
#define PEER_GUESTS_RELEASE_H

#include "peer/daemon/guests/guests.h"

/* Is called again and again. True: the guest isn't protected, and its witnesses know that. */
typedef bool guests_unprotect(struct daemon *d, const struct vi_id *guest);

void guests_do_standalone(struct daemon *d, struct rpc_call *call);
void guests_release(struct daemon *d, struct rpc_call *call, guests_unprotect *unprotect);

#endif
