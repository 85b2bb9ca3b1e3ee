/* A disk and its copy as plain files, with the destination's server behind a line. */
#ifndef TESTS_UNIT_TWO_FILES_H
#define TESTS_UNIT_TWO_FILES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <signal.h>
#include <sodium.h>
#include <sys/stat.h>

#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "tests/unit/xen/disks/disk_world.h"
#include "xen/disks/internal.h"

#define MIB ((size_t)1 << 20)
#define WHY two.why, sizeof two.why

enum { OWN, OTHER };

static struct {
    size_t size;
    char path[2][40], why[200];
    int file[2], hashes[2], served;
    bool thin;
    bool key_first; /* no hash is told before the key is made */
    struct vi_rng rng;
    struct disk_damage damage;
    struct disk_source from;
    struct disk_target to;
    struct disk_key key;
    struct line line;
    uint8_t received[DISK_IO_MAX];
    pthread_t server, teller;
} two;

static inline void make_files(size_t size, uint64_t seed)
{
    memset(&two, 0, sizeof two);
    signal(SIGPIPE, SIG_IGN);
    assert_true(sodium_init() >= 0);
    two.size = size;
    vi_rng_seed(&two.rng, seed);
    for (int i = OWN; i <= OTHER; i++) {
        strcpy(two.path[i], "/tmp/violin-copied.XXXXXX");
        assert_true((two.file[i] = mkstemp(two.path[i])) >= 0);
        assert_int_equal(ftruncate(two.file[i], (off_t)size), 0);
    }
}

static inline uint8_t *random_bytes(size_t len)
{
    uint8_t seed[randombytes_SEEDBYTES] = {0}, *bytes = malloc(len);
    uint32_t word = vi_rng_below(&two.rng, UINT32_MAX);

    randombytes_buf_deterministic(bytes, len, memcpy(seed, &word, sizeof word));
    return bytes;
}

/* Writes the same bytes to the files from `first` to `last`. */
static inline void scribble(int first, int last, size_t at, size_t len, bool zeros)
{
    uint8_t *data = zeros ? calloc(1, len) : random_bytes(len);
    for (int i = first; i <= last; i++)
        assert_true(file_write_all_at(two.file[i], data, len, at));
    free(data);
}

static inline void *serve(void *arg)
{
    char why[200];

    two.served = disk_serve(two.line.there, &two.to, why, sizeof why);
    shutdown(two.line.there, SHUT_RDWR);
    return arg;
}

static inline void *tell_hashes(void *arg)
{
    char why[200];

    while (two.key_first && !two.key.is_made)
        nap(0.001);
    (void)disk_tell_hashes(two.hashes[OTHER], &two.to, why, sizeof why);
    return arg;
}

/* Sets two.from. two.hashes[OWN] is -1 without an old copy. */
static inline void begin_serving(bool old_copy)
{
    line_open(&two.line, false);
    two.from = (struct disk_source){.below = two.path[OWN],
                                    .sectors = two.size / DISK_SECTOR,
                                    .fd = two.line.here,
                                    .damage = &two.damage};
    two.to = (struct disk_target){.path = two.path[OTHER], .thin = two.thin, .key = &two.key};
    two.key.is_made = false;
    assert_int_equal(pthread_create(&two.server, NULL, serve, NULL), 0);

    two.hashes[OWN] = -1;
    if (old_copy)
        assert_false(socketpair(AF_UNIX, SOCK_STREAM, 0, two.hashes) ||
                     pthread_create(&two.teller, NULL, tell_hashes, NULL));
}

/* The source has ended the copy. Returns the bytes that the line has carried in both directions. */
static inline size_t end_serving(void)
{
    uint8_t *bytes[2] = {malloc(two.size), malloc(two.size)};

    pthread_join(two.server, NULL);
    line_close(&two.line, false);
    if (two.hashes[OWN] >= 0)
        assert_false(pthread_join(two.teller, NULL) || close(two.hashes[OWN]) ||
                     close(two.hashes[OTHER]));
    assert_int_equal(two.served, 0);

    for (int i = OWN; i <= OTHER; i++)
        assert_true(file_read_all_at(two.file[i], bytes[i], two.size, 0));
    for (size_t at = 0; at < two.size; at += DISK_SECTOR)
        if (memcmp(bytes[OWN] + at, bytes[OTHER] + at, DISK_SECTOR))
            fail_msg("the copies differ at byte %zu", at);
    free(bytes[OWN]);
    free(bytes[OTHER]);
    return (size_t)two.line.bytes;
}

static inline int remove_files(void **state)
{
    (void)state;
    for (int i = OWN; i <= OTHER && two.size; i++) {
        close(two.file[i]);
        unlink(two.path[i]);
    }
    two.size = 0;
    return 0;
}

#endif
