/* The way to a device model's VNC server. This process stands for the device model. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "tests/unit/unit.h"
#include "xen/libxl/vnc.h"

static int bound(uint32_t address, int *port)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(address)};
    socklen_t size = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&at, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    *port = ntohs(at.sin_port);
    return fd;
}

static void test_its_address_is_found(void **unused)
{
    char why[200];
    int port, server = bound(INADDR_LOOPBACK + 1, &port);
    (void)unused;

    assert_int_equal(vnc_connect(getpid(), port, VNC_SOCKETS, why, sizeof why), VI_EUNSUPPORTED);
    assert_int_equal(listen(server, 1), 0);
    int fd = vnc_connect(getpid(), port, VNC_SOCKETS, why, sizeof why);
    assert_true(fd >= 0);
    assert_int_equal(close(accept(server, NULL, NULL)), 0);
    close(fd);
    close(server);
}

/* The child is the device model here, and the port that xenstore names is its parent's. */
static void test_the_port_of_another_process_is_refused(void **unused)
{
    char why[200];
    int port, alive[2];
    (void)unused;
    assert_int_equal(pipe(alive), 0);
    pid_t child = fork();
    if (child == 0)
        _exit(close(alive[1]) || read(alive[0], why, 1));

    int server = bound(INADDR_LOOPBACK, &port);
    assert_int_equal(listen(server, 1), 0);
    assert_int_equal(vnc_connect(child, port, VNC_SOCKETS, why, sizeof why), VI_EUNSUPPORTED);
    close(server);
    close(alive[0]);
    close(alive[1]);
}

static void test_only_its_own_unix_socket(void **unused)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    char why[200], folder[] = "/tmp/violin-vnc-XXXXXX", path[64];
    int server = socket(AF_UNIX, SOCK_STREAM, 0);
    (void)unused;

    snprintf(path, sizeof path, "%s/guest", mkdtemp(folder));
    snprintf(at.sun_path, sizeof at.sun_path, "%s:7", path);
    assert_false(bind(server, (struct sockaddr *)&at, sizeof at) || listen(server, 1));
    assert_int_equal(vnc_connect(getpid(), 0, VNC_SOCKETS, why, sizeof why), VI_EUNSUPPORTED);
    assert_int_equal(vnc_connect(getpid(), 0, folder, why, sizeof why), VI_EUNSUPPORTED);

    int fd = vnc_connect(getpid(), 0, path, why, sizeof why);
    assert_true(fd >= 0);
    assert_false(close(fd) || close(server) || unlink(at.sun_path) || rmdir(folder));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_its_address_is_found),
        cmocka_unit_test(test_only_its_own_unix_socket),
        cmocka_unit_test(test_the_port_of_another_process_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
