/* The mesh's replay window, and addresses as text. */
#include "overlay/session/mesh.h"
#include "peer/base/err.h"
#include "tests/unit/unit.h"

static void test_window(void **state)
{
    struct mesh_window v = {0};

    (void)state;
    assert_true(mesh_window_mark(&v, 0));
    assert_false(mesh_window_mark(&v, 0));
    assert_true(mesh_window_mark(&v, 9000));
    assert_false(mesh_window_mark(&v, 9001 - MESH_WINDOW - 1));
    for (uint64_t i = 9001 - MESH_WINDOW; i < 9000; i++)
        assert_true(mesh_window_mark(&v, i));
    for (uint64_t i = 9001 - MESH_WINDOW; i <= 9000; i++)
        assert_false(mesh_window_mark(&v, i));
    assert_true(mesh_window_mark(&v, UINT64_C(1) << 60));
    assert_false(mesh_window_mark(&v, 9001));
    assert_true(mesh_window_mark(&v, (UINT64_C(1) << 60) - MESH_WINDOW + 1));
    assert_false(mesh_window_fresh(&v, UINT64_MAX));
}

static void test_addr(void **state)
{
    static const char *const good[] = {"1.2.3.4:5", "[::1]:7000",        "[2001:db8::1]:65535",
                                       "[::]:1",    "[fe80::1:2:3:4]:9", "[1:2:3:4:5:6:7:8]:9",
                                       "[1::]:9",   "[1:0:0:2::3]:80"};
    static const char *const bad[] = {"",
                                      ":",
                                      "1.2.3:5",
                                      "1.2.3.4",
                                      "1.2.3.4:0",
                                      "1.2.3.4:65536",
                                      "256.1.1.1:1",
                                      "1.2.3.4:5x",
                                      "[::1]",
                                      "[::1:7000",
                                      "[1:2]:3",
                                      "[1::2::3]:4",
                                      "[1:2:3:4:5:6:7:8:9]:1",
                                      "[12345::]:1",
                                      "[::1:]:3",
                                      "host:1",
                                      "[]:1",
                                      "[1:2:3:4:5:6:7:8::]:1"};
    struct mesh_addr a, b;
    char text[MESH_ADDR_TEXT];

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        assert_int_equal(mesh_addr_parse(&a, good[i]), 0);
        mesh_addr_format(&a, text);
        assert_int_equal(mesh_addr_parse(&b, text), 0);
        assert_true(mesh_addr_equal(&a, &b));
        if (i < 7)
            assert_string_equal(text, good[i]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        if (mesh_addr_parse(&a, bad[i]) != VI_EINVAL)
            fail_msg("accepted: %s", bad[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_window),
        cmocka_unit_test(test_addr),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
