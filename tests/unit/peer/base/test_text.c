/* Texts that people paste: codes with a prefix, and UTF-8. */
#include <string.h>

#include "peer/base/text.h"
#include "tests/unit/unit.h"

static void test_code(void **unused)
{
    static const struct {
        const char *pasted, *code;
    } cases[] = {
        {"v1-aB_9-", "v1-aB_9-"},
        {"  v1-ab\r\ncd \n", "v1-abcd"},
        {"\ufeff\u201cv1-ab cd\u201d", "v1-abcd"},
        {"violin join v1-ab\n> cd", "v1-abcd"},
        {"v1-a\u2011b\u2013c\u2014d\u00ad", "v1-a-b-c--d"},
        {"v1-", "v1-"},
        {"v2-ab", NULL},
        {"", NULL},
        {"v1-ab, thanks", NULL},
        {"v1-abcdefghijklmnopqrstuvw", NULL},
    };
    char code[24];
    (void)unused;
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(vi_text_code(code, sizeof code, cases[i].pasted, "v1-"),
                         cases[i].code != NULL);
        if (cases[i].code)
            assert_string_equal(code, cases[i].code);
    }
}

static void test_utf8(void **unused)
{
    (void)unused;
    assert_true(vi_text_is_utf8("B\u00fcro \u20ac \U0001f600"));
    assert_true(vi_text_is_utf8(""));
    assert_false(vi_text_is_utf8("B\xfcro"));
    assert_false(vi_text_is_utf8("\xc3"));
    assert_false(vi_text_is_utf8("\xc0\x80"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_code), cmocka_unit_test(test_utf8)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
