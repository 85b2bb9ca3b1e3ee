/* What two peers tell each other inside a handshake. Sessions and bulk streams both use it. The
 * functions are in mesh_wire.c. */
#ifndef OVERLAY_SESSION_HELLO_H
#define OVERLAY_SESSION_HELLO_H

#include "overlay/session/mesh.h"

/* Every hello has this bit in `ciphers`. It stands for no cipher. */
#define HELLO_MARK (1U << 6)

struct mesh_hello {
    uint64_t counter;        /* set by the initiator */
    unsigned oldest, newest; /* wire versions; in a response both are the chosen one */
    unsigned ciphers;        /* a mask; in a response one bit */
    uint16_t queues;
    uint32_t index;            /* the sender's receiver index, here authenticated */
    int err;                   /* in a response: why there is no session */
    const struct cert *cert;   /* to write */
    const uint8_t *cert_bytes; /* to read */
    size_t cert_len;
};
/* `pad`: fill up to `cap`. */
int mesh_hello_write(const struct mesh_hello *h, bool pad, uint8_t *out, size_t cap, size_t *len);
int mesh_hello_read(struct mesh_hello *h, const uint8_t *data, size_t len);
/* Is the certificate valid, from a trusted domain, and for the holder of x? Sets *c and *id. */
int mesh_cert_check(const struct mesh_config *cfg, const struct mesh_trust *trust, unsigned trusts,
                    const uint8_t *data, size_t len, const uint8_t *x, vi_time wall, struct cert *c,
                    struct vi_id *id);
enum noise_cipher mesh_cipher_choose(unsigned ours, unsigned theirs);

#endif
