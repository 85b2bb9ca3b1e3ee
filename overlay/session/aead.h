/* The AEADs of the data path and the bulk streams, which compute the key schedule only once. They
 * give the same bytes as noise.h. */
#ifndef OVERLAY_AEAD_H
#define OVERLAY_AEAD_H

#include "overlay/session/noise.h"
#include "peer/base/cipher.h"

/* One key in one direction, which one thread at a time may use. Set it to zero before use. */
struct aead_key {
    struct cipher *ctx;
    enum noise_cipher cipher;
};

/* `seal`: the key is for aead_seal_from(), otherwise for aead_open(). Returns 0, VI_EUNSUPPORTED or
 * VI_ENOMEM. */
int aead_init(struct aead_key *k, enum noise_cipher c, const uint8_t key[NOISE_KEY], bool seal);
/* Wipes the key. It may be called again. */
void aead_clear(struct aead_key *k);
/* Encrypts `len` bytes to len + NOISE_TAG. `from` is `to`, or doesn't overlap it. Never use the
 * same n twice with one key. Returns 0, or VI_EIO; then there is nothing to send. */
int aead_seal_from(const struct aead_key *k, uint64_t n, const void *ad, size_t ad_len,
                   const uint8_t *from, uint8_t *to, size_t len);
/* Decrypts in place: `len` bytes, with the tag, become len - NOISE_TAG. Returns 0 or VI_EAUTH; then
 * the data is destroyed. */
int aead_open(const struct aead_key *k, uint64_t n, const void *ad, size_t ad_len, uint8_t *data,
              size_t len);

#endif
