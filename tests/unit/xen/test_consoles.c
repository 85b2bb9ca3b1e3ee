/* Guests' consoles, with a socket in the place of the terminal. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sodium.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "tests/unit/unit.h"
#include "xen/consoles.h"

#define DOMID    7
#define MUCH     (2 << 20)
#define PATIENCE (120 * VI_SEC)

enum { GUEST, HOST };

static uv_loop_t loop;
static struct consoles *all;
static int tty[2];
static char folder[] = "/tmp/violin-consoles-XXXXXX", prefix[64], why[200];
static vi_time began;
static uint8_t sent[MUCH], came[MUCH];

static int open_tty(void *arg, uint32_t domid, char *reason, size_t cap)
{
    (void)arg;
    snprintf(reason, cap, "none");
    return domid == DOMID ? dup(tty[HOST]) : VI_EAGAIN;
}

static int begin(void **unused)
{
    (void)unused;
    began = vi_clock_boottime();
    all = consoles_new(&loop, prefix, open_tty, NULL);
    return socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, tty);
}

static int end(void **unused)
{
    (void)unused;
    consoles_free(all);
    close(tty[GUEST]);
    close(tty[HOST]);
    return uv_run(&loop, UV_RUN_DEFAULT);
}

static void turn(void)
{
    assert_true(vi_clock_boottime() - began < PATIENCE);
    uv_run(&loop, UV_RUN_NOWAIT);
    usleep(500);
}

static void turn_for(vi_time span)
{
    for (vi_time until = vi_clock_boottime() + span; vi_clock_boottime() < until;)
        turn();
}

static int view(uint64_t *position)
{
    int fd = consoles_view(all, DOMID, position, why, sizeof why);
    assert_true(fd >= 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

static void say(int fd, const char *text)
{
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
}

/* "": its end. */
static void expect(int fd, const char *text)
{
    ssize_t n;
    while ((n = read(fd, came, sizeof came)) < 0 && errno == EAGAIN)
        turn();
    assert_int_equal(n, strlen(text));
    assert_memory_equal(came, text, strlen(text));
}

static int unread(void)
{
    int n = -1;
    assert_int_equal(ioctl(tty[HOST], FIONREAD, &n), 0);
    return n;
}

static void test_a_viewer_goes_on_where_it_was(void **unused)
{
    uint64_t first = 0;
    (void)unused;
    say(tty[GUEST], "old");
    int fd = view(&first);
    expect(fd, "old");
    say(fd, "keys");
    expect(tty[GUEST], "keys");
    consoles_dismiss(all, DOMID);
    expect(fd, "");
    close(fd);

    say(tty[GUEST], "new");
    turn_for(300 * VI_MSEC);
    assert_int_equal(unread(), 3); /* `xl console` would get it */

    uint64_t position = first + 3, unknown = first + 100;
    int again = view(&position), other = view(&unknown);
    assert_true(position == first + 3 && unknown == first);
    expect(again, "new");
    expect(other, "oldnew");

    say(tty[GUEST], "last");
    consoles_forget(all, DOMID);
    expect(again, "last");
    expect(again, "");
    close(again);
    close(other);
}

static void test_a_stalled_viewer_is_dropped(void **unused)
{
    int stalled = view(&(uint64_t){0}), reader = view(&(uint64_t){0});
    size_t written = 0, got = 0;
    ssize_t n;
    (void)unused;

    while (got < MUCH) {
        n = write(tty[GUEST], sent + written, MUCH - written);
        written += n > 0 ? (size_t)n : 0;
        turn();
        n = read(reader, came + got, MUCH - got);
        assert_int_not_equal(n, 0);
        got += n > 0 ? (size_t)n : 0;
    }
    assert_memory_equal(came, sent, MUCH);

    for (got = 0; (n = read(stalled, came + got, MUCH - got)) > 0;)
        got += (size_t)n;
    assert_true(n == 0 && got < MUCH);
    assert_memory_equal(came, sent, got);
    close(stalled);
    close(reader);
}

static void test_recording_gives_way_to_xl(void **unused)
{
    char path[sizeof prefix + 8];
    (void)unused;
    consoles_record(all, DOMID);
    assert_int_equal(write(tty[GUEST], sent, 3 * CONSOLE_KEPT), 3 * CONSOLE_KEPT);
    while (unread())
        turn();

    snprintf(path, sizeof path, "%s%d", prefix, DOMID);
    int lock = open(path, O_RDWR | O_CREAT, 0600);
    assert_int_equal(flock(lock, LOCK_EX), 0);
    say(tty[GUEST], "for xl");
    turn_for(300 * VI_MSEC);
    assert_int_equal(consoles_view(all, DOMID, &(uint64_t){0}, why, sizeof why), VI_EEXIST);
    expect(tty[HOST], "for xl");

    close(lock); /* one that was killed leaves its file */
    say(tty[GUEST], "!");
    while (unread())
        turn();
    int fd = view(&(uint64_t){0});
    assert_int_equal(read(fd, came, MUCH), CONSOLE_KEPT);
    assert_memory_equal(came, sent + 2 * CONSOLE_KEPT + 1, CONSOLE_KEPT - 1);
    assert_int_equal(came[CONSOLE_KEPT - 1], '!');
    close(fd);
    unlink(path);
}

static void test_viewers_are_bounded(void **unused)
{
    int fd[CONSOLE_VIEWERS_MAX];
    (void)unused;
    assert_int_equal(consoles_view(all, DOMID + 1, &(uint64_t){0}, why, sizeof why), VI_EAGAIN);
    for (unsigned i = 0; i < CONSOLE_VIEWERS_MAX; i++)
        fd[i] = view(&(uint64_t){0});
    assert_int_equal(consoles_view(all, DOMID, &(uint64_t){0}, why, sizeof why), VI_EFULL);

    /* One that has typed more than the guest reads makes room, too. */
    for (unsigned i = 0; i < 100; i++, turn())
        (void)!write(fd[0], sent, MUCH);
    close(fd[0]);
    while ((fd[0] = consoles_view(all, DOMID, &(uint64_t){0}, why, sizeof why)) < 0)
        turn();
    for (unsigned i = 0; i < CONSOLE_VIEWERS_MAX; i++)
        close(fd[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_viewer_goes_on_where_it_was, begin, end),
        cmocka_unit_test_setup_teardown(test_a_stalled_viewer_is_dropped, begin, end),
        cmocka_unit_test_setup_teardown(test_recording_gives_way_to_xl, begin, end),
        cmocka_unit_test_setup_teardown(test_viewers_are_bounded, begin, end)};
    if (sodium_init() < 0 || uv_loop_init(&loop) || !mkdtemp(folder))
        return 1;

    signal(SIGPIPE, SIG_IGN);
    snprintf(prefix, sizeof prefix, "%s/lock.", folder);
    randombytes_buf_deterministic(sent, sizeof sent, (uint8_t[randombytes_SEEDBYTES]){0});
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    return rmdir(folder) || uv_loop_close(&loop) || failed;
}
