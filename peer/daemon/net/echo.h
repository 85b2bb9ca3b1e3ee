/* How a host checks the address that it tells the others: it asks a member to send a few random
 * bytes there, and waits for them.
 *
 * The question is CALL_ECHO with ECHO_NONCE random bytes. The member sends them as a datagram to
 * the address that the gossip has for the asker, and to no other, and answers with an echo_answer.
 */
#ifndef PEER_ECHO_H
#define PEER_ECHO_H

#include "overlay/overlay.h"

#define ECHO_NONCE      16
#define ECHO_PACKET     9 /* first byte of the datagram; the mesh uses 1 to 7 */
#define ECHO_DATAGRAM   (1 + ECHO_NONCE)
#define ECHO_ANSWER_MAX 40

struct echo_answer {
    struct mesh_addr to;   /* where the bytes were sent */
    struct mesh_addr seen; /* where the asker's packets come from; family 0: through a relay */
};

/* Sends the bytes from this socket. Returns -1 if the kernel didn't take them. */
int echo_send(int fd, const struct mesh_addr *to, const uint8_t nonce[ECHO_NONCE]);

/* Returns the length. */
size_t echo_answer_write(const struct echo_answer *a, uint8_t out[ECHO_ANSWER_MAX]);
int echo_answer_read(struct echo_answer *a, const uint8_t *data, size_t len); /* 0 or VI_EPROTO */

#endif
