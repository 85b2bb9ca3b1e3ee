/* Who may read the status page. */
#include <string.h>

#include <arpa/inet.h>
#include <netinet/in.h>

#include "peer/web/access.h"
#include "tests/unit/unit.h"

#define TOKEN "correct horse battery"

static void test_host(void **unused)
{
    static const char *const good[] = {
        "localhost", "LocalHost:7412",   "127.0.0.1",       "192.0.2.7:7412",
        "[::1]",     "[2001:db8::7]:80", "status.example.", "STATUS.example:443"};
    static const char *const bad[] = {"",
                                      ":80",
                                      "attacker.example",
                                      "localhost.attacker.example",
                                      "attacker.example:7412",
                                      "status.example.attacker.example",
                                      "127.0.0.1.attacker.example",
                                      "localhost:80@attacker.example",
                                      "[::1",
                                      "[::1]x",
                                      "[localhost",
                                      "localhost:x",
                                      "local host"};
    struct access a = {.name = {"status.example"}, .n_names = 1};
    char name[600];
    (void)unused;
    for (unsigned i = 0; i < sizeof good / sizeof *good; i++)
        assert_true(access_host(&a, good[i]));
    for (unsigned i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_false(access_host(&a, bad[i]));
    assert_false(access_host(&a, NULL));
    memset(name, 'a', sizeof name);
    name[sizeof name - 1] = 0;
    assert_false(access_host(&a, name));
}

static void test_token(void **unused)
{
    struct access a = {0};
    const struct sockaddr_in from = {.sin_family = AF_INET,
                                     .sin_addr = {.s_addr = htonl(0xc0000207)}}; /* 192.0.2.7 */
    const struct sockaddr *s = (const struct sockaddr *)&from;
    (void)unused;
    assert_true(access_allowed(&a, s, SENDER_READER, NULL));
    assert_false(access_allowed(&a, s, SENDER_STRANGER, NULL));
    assert_false(access_allowed(&a, s, SENDER_AWAY, NULL));
    a.token = TOKEN;
    assert_false(access_allowed(&a, s, SENDER_READER, NULL));
    assert_true(access_allowed(&a, s, SENDER_STRANGER, "Bearer " TOKEN));
    assert_false(access_allowed(&a, s, SENDER_AWAY, ""));
    assert_true(access_allowed(&a, s, SENDER_AWAY, "Bearer " TOKEN));
    assert_false(access_allowed(&a, s, SENDER_AWAY, "Bearer " TOKEN "y"));
    assert_false(access_allowed(&a, s, SENDER_AWAY, "Bearer"));
    assert_true(access_allowed(&a, s, SENDER_AWAY, "basic YWRtaW46Y29ycmVjdCBob3JzZSBiYXR0ZXJ5"));
    assert_false(access_allowed(&a, s, SENDER_AWAY,
                                "Basic Y29ycmVjdCBob3JzZSBiYXR0ZXJ5")); /* without a user */
    assert_false(access_allowed(&a, s, SENDER_AWAY, "Basic YWRtaW46"));
    assert_false(access_allowed(&a, s, SENDER_AWAY, "Basic ????"));
    assert_true(access_address("192.0.2.7", a.proxy[0]));
    a.n_proxies = 1;
    assert_true(access_allowed(&a, s, SENDER_AWAY, NULL));
    assert_false(access_allowed(&a, s, SENDER_STRANGER, NULL));
    assert_true(access_address("192.0.2.8", a.proxy[0]));
    assert_false(access_allowed(&a, s, SENDER_AWAY, NULL));
    assert_false(access_allowed(&a, NULL, SENDER_AWAY, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_host), cmocka_unit_test(test_token)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
