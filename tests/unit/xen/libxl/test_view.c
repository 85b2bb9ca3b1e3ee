/* Which terminal is a guest's console. The ptys are real; xenstore and the device model are not. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <fcntl.h>
#include <sodium.h>
#include <termios.h>
#include <unistd.h>

#include "tests/unit/unit.h"
#include "xen/consoles.h"
#include "xen/libxl/internal.h"

static struct backend lx = {.root = "/nonexistent"};
static char serial[32], console[32], pid[16], why[200];

void *xs_read(struct xs_handle *h, xs_transaction_t t, const char *path, unsigned *len)
{
    const char *value = strstr(path, "serial/0/tty")  ? serial
                        : strstr(path, "console/tty") ? console
                                                      : pid;
    (void)h, (void)t;
    errno = ENOENT;
    *len = (unsigned)strlen(value);
    return *len ? strdup(value) : NULL;
}

/* Returns its master. */
static int make_pty(char name[32], bool raw)
{
    struct termios t;
    int fd = posix_openpt(O_RDWR | O_NOCTTY);

    assert_true(fd >= 0 && !unlockpt(fd) && !ptsname_r(fd, name, 32) && !tcgetattr(fd, &t));
    if (raw)
        cfmakeraw(&t);
    assert_int_equal(tcsetattr(fd, TCSANOW, &t), 0);
    return fd;
}

/* What the guest writes at this master reaches a viewer. */
static void assert_is_console(uint32_t domid, int master)
{
    int fd = consoles_view(lx.consoles, domid, &(uint64_t){0}, why, sizeof why);
    char byte = 0;

    assert_true(fd >= 0 && !fcntl(fd, F_SETFL, O_NONBLOCK));
    assert_int_equal(write(master, "x", 1), 1);
    for (unsigned i = 0; i < 100 && read(fd, &byte, 1) < 0; i++)
        uv_run(lx.loop, UV_RUN_ONCE);
    assert_int_equal(byte, 'x');
    close(fd);
    consoles_forget(lx.consoles, domid);
}

static void test_only_own_guests_are_recorded(void **unused)
{
    struct backend_dom dom = {.domid = 1, .state = HV_PAUSED, .mark = BACKEND_MARK_INCOMING};
    (void)unused;
    snprintf(pid, sizeof pid, "%d", (int)getpid());
    backend_view_seen(&lx, &dom);
    assert_false(dom.serial_known); /* its device model may still name a port */

    int master = make_pty(serial, true);
    backend_view_seen(&lx, &(struct backend_dom){.domid = 2, .mark = BACKEND_UNMARKED});
    assert_null(lx.consoles);
    backend_view_seen(&lx, &dom);
    assert_true(dom.serial_known && lx.consoles);
    assert_is_console(1, master);
    close(master);
}

static void test_xens_own_console_comes_second(void **unused)
{
    int port = make_pty(serial, true), own = make_pty(console, true);
    (void)unused;
    assert_is_console(3, port);
    pid[0] = '\0'; /* the port's number may be another guest's by now */
    assert_is_console(4, own);
    close(port);
    close(own);
}

static void test_only_a_raw_pty_is_a_console(void **unused)
{
    int shell = make_pty(console, false);
    (void)unused;
    assert_int_equal(consoles_view(lx.consoles, 5, &(uint64_t){0}, why, sizeof why), VI_EAGAIN);
    strcpy(console, "/dev/pts/../null");
    assert_int_equal(consoles_view(lx.consoles, 5, &(uint64_t){0}, why, sizeof why), VI_EAGAIN);
    close(shell);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_only_own_guests_are_recorded),
                                       cmocka_unit_test(test_xens_own_console_comes_second),
                                       cmocka_unit_test(test_only_a_raw_pty_is_a_console)};
    if (sodium_init() < 0)
        return 1;

    lx.loop = uv_default_loop();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    consoles_free(lx.consoles);
    return uv_run(lx.loop, UV_RUN_DEFAULT) || uv_loop_close(lx.loop) || failed;
}
