/* See cipher.h. AES-GCM comes from intel-ipsec-mb, which has code for vector AES in every Debian
 * that we support. That library doesn't run without AES-NI, so libcrypto serves such CPUs, and
 * always does ChaCha20-Poly1305, which is meant for them. */
#include "peer/base/cipher.h"

#include <intel-ipsec-mb.h>
#include <limits.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <sodium.h>
#include <stdlib.h>

#include "peer/base/assert.h"

/* The library wants its keys aligned, but its header says so only if LINUX is defined. */
#define KEYS_ALIGNED 64

struct cipher {
    EVP_CIPHER_CTX *evp; /* NULL: intel-ipsec-mb does the work, with `keys` */
    _Alignas(KEYS_ALIGNED) struct gcm_key_data keys;
};

/* ---- intel-ipsec-mb ---- */

/* All threads share it, because its calls for GCM only look up a function in it. It stays NULL if
 * the library can't run here, or fails its self-test. */
static IMB_MGR *manager;

/* The library believes CPUID, also where the kernel has turned the wide registers off, as with
 * `noxsave` or `gather_data_sampling=force`. Its first instruction would then end the process. */
static bool registers_are_usable(uint64_t features)
{
    bool avx = !(features & IMB_FEATURE_AVX) || __builtin_cpu_supports("avx");
    bool avx512 = !(features & IMB_FEATURE_AVX512F) || __builtin_cpu_supports("avx512f");

    return avx && avx512;
}

static void make_manager(void)
{
    IMB_MGR *m = alloc_mb_mgr(0);
    if (!m)
        return;

    if (registers_are_usable(m->features)) {
        init_mb_mgr_auto(m, NULL);
        if (m->features & IMB_FEATURE_SELF_TEST_PASS) {
            manager = m;
            return;
        }
    }
    free_mb_mgr(m);
}

/* The self-test takes milliseconds, so a process waits for it only when it needs its first key. */
static bool has_manager(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, make_manager);
    return manager != NULL;
}

/* ---- cipher.h ---- */

struct cipher *cipher_new(enum cipher_kind kind, const uint8_t key[CIPHER_KEY], bool seal)
{
    struct cipher *c = aligned_alloc(_Alignof(struct cipher), sizeof *c);
    if (!c)
        return NULL;

    if (kind == CIPHER_AESGCM && has_manager()) {
        c->evp = NULL;
        IMB_AES256_GCM_PRE(manager, key, &c->keys);
        return c;
    }

    const EVP_CIPHER *e = kind == CIPHER_CHACHAPOLY ? EVP_chacha20_poly1305() : EVP_aes_256_gcm();
    c->evp = EVP_CIPHER_CTX_new();
    if (c->evp && EVP_CipherInit_ex(c->evp, e, NULL, key, NULL, seal) == 1)
        return c;
    cipher_free(c);
    return NULL;
}

void cipher_free(struct cipher *c)
{
    if (!c)
        return;
    EVP_CIPHER_CTX_free(c->evp); /* wipes its key, too */
    sodium_memzero(c, sizeof *c);
    free(c);
}

/* If intel-ipsec-mb refuses its arguments, it does nothing, and tells only a variable that all
 * threads share. Plaintext would then be sent, so it must never have a reason. */
static void assert_arguments(const void *ad, size_t ad_len, const void *from, size_t len)
{
    VI_ASSERT((from || !len) && (ad || !ad_len));
    VI_ASSERT(len <= INT_MAX && ad_len <= INT_MAX);
}

bool cipher_seal(struct cipher *c, const uint8_t nonce[CIPHER_NONCE], const void *ad, size_t ad_len,
                 const uint8_t *from, uint8_t *to, size_t len)
{
    int written;

    assert_arguments(ad, ad_len, from, len);
    if (!c->evp) {
        struct gcm_context_data context;

        IMB_AES256_GCM_ENC(manager, &c->keys, &context, to, from, len, nonce, ad, ad_len, to + len,
                           CIPHER_TAG);
        return true;
    }

    return EVP_EncryptInit_ex(c->evp, NULL, NULL, NULL, nonce) == 1 &&
           EVP_EncryptUpdate(c->evp, NULL, &written, ad, (int)ad_len) == 1 &&
           EVP_EncryptUpdate(c->evp, to, &written, from, (int)len) == 1 &&
           EVP_EncryptFinal_ex(c->evp, to + len, &written) == 1 &&
           EVP_CIPHER_CTX_ctrl(c->evp, EVP_CTRL_AEAD_GET_TAG, CIPHER_TAG, to + len) == 1;
}

bool cipher_open(struct cipher *c, const uint8_t nonce[CIPHER_NONCE], const void *ad, size_t ad_len,
                 uint8_t *data, size_t len)
{
    int written;

    assert_arguments(ad, ad_len, data, len);
    if (!c->evp) {
        struct gcm_context_data context;
        uint8_t tag[CIPHER_TAG];

        IMB_AES256_GCM_DEC(manager, &c->keys, &context, data, data, len, nonce, ad, ad_len, tag,
                           CIPHER_TAG);
        return crypto_verify_16(tag, data + len) == 0;
    }

    return EVP_DecryptInit_ex(c->evp, NULL, NULL, NULL, nonce) == 1 &&
           EVP_CIPHER_CTX_ctrl(c->evp, EVP_CTRL_AEAD_SET_TAG, CIPHER_TAG, data + len) == 1 &&
           EVP_DecryptUpdate(c->evp, NULL, &written, ad, (int)ad_len) == 1 &&
           EVP_DecryptUpdate(c->evp, data, &written, data, (int)len) == 1 &&
           EVP_DecryptFinal_ex(c->evp, data + len, &written) == 1;
}
