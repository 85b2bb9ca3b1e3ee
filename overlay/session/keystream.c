/* See keystream.h. GCM itself is libcrypto's, which takes its block cipher as two functions. Those
 * here look up what libcrypto's AES has made before.
 *
 * With a nonce of 12 bytes, GCM encrypts only these blocks (NIST SP 800-38D, 7.1): zeros for the
 * hash's key, the nonce with the counter 1 for the tag, and with the counters from 2 on for the
 * message. So a block's counter is its place in the table. */
#include "overlay/session/keystream.h"

#include <endian.h>
#include <openssl/evp.h>
#include <openssl/modes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "overlay/session/aead.h"
#include "peer/base/err.h"

#define BLOCK 16

enum { FOR_HASH, FOR_TAG, FOR_MESSAGE };

struct keystream {
    EVP_CIPHER_CTX *aes;
    GCM128_CONTEXT *gcm;
    uint64_t n;
    uint8_t nonce[AEAD_NONCE];
    bool strayed; /* GCM has asked for a block that isn't there, so nothing is trusted any more */
    size_t made;  /* blocks of the table that may be used */
    uint8_t table[FOR_MESSAGE + KEYSTREAM_MAX / BLOCK][BLOCK];
};

static size_t blocks_for(size_t len)
{
    return FOR_MESSAGE + (len + BLOCK - 1) / BLOCK;
}

/* ---- the block cipher, as GCM sees it */

static const uint8_t *look_up(const void *arg, const uint8_t first[BLOCK], size_t blocks)
{
    struct keystream *k = (struct keystream *)arg;
    uint32_t counter;

    memcpy(&counter, first + AEAD_NONCE, sizeof counter);
    counter = be32toh(counter);
    k->strayed |= memcmp(first, k->nonce, AEAD_NONCE) != 0 || counter + blocks > k->made;
    return k->table[k->strayed ? FOR_MESSAGE : counter];
}

static void one_block(const uint8_t in[BLOCK], uint8_t out[BLOCK], const void *k)
{
    memcpy(out, look_up(k, in, 1), BLOCK);
}

static void add_block(uint8_t *out, const uint8_t *in, const uint8_t *stream)
{
    uint8_t __attribute__((vector_size(BLOCK))) a, b;

    memcpy(&a, in, BLOCK);
    memcpy(&b, stream, BLOCK);
    a ^= b;
    memcpy(out, &a, BLOCK);
}

static void add_blocks(const uint8_t *in, uint8_t *out, size_t blocks, const void *k,
                       const uint8_t first[BLOCK])
{
    const uint8_t *stream = look_up(k, first, blocks);

#pragma GCC unroll 8
    for (size_t at = 0; at < blocks * BLOCK; at += BLOCK)
        add_block(out + at, in + at, stream + at);
}

/* Encrypts the table's blocks from `first` to before `end` where they are. */
static bool encrypt_table(struct keystream *k, size_t first, size_t end)
{
    int len = (int)((end - first) * BLOCK), out = 0;
    bool well =
        EVP_EncryptUpdate(k->aes, k->table[first], &out, k->table[first], len) == 1 && out == len;

    k->made = well ? end : 0;
    return well;
}

/* ---- keystream.h */

struct keystream *keystream_new(const uint8_t key[NOISE_KEY])
{
    struct keystream *k = calloc(1, sizeof *k);
    if (!k)
        return NULL;

    k->aes = EVP_CIPHER_CTX_new();
    if (k->aes && EVP_EncryptInit_ex(k->aes, EVP_aes_256_ecb(), NULL, key, NULL) == 1 &&
        encrypt_table(k, FOR_HASH, FOR_TAG))
        k->gcm = CRYPTO_gcm128_new(k, one_block);
    if (k->gcm)
        return k;
    keystream_free(k);
    return NULL;
}

void keystream_free(struct keystream *k)
{
    if (!k)
        return;
    CRYPTO_gcm128_release(k->gcm);
    EVP_CIPHER_CTX_free(k->aes);
    sodium_memzero(k, sizeof *k);
    free(k);
}

bool keystream_covers(const struct keystream *k, uint64_t n, size_t len)
{
    return k && k->n == n && len <= KEYSTREAM_MAX && blocks_for(len) <= k->made;
}

void keystream_make(struct keystream *k, uint64_t n, size_t len)
{
    if (len > KEYSTREAM_MAX || keystream_covers(k, n, len))
        return;

    size_t end = blocks_for(len);
    uint8_t nonce[AEAD_NONCE];
    noise_nonce(NOISE_AESGCM, n, nonce);
    for (size_t i = FOR_TAG; i < end; i++) {
        uint32_t counter = htobe32((uint32_t)i);
        memcpy(k->table[i], nonce, AEAD_NONCE);
        memcpy(k->table[i] + AEAD_NONCE, &counter, sizeof counter);
    }

    k->n = n;
    memcpy(k->nonce, nonce, AEAD_NONCE);
    (void)encrypt_table(k, FOR_TAG, end);
}

static bool begin(struct keystream *k, uint64_t n, const void *ad, size_t ad_len, size_t len)
{
    if (!keystream_covers(k, n, len))
        return false;
    CRYPTO_gcm128_setiv(k->gcm, k->nonce, AEAD_NONCE);
    return CRYPTO_gcm128_aad(k->gcm, ad, ad_len) == 0;
}

int keystream_seal(struct keystream *k, uint64_t n, const void *ad, size_t ad_len, uint8_t *data,
                   size_t len)
{
    bool well = begin(k, n, ad, ad_len, len) &&
                CRYPTO_gcm128_encrypt_ctr32(k->gcm, data, data, len, add_blocks) == 0;

    if (well)
        CRYPTO_gcm128_tag(k->gcm, data + len, NOISE_TAG);
    k->made = 0;
    return well && !k->strayed ? 0 : VI_EIO;
}

int keystream_open(struct keystream *k, uint64_t n, const void *ad, size_t ad_len, uint8_t *data,
                   size_t len)
{
    if (len < NOISE_TAG)
        return VI_EAUTH;
    len -= NOISE_TAG;

    bool well = begin(k, n, ad, ad_len, len) &&
                CRYPTO_gcm128_decrypt_ctr32(k->gcm, data, data, len, add_blocks) == 0 &&
                CRYPTO_gcm128_finish(k->gcm, data + len, NOISE_TAG) == 0;
    k->made = 0;
    return well && !k->strayed ? 0 : VI_EAUTH;
}
