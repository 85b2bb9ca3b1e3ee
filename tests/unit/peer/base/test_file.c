/* Whole buffers through signals and short transfers; files that are replaced whole or not. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "tests/unit/unit.h"

static char folder[32], path[64], unfinished[64], other[64];
static uint8_t sent[1 << 20], came[sizeof sent];
static pthread_t reader;

static int set_up(void **state)
{
    (void)state;
    strcpy(folder, "/tmp/violin-file-XXXXXX");
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/record", folder);
    snprintf(unfinished, sizeof unfinished, "%s/record" FILE_UNFINISHED, folder);
    snprintf(other, sizeof other, "%s/other", folder);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    unlink(path);
    unlink(other);
    return rmdir(folder); /* fails if an unfinished file is left */
}

static void assert_holds(const char *file, const char *text)
{
    char got[64] = "";
    int fd = open(file, O_RDONLY);
    assert_int_equal(file_read(fd, got, sizeof got - 1), strlen(text));
    assert_string_equal(got, text);
    close(fd);
}

static void on_signal(int number)
{
    (void)number;
}

static void *send_in_pieces(void *arg)
{
    int fd = *(int *)arg;
    for (size_t at = 0; at < sizeof sent; at += 4096) {
        pthread_kill(reader, SIGUSR1);
        if (!file_send_all(fd, sent + at, 4096))
            break;
    }
    close(fd);
    return NULL;
}

static void a_read_goes_on_through_signals_and_pieces(void **state)
{
    struct sigaction interrupts = {.sa_handler = on_signal};
    pthread_t sender;
    int pair[2];
    (void)state;
    for (size_t i = 0; i < sizeof sent; i++)
        sent[i] = (uint8_t)(i * 31 + (i >> 12));
    assert_int_equal(sigaction(SIGUSR1, &interrupts, NULL), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    reader = pthread_self();
    assert_int_equal(pthread_create(&sender, NULL, send_in_pieces, &pair[1]), 0);

    assert_true(file_read_all(pair[0], came, sizeof came));
    assert_memory_equal(came, sent, sizeof sent);

    pthread_join(sender, NULL);
    assert_false(file_read_all(pair[0], came, 1));
    assert_int_equal(errno, EIO);
    assert_false(file_send_all(pair[0], sent, 1)); /* and no SIGPIPE ends this program */
    assert_int_equal(errno, EPIPE);
    close(pair[0]);
}

static void a_place_beyond_the_end_is_an_error(void **state)
{
    char got[4];
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    (void)state;
    assert_true(file_write_all(fd, "abcdef", 6));
    assert_true(file_write_all_at(fd, "XY", 2, 3));
    assert_true(file_read_all_at(fd, got, 4, 2));
    assert_memory_equal(got, "cXYf", 4);
    errno = EINTR; /* left by an earlier call */
    assert_false(file_read_all_at(fd, got, 4, 3));
    assert_int_equal(errno, EIO);
    close(fd);
}

static void a_file_is_replaced_with_its_mode(void **state)
{
    struct stat st;
    mode_t mask = umask(022);
    (void)state;
    assert_int_equal(file_replace(path, "a long first one", 16, FILE_PUBLIC), 0);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0644);

    assert_int_equal(file_replace(path, "second", 6, FILE_DURABLE), 0);
    assert_holds(path, "second");
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    umask(mask);
}

static void a_full_disk_leaves_the_old_bytes(void **state)
{
    struct rlimit was, small;
    int err, cause;
    (void)state;
    assert_int_equal(file_replace(path, "old", 3, 0), 0);
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &was);
    small = (struct rlimit){4, was.rlim_max};

    setrlimit(RLIMIT_FSIZE, &small);
    err = file_replace(path, "doesn't fit", 11, FILE_DURABLE);
    cause = errno;
    setrlimit(RLIMIT_FSIZE, &was);

    assert_int_equal(err, VI_EIO);
    assert_int_equal(cause, EFBIG);
    assert_holds(path, "old");
}

static void no_link_is_written_through(void **state)
{
    (void)state;
    assert_int_equal(file_replace(other, "somebody's", 10, 0), 0);
    assert_int_equal(symlink(other, unfinished), 0);
    assert_int_equal(file_replace(path, "one", 3, 0), 0);
    assert_int_equal(link(other, unfinished), 0);
    assert_int_equal(file_replace(path, "two", 3, 0), 0);
    assert_holds(path, "two");
    assert_holds(other, "somebody's");
}

static void root_writes_for_the_folders_owner(void **state)
{
    struct stat st;
    uid_t owner = geteuid() ? geteuid() : 65534;
    (void)state;
    assert_int_equal(chown(folder, owner, (gid_t)-1), 0);
    assert_int_equal(file_replace(path, "key", 3, FILE_FOLDERS_OWNER), 0);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_uid, owner);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_goes_on_through_signals_and_pieces),
        cmocka_unit_test_setup_teardown(a_place_beyond_the_end_is_an_error, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_file_is_replaced_with_its_mode, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_leaves_the_old_bytes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_link_is_written_through, set_up, tear_down),
        cmocka_unit_test_setup_teardown(root_writes_for_the_folders_owner, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
