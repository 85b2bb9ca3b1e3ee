/* The answer to the question what a member sees of this host. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/wire.h"
#include "peer/daemon/net/checkup.h"
#include "tests/unit/unit.h"

static void test_answers(void **unused)
{
    static const char *const to[] = {"", "192.0.2.1:7411", "[2001:db8::1]:65535"};
    (void)unused;
    for (unsigned i = 0; i < 9; i++) {
        struct checkup a = {.wall = -5, .mtu = 9000, .tcp = (enum checkup_tcp)(i % 3)}, b;
        uint8_t out[CHECKUP_ANSWER_MAX + 1];
        size_t n;
        memset(a.version, 'x', sizeof a.version - 1);
        (void)mesh_addr_parse(&a.to, to[i / 3]);
        n = checkup_write(&a, out);
        assert_int_equal(checkup_read(&b, out, n), 0);
        assert_string_equal(b.version, a.version);
        assert_true(b.wall == -5 && b.mtu == 9000 && b.tcp == a.tcp);
        assert_true(mesh_addr_equal(&a.to, &b.to));
        for (size_t len = 0; len < n; len++) /* cut off anywhere */
            assert_int_equal(checkup_read(&b, out, len), VI_EPROTO);
        out[n] = 0;
        assert_int_equal(checkup_read(&b, out, n + 1), VI_EPROTO);
    }
}

/* A later version may say more, and less. */
static void test_later(void **unused)
{
    uint8_t out[100];
    struct vi_writer w;
    struct checkup c;
    (void)unused;
    vi_writer_init(&w, out, sizeof out);
    vi_write_map(&w, 2);
    vi_write_str(&w, "news");
    vi_write_array(&w, 1);
    vi_write_nil(&w);
    vi_write_str(&w, "version");
    vi_write_str(&w, "9.9");
    assert_int_equal(checkup_read(&c, out, w.len), 0);
    assert_string_equal(c.version, "9.9");
    assert_int_equal(c.to.family, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_answers),
                                       cmocka_unit_test(test_later)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
