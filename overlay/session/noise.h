/* The Noise handshakes IK and IKpsk2 with 25519, ChaChaPoly or AESGCM, and BLAKE2b. Pure: the
 * caller gives the ephemeral key. It only uses libsodium's primitives.
 *
 * The Noise Protocol Framework, revision 34 (https://noiseprotocol.org/noise.html): §5 for the
 * state objects, §7.5 for IK, §9 for the psk modifier, §12 for the functions. */
#ifndef OVERLAY_NOISE_H
#define OVERLAY_NOISE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "peer/base/bytes.h"

#define NOISE_KEY  32 /* X25519 keys, cipher keys, pre-shared keys */
#define NOISE_HASH 64 /* output of BLAKE2b */
#define NOISE_TAG  16

/* How many bytes longer a handshake message is than its payload. */
#define NOISE_IK_1 (NOISE_KEY + NOISE_KEY + NOISE_TAG + NOISE_TAG) /* e, es, s, ss */
#define NOISE_IK_2 (NOISE_KEY + NOISE_TAG)                         /* e, ee, se [, psk] */

enum noise_cipher { NOISE_CHACHAPOLY = 1, NOISE_AESGCM = 2 };

/* Returns the ciphers that this machine supports, as a mask of (1 << cipher). Call sodium_init()
 * before. */
unsigned noise_ciphers(void);

/* Encrypts `len` bytes into `out` (len + NOISE_TAG), which may be the same as `in`. The nonce is
 * the counter n in the form that Noise defines for the cipher. Never use the same n twice with one
 * key. Returns 0 or VI_EUNSUPPORTED. */
int noise_seal(enum noise_cipher c, const uint8_t key[NOISE_KEY], uint64_t n, const void *ad,
               size_t ad_len, const void *in, size_t len, uint8_t *out);
/* Decrypts `len` bytes (with the tag) into `out` (len - NOISE_TAG). Returns 0, VI_EAUTH or
 * VI_EUNSUPPORTED. */
int noise_open(enum noise_cipher c, const uint8_t key[NOISE_KEY], uint64_t n, const void *ad,
               size_t ad_len, const uint8_t *in, size_t len, uint8_t *out);

/* HKDF of §4.3 with `count` (2 or 3) outputs of NOISE_HASH bytes. The third may be NULL if count is
 * 2. */
void noise_hkdf(const uint8_t ck[NOISE_HASH], const void *ikm, size_t len, int count, uint8_t *out1,
                uint8_t *out2, uint8_t *out3);

struct noise_setup {
    enum noise_cipher cipher;
    bool initiator;
    bool psk2;          /* use IKpsk2 instead of IK */
    const uint8_t *psk; /* NOISE_KEY bytes; the responder may set it later with noise_set_psk() */
    const void *prologue;
    size_t prologue_len;
    const uint8_t *secret;    /* our static X25519 secret key */
    const uint8_t *remote;    /* for the initiator: the responder's static public key */
    const uint8_t *ephemeral; /* our ephemeral secret key: fresh random bytes */
};

struct noise_handshake {
    enum noise_cipher cipher;
    bool initiator, psk2, has_psk;
    uint8_t step; /* how many messages are done: 0, 1 or 2; 255 after any error */
    uint64_t n;
    uint8_t ck[NOISE_HASH], h[NOISE_HASH], k[NOISE_KEY];
    uint8_t s[NOISE_KEY], sp[NOISE_KEY], e[NOISE_KEY], ep[NOISE_KEY];
    uint8_t rs[NOISE_KEY], re[NOISE_KEY], psk[NOISE_KEY];
};

/* Copies the keys. Returns 0, VI_EINVAL or VI_EUNSUPPORTED. */
int noise_init(struct noise_handshake *hs, const struct noise_setup *setup);
/* Sets the responder's pre-shared key, before it writes its message. */
void noise_set_psk(struct noise_handshake *hs, const uint8_t psk[NOISE_KEY]);
/* Writes the next message, if it is our turn. *out_len becomes len + NOISE_IK_1 or NOISE_IK_2.
 * Returns 0, VI_EFULL, VI_ESTATE, or VI_EAUTH if the remote key has a low order. */
int noise_write(struct noise_handshake *hs, const void *payload, size_t len, uint8_t *out,
                size_t cap, size_t *out_len);
/* Reads the other side's message. `out` must have room for `len` bytes. After an error the
 * handshake can't continue. After the first message the responder finds the initiator's key in
 * hs->rs. */
int noise_read(struct noise_handshake *hs, const uint8_t *msg, size_t len, uint8_t *out, size_t cap,
               size_t *out_len);
/* After both messages: derives a secret of NOISE_HASH bytes for further keys. Both ends get the
 * same one, and no transport key reveals it. It is HKDF of the final chaining key with the label.
 * Returns VI_ESTATE before that. */
int noise_export(const struct noise_handshake *hs, const char *label, uint8_t out[NOISE_HASH]);
/* Wipes all keys. It may be called again. */
void noise_clear(struct noise_handshake *hs);

/* §12.3 and §12.4: the counter is in the last eight of twelve bytes, little-endian for ChaChaPoly
 * and big-endian for AESGCM. */
static inline void noise_nonce(enum noise_cipher c, uint64_t n, uint8_t out[12])
{
    put_le(out, 4, 0);
    if (c == NOISE_AESGCM)
        put_be(out + 4, 8, n);
    else
        put_le(out + 4, 8, n);
}

#endif
