/* A spool gives back what it was given, with and without direct I/O, and reports what fails. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "peer/base/amount.h"
#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "peer/root/saved/spool.h"
#include "tests/unit/unit.h"

#define BEGIN SPOOL_ALIGN
#define MOST  ((SPOOL_SLOTS + 2) * SPOOL_STEP)

static uint8_t given[MOST], taken[MOST];
static struct vi_rng rng;

static int new_file(void)
{
    char path[] = "/tmp/violin-spool-XXXXXX";
    int fd = mkstemp(path);

    assert_int_equal(unlink(path), 0);
    return fd;
}

static size_t next_piece(size_t left)
{
    return vi_lesser(left, 1 + vi_rng_below(&rng, SPOOL_STEP + SPOOL_STEP / 2));
}

/* Writes or reads in pieces of random sizes, and closes the spool. errno tells why it has failed.
 */
static bool transfer(struct spool *s, size_t len)
{
    bool is_fine = true;

    for (size_t at = 0, n; is_fine && at < len; at += n) {
        n = next_piece(len - at);
        is_fine = s->writes ? spool_write(s, given + at, n) : spool_read(s, taken + at, n);
    }
    is_fine = is_fine && (!s->writes || spool_flush(s));

    const int cause = errno;
    spool_close(s);
    assert_false(fcntl(s->file, F_GETFL) & O_DIRECT);
    errno = cause;
    return is_fine;
}

static bool write_file(int file, size_t len)
{
    struct spool s;

    assert_true(spool_open_to_write(&s, file, BEGIN));
    return transfer(&s, len);
}

static bool read_file(int file, size_t len)
{
    struct spool s;

    memset(taken, 0, len);
    assert_true(spool_open_to_read(&s, file, BEGIN, BEGIN + len));
    return transfer(&s, len);
}

/* Before Linux 6.6, a file in memory has no direct I/O. */
static void any_length_comes_back(void **state)
{
    static const size_t lengths[] = {1,        SPOOL_STEP, SPOOL_STEP + 1, SPOOL_SLOTS * SPOOL_STEP,
                                     MOST - 1, MOST};
    (void)state;

    for (unsigned i = 0; i < 2 * ARRAY_SIZE(lengths); i++) {
        const size_t len = lengths[i / 2];
        int file = i % 2 ? new_file() : memfd_create("spool", MFD_CLOEXEC);

        assert_true(write_file(file, len));
        assert_int_equal(lseek(file, 0, SEEK_END), BEGIN + len);
        assert_true(file_read_all_at(file, taken, len, BEGIN));
        assert_int_equal(memcmp(taken, given, len), 0);

        assert_true(read_file(file, len));
        assert_int_equal(memcmp(taken, given, len), 0);
        close(file);
    }
}

static void a_short_file_is_noticed(void **state)
{
    int file = new_file();
    (void)state;

    assert_true(write_file(file, 2 * SPOOL_STEP + SPOOL_ALIGN));
    assert_false(read_file(file, MOST));
    close(file);
}

static void a_write_that_fails_midway_is_reported(void **state)
{
    struct rlimit before;
    int file = new_file();
    (void)state;

    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){3 * SPOOL_STEP, before.rlim_max}), 0);
    const int cause = write_file(file, MOST) ? 0 : errno;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);

    assert_int_equal(cause, EFBIG);
    close(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_length_comes_back),
        cmocka_unit_test(a_short_file_is_noticed),
        cmocka_unit_test(a_write_that_fails_midway_is_reported),
    };

    vi_rng_seed(&rng, 1);
    vi_rng_bytes(&rng, given, sizeof given);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
