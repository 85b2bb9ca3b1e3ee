/* Noise's ciphers and nonces for peer/base/cipher.h. See aead.h. */
#include "overlay/session/aead.h"

#include "peer/base/err.h"

_Static_assert(NOISE_KEY == CIPHER_KEY && NOISE_TAG == CIPHER_TAG, "the ciphers are Noise's");

int aead_init(struct aead_key *k, enum noise_cipher c, const uint8_t key[NOISE_KEY], bool seal)
{
    k->ctx = NULL;
    k->cipher = c;
    if (!(noise_ciphers() & 1U << c))
        return VI_EUNSUPPORTED;
    k->ctx = cipher_new(c == NOISE_AESGCM ? CIPHER_AESGCM : CIPHER_CHACHAPOLY, key, seal);
    return k->ctx ? 0 : VI_ENOMEM;
}

void aead_clear(struct aead_key *k)
{
    cipher_free(k->ctx);
    k->ctx = NULL;
}

int aead_seal_from(const struct aead_key *k, uint64_t n, const void *ad, size_t ad_len,
                   const uint8_t *from, uint8_t *to, size_t len)
{
    uint8_t nonce[CIPHER_NONCE];

    noise_nonce(k->cipher, n, nonce);
    return cipher_seal(k->ctx, nonce, ad, ad_len, from, to, len) ? 0 : VI_EIO;
}

int aead_open(const struct aead_key *k, uint64_t n, const void *ad, size_t ad_len, uint8_t *data,
              size_t len)
{
    uint8_t nonce[CIPHER_NONCE];

    if (len < NOISE_TAG)
        return VI_EAUTH;
    noise_nonce(k->cipher, n, nonce);
    return cipher_open(k->ctx, nonce, ad, ad_len, data, len - NOISE_TAG) ? 0 : VI_EAUTH;
}
