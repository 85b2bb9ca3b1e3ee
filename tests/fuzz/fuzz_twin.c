/* What a machine hears from another one, which may have its keys. The input is encrypted here as
 * the other one would do it, since nothing else gets past the AEAD. */
#include <sodium.h>
#include <stdint.h>
#include <string.h>

#include "peer/daemon/net/twin.h"

#define NONCE crypto_aead_xchacha20poly1305_ietf_NPUBBYTES
#define BODY  (TWIN_DATAGRAM - 1 - NONCE - crypto_aead_xchacha20poly1305_ietf_ABYTES)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static unsigned sent;

static void on_send(void *arg, const struct mesh_addr *to, const uint8_t out[TWIN_DATAGRAM])
{
    (void)arg, (void)to, (void)out;
    sent++;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t secret[32] = {7};
    const struct mesh_addr from = {.family = 4, .port = 1, .ip = {192, 0, 2, 1}};
    uint8_t b[TWIN_DATAGRAM] = {TWIN_PACKET};
    struct vi_rng rng;
    struct twin t;
    vi_rng_seed(&rng, 1);
    twin_init(&t, secret, &rng);
    t.send = on_send;
    (void)twin_datagram(&t, VI_SEC, &from, data, size);
    for (sent = 0; size >= BODY; data += BODY, size -= BODY) {
        crypto_aead_xchacha20poly1305_ietf_encrypt(b + 1 + NONCE, NULL, data, BODY, b, 1, NULL,
                                                   b + 1, t.key);
        if (twin_datagram(&t, VI_SEC, &from, b, sizeof b) && !t.heard)
            __builtin_trap();
    }
    if (sent > TWIN_ANSWERS)
        __builtin_trap();
    return 0;
}
