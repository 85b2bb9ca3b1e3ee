/* The host's own IP packet filter, and what lets an environment's frames pass it.
 *
 * With the kernel's module br_netfilter, and net.bridge.bridge-nf-call-iptables set to 1, a bridge
 * gives the IP packets of its frames to the IP packet filter, as if the host routed them. Docker,
 * Kubernetes and others set it, and drop what they don't know. A bridge can't be exempted: its own
 * option nf_call_iptables can only ask for the filter, too (br_nf_pre_routing() in the kernel's
 * net/bridge/br_netfilter_hooks.c). And whether a host filters its bridges is its owner's decision.
 * So Violin finds out whether frames pass (probe.h), and names the command that lets them.
 *
 * Chains of nf_tables' family `bridge`, which ebtables also makes, see the frames in any case. */
#ifndef PEER_AGENT_FILTER_H
#define PEER_AGENT_FILTER_H

#include <stdbool.h>
#include <stddef.h>

/* Is there a packet filter that sees the bridge's frames? */
bool agent_filter_sees(const char *bridge);
/* Writes the commands that let packets of IPv4 and/or IPv6 pass the bridge, separated by "; " and
 * as many as fit. */
void agent_filter_remedy(const char *bridge, bool ipv4, bool ipv6, char *out, size_t size);

#endif
