/* Finds out whether the host's packet filter (filter.h) lets packets pass between guests. Rules
 * can't be judged by reading them, so packets are sent: from the environment's TAP through its
 * bridge to a TAP vp-… of the agent's own. No guest gets them. */
#ifndef PEER_AGENT_PROBE_H
#define PEER_AGENT_PROBE_H

#include "overlay/overlay.h"

/* IPv4 and IPv6, each between two documentation addresses, and between two that guests use. */
#define AGENT_PROBES 4

struct agent_probe {
    bool on;
    int fd; /* of the TAP vp-… */
    struct {
        bool sent;
        unsigned missed; /* in a row */
        /* IPv4 addresses are mapped (::ffff:0:0/96). All zero: none is known yet. */
        uint8_t from[IP_BYTES], to[IP_BYTES];
    } pair[AGENT_PROBES];
};

/* The station to which the packets go. It is behind vp-… in every environment. */
extern const uint8_t agent_probe_mac[6];
/* Makes the packet for a pair, with its virtio-net header. Returns its length. */
#define AGENT_PROBE_MAX 96
size_t agent_probe_packet(uint8_t out[AGENT_PROBE_MAX], const struct agent_probe *p, unsigned pair);
/* Takes a frame that came out of the bridge: one of those packets, or a guest's question for an
 * address, which tells what addresses guests use. */
void agent_probe_take(struct agent_probe *p, const uint8_t *frame, size_t len);

#endif
