/* The answer to the question whether this host is reached at its address. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/net/echo.h"
#include "tests/unit/unit.h"

static void test_answers(void **unused)
{
    static const char *const text[] = {"", "192.0.2.1:7411", "[2001:db8::1]:65535"};
    (void)unused;
    for (unsigned i = 0; i < 9; i++) {
        struct echo_answer a = {0}, b;
        uint8_t out[ECHO_ANSWER_MAX + 1];
        size_t n;
        (void)mesh_addr_parse(&a.to, text[i / 3]);
        (void)mesh_addr_parse(&a.seen, text[i % 3]);
        n = echo_answer_write(&a, out);
        assert_true(n <= ECHO_ANSWER_MAX);
        assert_int_equal(echo_answer_read(&b, out, n), 0);
        assert_true(mesh_addr_equal(&a.to, &b.to) && mesh_addr_equal(&a.seen, &b.seen));
        for (size_t len = 0; len < n; len++) /* cut off anywhere */
            assert_int_equal(echo_answer_read(&b, out, len), VI_EPROTO);
        out[n] = 0;
        assert_int_equal(echo_answer_read(&b, out, n + 1), VI_EPROTO);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_answers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
