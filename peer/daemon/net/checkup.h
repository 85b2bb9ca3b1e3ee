/* How a host finds out what the others see of it, for `violin doctor`: it asks members with
 * CALL_CHECKUP and ECHO_NONCE random bytes.
 *
 * The member opens the asker's port from ports of its own that no firewall has seen yet: it sends
 * the bytes as a datagram (echo.h), and connects by TCP. Both go to the address that the gossip has
 * for the asker, and only if the asker's own packets come from there, so that nobody can have other
 * machines probed. The answer is a map, to which later versions may add. */
#ifndef PEER_CHECKUP_H
#define PEER_CHECKUP_H

#include "overlay/overlay.h"
#include "peer/daemon/net/echo.h"

#define CHECKUP_ANSWER_MAX 256

enum checkup_tcp { CHECKUP_UNTRIED, CHECKUP_CLOSED, CHECKUP_OPEN };

struct checkup {
    char version[32];    /* of Violin */
    vi_time wall;        /* the member's clock */
    unsigned mtu;        /* its `overlay-mtu` */
    struct mesh_addr to; /* where it tried the port; family 0: nowhere */
    enum checkup_tcp tcp;
};

/* Returns the length. */
size_t checkup_write(const struct checkup *c, uint8_t out[CHECKUP_ANSWER_MAX]);
int checkup_read(struct checkup *c, const uint8_t *data, size_t len); /* 0 or VI_EPROTO */

#endif
