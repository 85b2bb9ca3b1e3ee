/* Authenticated encryption with a key that is prepared once, for data that comes in large amounts.
 * It is several times as fast as libsodium's, which does everything else. */
#ifndef PEER_BASE_CIPHER_H
#define PEER_BASE_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CIPHER_KEY   32
#define CIPHER_NONCE 12
#define CIPHER_TAG   16

enum cipher_kind {
    CIPHER_CHACHAPOLY,
    CIPHER_AESGCM,
    /* The same bytes from code that runs on any CPU. CIPHER_AESGCM uses it where it must. */
    CIPHER_AESGCM_PORTABLE
};

/* One key in one direction, which one thread at a time may use. */
struct cipher;

/* `seal`: the key is for cipher_seal(), otherwise for cipher_open(). Returns NULL if memory runs
 * out, or if libcrypto's configuration forbids the cipher. */
struct cipher *cipher_new(enum cipher_kind kind, const uint8_t key[CIPHER_KEY], bool seal);
/* Wipes the key, too. c may be NULL. */
void cipher_free(struct cipher *c);

/* Encrypts `len` bytes, and writes the tag behind them. `from` is `to`, or doesn't overlap it. `ad`
 * and `from` may be NULL if they are empty. False: there is nothing to send. */
bool cipher_seal(struct cipher *c, const uint8_t nonce[CIPHER_NONCE], const void *ad, size_t ad_len,
                 const uint8_t *from, uint8_t *to, size_t len);
/* Decrypts `len` bytes in place, which have their tag behind them. False: they aren't authentic,
 * and must not be used. */
bool cipher_open(struct cipher *c, const uint8_t nonce[CIPHER_NONCE], const void *ad, size_t ad_len,
                 uint8_t *data, size_t len);

#endif
