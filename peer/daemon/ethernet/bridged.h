/* What the nodes of an environment need of its declared bridge. */
#ifndef PEER_ETHERNET_BRIDGED_H
#define PEER_ETHERNET_BRIDGED_H

#include "overlay/overlay.h"
#include "peer/daemon/envs/envs.h"

/* Returns whether this host is still finding out if it has the environment's LAN. */
bool ethernet_is_proving(const struct daemon *d, const struct env *e);
/* Lets the data path hear the LANs of exactly these saved nodes, so that it can listen for them. */
void ethernet_hear_lans_of(struct daemon *d, const struct datapath_saved *nodes, unsigned n);

#endif
