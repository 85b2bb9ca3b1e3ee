/* A host with several addresses answers from the one that was asked: all of 127.0.0.0/8 are the
 * loopback's, so one socket is reached at two of them. */
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "overlay/datapath/uplink.h"
#include "overlay/session/netaddr.h"
#include "tests/unit/unit.h"

#define SOON 10000 /* ms */

static int bound(const char *text, struct mesh_addr *at)
{
    struct sockaddr_storage ss;
    struct mesh_addr a;
    socklen_t len;
    int fd;
    assert_int_equal(mesh_addr_parse(&a, text), 0);
    a.port = 0;
    len = netaddr_to_sockaddr(&a, &ss);
    fd = socket(ss.ss_family, SOCK_DGRAM, 0);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&ss, len)) {
        close(fd);
        return -1;
    }
    len = sizeof ss;
    assert_true(fd < 0 || getsockname(fd, (struct sockaddr *)&ss, &len) == 0);
    netaddr_from_sockaddr(at, &ss);
    return fd;
}

/* Receives one datagram; `from` has where it came from, and to which of our addresses. */
static void receive(int fd, struct mesh_addr *from)
{
    _Alignas(struct cmsghdr) uint8_t control[UPLINK_CONTROL];
    struct sockaddr_storage ss = {0};
    struct pollfd p = {.fd = fd, .events = POLLIN};
    uint8_t b[8];
    struct iovec iov = {b, sizeof b};
    struct msghdr m = {.msg_name = &ss,
                       .msg_namelen = sizeof ss,
                       .msg_iov = &iov,
                       .msg_iovlen = 1,
                       .msg_control = control,
                       .msg_controllen = sizeof control};
    assert_int_equal(poll(&p, 1, SOON), 1);
    assert_int_equal(recvmsg(fd, &m, 0), 1);
    assert_int_equal(m.msg_flags & MSG_CTRUNC, 0);
    netaddr_from_sockaddr(from, &ss);
    uplink_arrived(&m, from->at);
}

static void answers_from(const char *any, const char *client, const char *asked)
{
    struct mesh_addr to, from, here, back;
    int server = bound(any, &here), fd = bound(client, &back);
    if (server < 0 || fd < 0)
        skip(); /* a kernel without IPv6 */
    uplink_watch(server);
    assert_int_equal(mesh_addr_parse(&to, asked), 0);
    to.port = here.port;
    assert_int_equal(uplink_send(fd, &to, "a", 1), 0);
    receive(server, &from);
    assert_true(mesh_addr_equal(&from, &back));
    assert_memory_equal(from.at, to.ip, sizeof to.ip);
    assert_int_equal(uplink_send(server, &from, "b", 1), 0);
    receive(fd, &back);
    assert_true(mesh_addr_equal(&back, &to));
    close(server);
    close(fd);
}

static void the_address_that_was_asked(void **state)
{
    (void)state;
    answers_from("0.0.0.0:1", "127.0.0.1:1", "127.0.0.2:1");
}

static void by_a_socket_for_both_families(void **state)
{
    (void)state;
    answers_from("[::]:1", "127.0.0.1:1", "127.0.0.2:1");
    answers_from("[::]:1", "[::1]:1", "[::1]:1");
}

/* The host has lost the address since then. Better from another one than not at all. */
static void an_address_that_is_gone(void **state)
{
    struct mesh_addr here, to, from, gone;
    int server = bound("0.0.0.0:1", &here), fd = bound("127.0.0.1:1", &to);
    (void)state;
    assert_int_equal(mesh_addr_parse(&gone, "192.0.2.1:1"), 0);
    memcpy(to.at, gone.ip, sizeof to.at);
    assert_int_equal(uplink_send(server, &to, "a", 1), 0);
    receive(fd, &from);
    assert_int_equal(from.port, here.port);
    close(server);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_address_that_was_asked),
        cmocka_unit_test(by_a_socket_for_both_families),
        cmocka_unit_test(an_address_that_is_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
