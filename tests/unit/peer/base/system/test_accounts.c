/* The account at the other end of a connection, for each pair of address families. */
#include <arpa/inet.h>
#include <sys/fsuid.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/system/accounts.h"
#include "tests/unit/unit.h"

#define SOMEBODY 4711

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static union address address_of(const char *text, in_port_t port)
{
    union address at = {.v4 = {.sin_family = AF_INET, .sin_port = port}};

    if (inet_pton(AF_INET, text, &at.v4.sin_addr) != 1) {
        at.v6.sin6_family = AF_INET6;
        assert_int_equal(inet_pton(AF_INET6, text, &at.v6.sin6_addr), 1);
    }
    return at;
}

static void connect_as_somebody(const char *listen_at, const char *connect_to)
{
    union address at = address_of(listen_at, 0);
    socklen_t size = sizeof at;
    uid_t uid = 0;

    int listener = socket(at.any.sa_family, SOCK_STREAM, 0);
    if (bind(listener, &at.any, size))
        skip(); /* IPv6 is off */
    assert_false(listen(listener, 1) || getsockname(listener, &at.any, &size));

    at = address_of(connect_to, at.v4.sin_port);
    setfsuid(SOMEBODY);
    int client = socket(at.any.sa_family, SOCK_STREAM, 0);
    setfsuid(0);
    assert_int_equal(connect(client, &at.any, sizeof at), 0);

    int server = accept(listener, NULL, NULL);
    assert_true(account_of_connection(server, &uid));
    assert_int_equal(uid, SOMEBODY);

    close(client);
    assert_false(account_of_connection(server, &uid));
    close(server);
    close(listener);
}

static void test_ipv4(void **unused)
{
    (void)unused;
    connect_as_somebody("127.0.0.1", "127.0.0.1");
}

static void test_ipv6(void **unused)
{
    (void)unused;
    connect_as_somebody("::1", "::1");
    connect_as_somebody("127.0.0.1", "::ffff:127.0.0.1");
    connect_as_somebody("::ffff:127.0.0.1", "127.0.0.1");
}

static void test_groups(void **unused)
{
    (void)unused;
    assert_true(account_in_group(0, 0));
    assert_false(account_in_group(0, SOMEBODY));
    assert_false(account_in_group(SOMEBODY, SOMEBODY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ipv4), cmocka_unit_test(test_ipv6),
                                       cmocka_unit_test(test_groups)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
