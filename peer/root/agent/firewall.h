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
#include "peer/root/agent/links.h"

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
 * has just gone, or VI_EIO with a sentence in why. */
int agent_reserve_set(const char *bridge, const struct agent_reserved *r,
                      const struct agent_links *ports, char *why, size_t why_size);
bool agent_reserve_stands(const char *bridge);

#endif
