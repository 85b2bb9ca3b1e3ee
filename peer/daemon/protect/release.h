/* The method `guest.release`: guests/release.h, with the end of the guest's protection. */
#ifndef PEER_PROTECT_RELEASE_H
#define PEER_PROTECT_RELEASE_H

#include "peer/daemon/guests/release.h"

/* Ends the protection of a guest that is off, and keeps it from beginning again for 5 s. True: it
 * has ended. */
bool protect_let_go(struct daemon *d, const struct vi_id *guest);

void protect_do_guest_release(struct daemon *d, struct rpc_call *call);

#endif
