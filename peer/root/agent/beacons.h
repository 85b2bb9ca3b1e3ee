/* Passes beacons (overlay/switch/attachment.h) between the peer and one interface.
 *
 * Whoever has a packet socket can send any frame on any interface. So the agent keeps that socket,
 * and the peer gets one end of a pair, on which each packet is a frame. */
#ifndef PEER_AGENT_BEACONS_H
#define PEER_AGENT_BEACONS_H

/* Takes over `lan`, a non-blocking packet socket that is bound to iface. The peer may send beacons,
 * and announcements of guests while iface is in `bridge`; with NULL, at any time. Other frames are
 * dropped. This ends when the peer closes its end, or when the interface no longer exists.
 * Returns the peer's end, or a vi_err. */
int agent_beacons_open(int lan, const char *iface, const char *bridge);

#endif
