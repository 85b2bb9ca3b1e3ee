/* Makes the bridges and TAPs of environments in the agent's network namespace. Needs CAP_NET_ADMIN.
 * The overlay reads and writes the TAPs. */
#ifndef PEER_AGENT_TAP_H
#define PEER_AGENT_TAP_H

#include "peer/base/id.h"

#define AGENT_IFNAME 16

/* Says what can't be done with the interface, and errno's reason. Returns VI_EIO. */
int agent_cant(char *why, size_t why_size, const char *name, const char *what);

/* "vi-" and "vt-" with the first 8 hex digits of the environment's id. */
void agent_bridge_name(const struct vi_id *env, char out[AGENT_IFNAME]);
void agent_tap_name(const struct vi_id *env, char out[AGENT_IFNAME]);

/* Guests may go on with the usual MTU if the environment's is smaller: Linux' driver doesn't read
 * what Xen's scripts tell it of the bridge. So every port carries at least this much, and only the
 * bridge itself has the environment's. */
#define AGENT_MTU_USUAL 1500
static inline unsigned agent_port_mtu(unsigned mtu)
{
    return mtu < AGENT_MTU_USUAL ? AGENT_MTU_USUAL : mtu;
}

/* Makes or finds the bridge, sets its MTU, keeps the host's own IPv6 off it, and puts it up.
 * Returns 0, or VI_EIO with a sentence in why. */
int agent_bridge_open(const char *bridge, unsigned mtu, char *why, size_t why_size);
/* Sets the sysctls and masks that keep the host's own protocols away from a bridge and its ports.
 * (The chain of firewall.h is the other part.) Call it again and again: guests bring new ports, and
 * others may reset the sysctls. udev does so a moment after an interface appears, if sysctl.d has
 * patterns for it. lan is the host's own interface among the ports, which isn't changed; "":
 * none. */
void agent_bridge_keep_host_out(const char *bridge, const char *lan);
/* Makes the TAP and puts it into the bridge, and up. Returns its descriptor or a vi_err. The
 * descriptor has IFF_TAP, IFF_NO_PI and IFF_VNET_HDR with a header of 10 bytes. Offloads are off;
 * the reader turns on what it can handle. The TAP exists as long as its descriptor. queues: it may
 * have more than one queue (agent_tap_queue). */
int agent_tap_open(const char *tap, const char *bridge, unsigned mtu, bool queues, char *why,
                   size_t why_size);
/* Puts an existing TAP back into its bridge, and up. Returns 0, or VI_EIO with a sentence in why.
 */
int agent_tap_join(const char *tap, const char *bridge, unsigned mtu, char *why, size_t why_size);
/* Puts one of Violin's own interfaces up, without the host's own protocols. Returns 0, or VI_EIO
 * with a sentence in why. */
int agent_port_up(const char *name, unsigned mtu, char *why, size_t why_size);
/* Opens another queue of a TAP that was made with `queues`. Returns its descriptor or VI_EIO. */
int agent_tap_queue(const char *tap, char *why, size_t why_size);
/* Removes the bridge. Returns 0 also if there is none. VI_ESTATE: it still has a port. */
int agent_bridge_remove(const char *bridge, char *why, size_t why_size);
/* Makes the bridge forget which addresses it saw behind the TAP, on other hosts. A guest that comes
 * from there brings its own, and perhaps those of containers behind it. */
int agent_bridge_forget(const char *tap, char *why, size_t why_size);

#endif
