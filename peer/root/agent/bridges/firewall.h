/* Keeps an environment's guests from talking to the host itself. Frames between the ports of the
 * environment's bridge pass, but what the bridge would deliver to the host is dropped.
 * (agent_bridge_keep_host_out() does the same for the ports themselves.)
 *
 * This uses an nf_tables chain without rules, with the policy "drop", at the bridge's ingress. Its
 * table has the bridge's name (family netdev, see nft(8)). Only frames for the host reach this
 * chain, since the bridge takes the frames between its ports before. Needs CAP_NET_ADMIN and the
 * kernel's nf_tables. */
#ifndef PEER_AGENT_GUARD_H
#define PEER_AGENT_GUARD_H

#include <stdbool.h>
#include <stddef.h>

#include "peer/common/link/iface.h"
#include "peer/root/agent/bridges/links.h"

/* Installs the chain on an existing bridge. A previous chain is replaced in one transaction, so
 * that the bridge is never without. Returns 0, or VI_EIO with a sentence in why. */
int agent_guard_set(const char *bridge, char *why, size_t why_size);
/* Is the chain there, and does it drop? Somebody's `nft flush ruleset` removes it. Also true if the
 * kernel can't be asked. */
bool agent_guard_stands(const char *bridge);
/* Removes the chain, before or after the bridge is removed. Does nothing if there is none. */
void agent_guard_remove(const char *bridge);

/* A second table, BRIDGE-reserved, drops what these ports send with one of r's addresses. It is
 * replaced in one transaction, and removed if there are no ports. Returns 0, VI_EAGAIN if a port
 * has just gone, or VI_EIO with a sentence in why. The first n_of_nodes ports are also kept from
 * r's ranges. */
int agent_reserve_set(const char *bridge, const struct agent_reserved *r,
                      const struct agent_links *ports, unsigned n_of_nodes, char *why,
                      size_t why_size);
bool agent_reserve_stands(const char *bridge);

/* Keeps owners' guests from the host on all other bridges. The host and the operator's guests may
 * use those, so the tables AGENT_OWNERS_TABLE mark the owners' frames, and drop only these on their
 * way to the host. The mark follows a frame into an attached bridge, and through Open vSwitch. */
#define AGENT_OWNERS_TABLE "violin-owners"
#define AGENT_OWNERS_MARK  0x20000073
/* One transaction has room for so many ports. The filter is refused beyond that. */
#define OWNERS_PORTS     3072
#define OWNERS_OUTSIDE   1024
#define OWNERS_UNBRIDGED 128

struct agent_port_names {
    unsigned n;                            /* also counts those for which `name` has no room */
    char name[OWNERS_PORTS][AGENT_IFNAME]; /* padded with zeros */
};

struct agent_owners_filter {
    struct agent_port_names ports; /* of owners' guests; they needn't exist yet */
    /* Those that lead to the heads' LAN. They may send only from a cluster's MAC addresses, by
     * which the other hosts on that LAN know their frames. */
    struct agent_port_names outside;
    struct agent_port_names unbridged; /* those that exist, and are in no Linux bridge */
    unsigned n_clusters;
    uint8_t cluster_mac[AGENT_CLUSTERS][6]; /* as in struct agent_owners */
};

/* Replaces the tables in one transaction, or removes them if there is no cluster. Returns 0,
 * VI_EAGAIN if a port has just gone, or VI_EIO with a sentence in why. */
int agent_owners_filter_set(const struct agent_owners_filter *f, char *why, size_t why_size);
/* Returns whether the kernel has the tables that the filter needs, and none for an empty one. */
bool agent_owners_filter_stands(const struct agent_owners_filter *f);

#endif
