/* Sends and receives signed frames on a LAN (overlay/switch/attachment.h), through the agent
 * (peer/root/agent/beacons.h). */
#ifndef PEER_ETHERNET_BEACONS_H
#define PEER_ETHERNET_BEACONS_H

#include "peer/daemon/envs/envs.h"

struct beacons;
/* Gets each frame of another host, before its signature is checked. It may close the socket. */
typedef void beacons_heard(void *arg, const struct attach_beacon *b, const uint8_t *frame);

/* Takes over fd, also if it fails and returns NULL. */
struct beacons *beacons_open(struct daemon *d, int fd, beacons_heard *heard, void *arg);
void beacons_close(struct beacons *s); /* may be NULL */
/* Has the host that the frame names signed it? False, too, if strangers send too many. */
bool beacons_authentic(struct beacons *s, const struct attach_beacon *b, const uint8_t *frame);
/* Signs it as this host's. False: the interface no longer exists. */
bool beacons_send(struct beacons *s, struct attach_beacon b);
/* Tells the LAN's switches that this MAC address is behind the interface. */
void beacons_announce(struct beacons *s, const uint8_t mac[6]);
bool beacons_has_interface(const struct beacons *s);

#endif
