/* Passes bytes both ways between a plain socket and one that carries frames (frames.h). Each way
 * reads only when it has written all that it had, so the slower side sets the pace. */
#ifndef PEER_REMOTE_RELAY_H
#define PEER_REMOTE_RELAY_H

#include <stdbool.h>
#include <uv.h>

#include "peer/base/clock.h"

#define RELAY_BEAT  (10 * VI_SEC) /* of silence, until an empty frame is sent */
#define RELAY_STUCK (60 * VI_SEC) /* a relay ends if one way can't write for so long */

struct relay;

/* Takes ownership of both sockets. NULL: there is no memory. */
struct relay *relay_open(uv_loop_t *loop, int plain, int framed);
/* Call it about once a second. False: the relay has ended, as it does when either socket has. */
bool relay_turn(struct relay *r, vi_time now);
void relay_close(struct relay *r);

#endif
