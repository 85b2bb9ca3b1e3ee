/* The addresses that this host's interfaces have, and which of them other hosts should be told. */
#ifndef PEER_INTERFACES_H
#define PEER_INTERFACES_H

#include "overlay/overlay.h"

#define INTERFACE_ADDRESSES 64 /* further ones are ignored */

/* How likely other hosts reach an address of the interface; the lowest is best. */
enum interface_rank {
    INTERFACE_OUTWARD,
    INTERFACE_INWARD, /* a tunnel, or a bridge of containers or guests only, such as Docker's */
    INTERFACE_DOWN,   /* it has no carrier, or the address is one that nobody has assigned */
    INTERFACE_NEVER   /* the loopback, or an environment's bridge */
};

struct interface_address {
    struct mesh_addr addr, broadcast; /* port 0; broadcast has family 0 if there is none */
    unsigned prefix;                  /* bits of the network's part */
    enum interface_rank rank;
    /* Peers to which the system's routes send packets with this source address. `near` ones are in
     * its network or have a route of their own; `far` ones are where the default route leads. */
    unsigned near, far;
};

/* sys is /sys/class/net; flags are those of getifaddrs(3). */
enum interface_rank interface_rank(const char *sys, const char *name, unsigned flags);
/* Lists the addresses; IPv6 only if v6 is true. Returns how many there are. */
unsigned interfaces_list(struct interface_address out[INTERFACE_ADDRESSES], bool v6);
bool interface_has(const struct interface_address *a, const struct mesh_addr *ip);
/* Is it in the address's network? */
bool interface_on_link(const struct interface_address *a, const struct mesh_addr *to);

/* Chooses the address for the others. present: the one that they have been told; it stays while it
 * works, so that a new default route changes nothing. outside: the source address of the default
 * route. Both may have family 0. Returns NULL if there is none. */
const struct interface_address *interfaces_choose(const struct interface_address *a, unsigned n,
                                                  const struct mesh_addr *present,
                                                  const struct mesh_addr *outside);

#endif
