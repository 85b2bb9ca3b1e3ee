/* The hash of a download is that of its bytes in whatever order they come, and is made meanwhile.
 */
#include <pthread.h>
#include <sodium.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "peer/daemon/images/digest.h"
#include "tests/unit/unit.h"

#define CHUNKS  (IMAGE_DIGEST_STEP + 3)
#define SIZE    ((CHUNKS - 1) * IMAGE_CHUNK + 1234)
#define THREADS 3

static uint8_t bytes[SIZE], expected[IMAGE_HASH];
static struct image_digest *digest;
static int fd;

static int set_up(void **unused)
{
    (void)unused;
    fd = memfd_create("part", 0);
    digest = image_digest_new(fd, SIZE);
    return !digest || ftruncate(fd, SIZE);
}

static int tear_down(void **unused)
{
    (void)unused;
    image_digest_free(digest);
    return close(fd);
}

static void arrives(uint32_t chunk)
{
    size_t at = (size_t)chunk * IMAGE_CHUNK;

    if (file_write_all_at(fd, bytes + at, image_chunk_len(SIZE, chunk), at))
        image_digest_add(digest, chunk, bytes + at);
}

static void assert_right(void)
{
    uint8_t hash[IMAGE_HASH];

    assert_int_equal(image_digest_finish(digest, hash), 0);
    assert_memory_equal(hash, expected, IMAGE_HASH);
}

/* Without its bytes, the file can't be read for the hash. */
static void empty_the_file(void)
{
    assert_int_equal(ftruncate(fd, 0), 0);
}

static void nothing_is_left_for_the_end(void **unused)
{
    static const uint32_t order[CHUNKS] = {0, 2, 1, 1, 3, 6, 5, 4, 7, 9, 8};

    (void)unused;
    for (size_t i = 0; i < CHUNKS; i++)
        arrives(order[i]);
    arrives(CHUNKS - 1);
    empty_the_file();
    assert_right();
}

static void a_long_run_behind_a_gap_takes_several_calls(void **unused)
{
    uint8_t hash[IMAGE_HASH];

    (void)unused;
    for (uint32_t c = CHUNKS; c-- > 0;)
        arrives(c);
    assert_right();
    empty_the_file();
    assert_int_equal(image_digest_finish(digest, hash), VI_EIO);
}

static void *work(void *arg)
{
    atomic_uint *taken = arg;

    /* Each chunk comes twice, as when one source takes over from a slow one. */
    for (unsigned n; (n = (*taken)++) < 2 * CHUNKS;)
        arrives(n / 2);
    return NULL;
}

static void workers_add_at_the_same_time(void **unused)
{
    pthread_t threads[THREADS];
    atomic_uint taken = 0;

    (void)unused;
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, work, &taken), 0);
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_right();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(nothing_is_left_for_the_end, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_run_behind_a_gap_takes_several_calls, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(workers_add_at_the_same_time, set_up, tear_down),
    };
    struct vi_rng rng;

    if (sodium_init() < 0)
        return 1;
    vi_rng_seed(&rng, 1);
    vi_rng_bytes(&rng, bytes, SIZE);
    image_hash(bytes, SIZE, expected);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
