/* Each cipher gives libsodium's bytes at every length and alignment, stays within its buffers, and
 * refuses what was altered. The libraries' assembly is invisible to the sanitizers, so the buffers
 * end at a page that can't be read. */
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sodium.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/cipher.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

#define EVERY_LENGTH 2100 /* more than twice what the widest code takes in one step */
#define LONGEST      ((64 << 10) + 1)
#define ROOM         (LONGEST + CIPHER_TAG)
#define THREADS      4

static const enum cipher_kind kinds[] = {CIPHER_CHACHAPOLY, CIPHER_AESGCM, CIPHER_AESGCM_PORTABLE};
static uint8_t key[CIPHER_KEY], noise[ROOM];

struct pair {
    enum cipher_kind kind;
    struct cipher *seal, *open;
    uint8_t *nonce, *ad, *from, *to; /* from sodium_malloc() */
    uint8_t expected[ROOM];
};

static struct pair *pair_new(enum cipher_kind kind)
{
    struct pair *p = malloc(sizeof *p);

    *p = (struct pair){.kind = kind,
                       .seal = cipher_new(kind, key, true),
                       .open = cipher_new(kind, key, false),
                       .nonce = sodium_malloc(CIPHER_NONCE),
                       .ad = sodium_malloc(ROOM),
                       .from = sodium_malloc(ROOM),
                       .to = sodium_malloc(ROOM)};
    memcpy(p->nonce, noise, CIPHER_NONCE);
    memcpy(p->ad, noise, ROOM);
    memcpy(p->from, noise, ROOM);
    return p;
}

static void pair_free(struct pair *p)
{
    cipher_free(p->seal);
    cipher_free(p->open);
    sodium_free(p->nonce);
    sodium_free(p->ad);
    sodium_free(p->from);
    sodium_free(p->to);
    free(p);
}

/* Without AES-NI, libsodium has no AES-GCM. Then only the known answer tests its bytes. */
static bool has_reference(enum cipher_kind kind)
{
    return kind == CIPHER_CHACHAPOLY || crypto_aead_aes256gcm_is_available();
}

static bool agrees(struct pair *p, size_t ad_len, size_t len)
{
    const uint8_t *ad = ad_len ? p->ad + ROOM - ad_len : NULL, *from = p->from + ROOM - len;
    uint8_t *to = p->to + ROOM - len - CIPHER_TAG;

    p->nonce[len % CIPHER_NONCE]++;
    if (p->kind == CIPHER_CHACHAPOLY)
        crypto_aead_chacha20poly1305_ietf_encrypt(p->expected, NULL, from, len, ad, ad_len, NULL,
                                                  p->nonce, key);
    else
        crypto_aead_aes256gcm_encrypt(p->expected, NULL, from, len, ad, ad_len, NULL, p->nonce,
                                      key);

    bool apart = cipher_seal(p->seal, p->nonce, ad, ad_len, len ? from : NULL, to, len) &&
                 !memcmp(to, p->expected, len + CIPHER_TAG);
    bool opens = cipher_open(p->open, p->nonce, ad, ad_len, to, len) && !memcmp(to, from, len);
    bool in_place = cipher_seal(p->seal, p->nonce, ad, ad_len, to, to, len) &&
                    !memcmp(to, p->expected, len + CIPHER_TAG);
    return apart && opens && in_place;
}

static void *agree_in_a_thread(void *well)
{
    enum cipher_kind kind = has_reference(CIPHER_AESGCM) ? CIPHER_AESGCM : CIPHER_CHACHAPOLY;
    struct pair *p = pair_new(kind);

    *(bool *)well = true;
    for (size_t len = 0; len < EVERY_LENGTH; len++)
        *(bool *)well &= agrees(p, 16, len);
    pair_free(p);
    return NULL;
}

/* It runs first, so that the threads also race for the process's first key. */
static void threads_have_keys_of_their_own(void **unused)
{
    pthread_t threads[THREADS];
    bool well[THREADS];

    (void)unused;
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, agree_in_a_thread, &well[i]), 0);
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    for (size_t i = 0; i < THREADS; i++)
        assert_true(well[i]);
}

static void same_bytes_as_libsodium(void **unused)
{
    /* GCM's counter carries into its second byte after 4,064 bytes. */
    static const size_t longer[] = {4063, 4064, 4065, 4096, 4124, 9216, LONGEST - 1, LONGEST};

    (void)unused;
    for (size_t k = 0; k < ARRAY_SIZE(kinds) && has_reference(kinds[k]); k++) {
        struct pair *p = pair_new(kinds[k]);

        for (size_t i = 0; i < EVERY_LENGTH + ARRAY_SIZE(longer); i++) {
            size_t n = i < EVERY_LENGTH ? i : longer[i - EVERY_LENGTH];
            bool as_message = agrees(p, 0, n) && agrees(p, 4, n) && agrees(p, i % 33, n);
            bool as_disk_hash = agrees(p, n, 0);

            if (!as_message || !as_disk_hash)
                fail_msg("kind %d differs at %zu bytes", kinds[k], n);
        }
        pair_free(p);
    }
}

/* Test case 14 of McGrew's and Viega's specification of GCM: key, nonce and one block are zeros. */
static void known_answer(void **unused)
{
    static const uint8_t zeros[CIPHER_KEY];
    uint8_t out[16 + CIPHER_TAG];
    char hex[2 * sizeof out + 1];

    (void)unused;
    for (enum cipher_kind kind = CIPHER_AESGCM; kind <= CIPHER_AESGCM_PORTABLE; kind++) {
        struct cipher *c = cipher_new(kind, zeros, true);

        assert_true(cipher_seal(c, zeros, NULL, 0, zeros, out, 16));
        assert_string_equal(sodium_bin2hex(hex, sizeof hex, out, sizeof out),
                            "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919");
        cipher_free(c);
    }
}

static void any_altered_byte_is_refused(void **unused)
{
    struct {
        uint8_t nonce[CIPHER_NONCE], ad[16], data[100 + CIPHER_TAG];
    } sent = {.nonce = {1}}, got;

    (void)unused;
    for (size_t k = 0; k < ARRAY_SIZE(kinds); k++) {
        struct pair *p = pair_new(kinds[k]);

        assert_true(cipher_seal(p->seal, sent.nonce, sent.ad, 16, noise, sent.data, 100));
        for (size_t at = 0; at < sizeof got; at++) {
            got = sent;
            ((uint8_t *)&got)[at] ^= 1;
            assert_false(cipher_open(p->open, got.nonce, got.ad, 16, got.data, 100));
        }
        assert_true(cipher_open(p->open, sent.nonce, sent.ad, 16, sent.data, 100));
        pair_free(p);
    }
}

static atomic_uint allocations; /* by libcrypto */

static void *count_allocation(size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    allocations++;
    return malloc(size);
}

static bool is_left_to_libcrypto(enum cipher_kind kind)
{
    unsigned before = allocations;

    cipher_free(cipher_new(kind, key, true));
    return allocations > before;
}

/* The bytes would be the same, but Debian 12's libcrypto needs four times as long for them. */
static void vector_aes_is_used(void **unused)
{
    (void)unused;
    assert_true(is_left_to_libcrypto(CIPHER_AESGCM_PORTABLE));
    if (!__builtin_cpu_supports("vpclmulqdq"))
        skip();
    assert_false(is_left_to_libcrypto(CIPHER_AESGCM));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(threads_have_keys_of_their_own),
        cmocka_unit_test(same_bytes_as_libsodium),
        cmocka_unit_test(known_answer),
        cmocka_unit_test(any_altered_byte_is_refused),
        cmocka_unit_test(vector_aes_is_used),
    };
    struct vi_rng rng;

    if (sodium_init() < 0 || !CRYPTO_set_mem_functions(count_allocation, NULL, NULL))
        return 1;
    vi_rng_seed(&rng, 1);
    vi_rng_bytes(&rng, key, sizeof key);
    vi_rng_bytes(&rng, noise, sizeof noise);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
