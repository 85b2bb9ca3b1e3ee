/* Connects one of the host's interfaces to an environment's bridge, so that the environment joins a
 * LAN. Needs CAP_NET_ADMIN and CAP_NET_RAW. */
#ifndef PEER_AGENT_ATTACH_H
#define PEER_AGENT_ATTACH_H

#include "peer/root/agent/bridges/tap.h"

/* May the interface be attached? It must be an Ethernet interface that belongs neither to Violin
 * nor to a guest, and that has none of the host's addresses. Returns 0, or VI_EINVAL, VI_ENOTFOUND
 * or VI_ESTATE with a sentence in why. */
int agent_iface_check(const char *iface, char *why, size_t why_size);
/* Puts the interface up, and returns a non-blocking packet socket that receives only beacons there
 * (overlay/switch/attachment.h), also while the interface is in a bridge. It can send anything, so
 * the peer never gets it (beacons.h). Returns the descriptor or a vi_err. */
int agent_iface_listen(const char *iface, char *why, size_t why_size);
/* The same for the ARP frames of heads. */
int agent_iface_hear_heads(const char *bridge, char *why, size_t why_size);
/* join puts the interface into the bridge, and up. part takes it out. Both return 0 if that is
 * already so, or VI_EIO. VI_ESTATE: the interface is in another bridge. */
int agent_iface_join(const char *iface, const char *bridge, char *why, size_t why_size);
int agent_iface_part(const char *iface, const char *bridge, char *why, size_t why_size);

#endif
