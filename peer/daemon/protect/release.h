/* The method `guest.release`: guests/release.h, with the end of the guest's protection. */
#ifndef PEER_PROTECT_RELEASE_H
#define PEER_PROTECT_RELEASE_H

#include "peer/daemon/guests/release.h"

void protect_do_guest_release(struct daemon *d, struct rpc_call *call);

#endif
