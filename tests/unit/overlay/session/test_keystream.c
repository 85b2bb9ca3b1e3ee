/* AES-GCM with a prepared key stream gives the bytes of libsodium's, and uses each stream once. */
#include <sodium.h>
#include <string.h>

#include "overlay/session/keystream.h"
#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"

static struct vi_rng rng;
static struct keystream *k;
static uint8_t key[NOISE_KEY], plain[KEYSTREAM_MAX];
static uint8_t ours[KEYSTREAM_MAX + NOISE_TAG], theirs[KEYSTREAM_MAX + NOISE_TAG];

static int set_up(void **state)
{
    (void)state;
    vi_rng_seed(&rng, 5);
    vi_rng_bytes(&rng, key, sizeof key);
    vi_rng_bytes(&rng, plain, sizeof plain);
    k = keystream_new(key);
    return k ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    keystream_free(k);
    return 0;
}

static void seal_and_open(size_t len, size_t prepared)
{
    uint64_t n;

    vi_rng_bytes(&rng, &n, sizeof n);
    assert_int_equal(noise_seal(NOISE_AESGCM, key, n, "head", 4, plain, len, theirs), 0);

    memcpy(ours, plain, len);
    keystream_make(k, n, prepared);
    assert_int_equal(keystream_seal(k, n, "head", 4, ours, len), 0);
    assert_memory_equal(ours, theirs, len + NOISE_TAG);

    keystream_make(k, n, prepared);
    assert_int_equal(keystream_open(k, n, "head", 4, theirs, len + NOISE_TAG), 0);
    assert_memory_equal(theirs, plain, len);
}

static void gives_the_same_bytes(void **state)
{
    (void)state;
    if (!(noise_ciphers() & 1U << NOISE_AESGCM))
        skip();

    for (size_t len = 0; len < KEYSTREAM_MAX; len += len < 300 ? 1 : 61) {
        seal_and_open(len, len);
        seal_and_open(len, KEYSTREAM_MAX);
    }
    seal_and_open(KEYSTREAM_MAX, KEYSTREAM_MAX);
}

static void refuses_what_was_altered(void **state)
{
    enum { HEAD = 4, LEN = 40, ALL = HEAD + LEN + NOISE_TAG };

    (void)state;
    memcpy(ours, plain, HEAD + LEN);
    keystream_make(k, 7, LEN);
    assert_int_equal(keystream_seal(k, 7, ours, HEAD, ours + HEAD, LEN), 0);

    for (unsigned bit = 0; bit <= 8 * ALL; bit++) { /* the last one is behind the message */
        memcpy(theirs, ours, ALL);
        theirs[bit / 8] ^= (uint8_t)(1U << bit % 8);
        keystream_make(k, 7, LEN);
        assert_int_equal(keystream_open(k, 7, theirs, HEAD, theirs + HEAD, LEN + NOISE_TAG),
                         bit < 8 * ALL ? VI_EAUTH : 0);
    }

    keystream_make(k, 8, LEN);
    assert_int_equal(keystream_open(k, 8, ours, HEAD, ours + HEAD, LEN + NOISE_TAG), VI_EAUTH);
    keystream_make(k, 7, LEN);
    assert_int_equal(keystream_open(k, 7, NULL, 0, ours, NOISE_TAG - 1), VI_EAUTH);
}

static void covers_one_message_once(void **state)
{
    (void)state;
    assert_false(keystream_covers(NULL, 0, 0));
    assert_false(keystream_covers(k, 0, 0));
    keystream_make(k, 3, KEYSTREAM_MAX + 1);
    assert_false(keystream_covers(k, 3, 1));

    keystream_make(k, 3, 32);
    assert_true(keystream_covers(k, 3, 32));
    assert_false(keystream_covers(k, 3, SIZE_MAX));
    assert_int_equal(keystream_seal(k, 3, NULL, 0, ours, 33), VI_EIO);
    keystream_make(k, 3, 32);
    assert_int_equal(keystream_seal(k, 4, NULL, 0, ours, 32), VI_EIO);

    keystream_make(k, 3, 32);
    assert_int_equal(keystream_seal(k, 3, NULL, 0, ours, 1), 0);
    assert_int_equal(keystream_seal(k, 3, NULL, 0, ours, 1), VI_EIO);
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {T(gives_the_same_bytes), T(refuses_what_was_altered),
                                       T(covers_one_message_once)};

    return sodium_init() < 0 ? 2 : cmocka_run_group_tests(tests, NULL, NULL);
}
