/* Strings as JSON: names of guests come from anywhere. */
#include <stdlib.h>
#include <string.h>
#include <jansson.h>

#include "peer/client/cli/print.h"
#include "tests/unit/unit.h"

static void test_strings(void **unused)
{
    static const struct {
        const char *in, *json;
    } cases[] = {{"plain", "\"plain\""},
                 {"a\"b\\c\n", "\"a\\\"b\\\\c\\u000a\""},
                 {"é → 𝄞", "\"é → 𝄞\""},
                 {"\xff\xc0\xaf", "\"\\ufffd\\ufffd\\ufffd\""}, /* never UTF-8 */
                 {"\xed\xa0\x80", "\"\\ufffd\\ufffd\\ufffd\""}, /* half a pair */
                 {"cut \xe2\x82", "\"cut \\ufffd\\ufffd\""}};
    (void)unused;
    for (unsigned i = 0; i < sizeof cases / sizeof *cases; i++) {
        const msgpack_object v = {
            .type = MSGPACK_OBJECT_STR,
            .via.str = {.size = (uint32_t)strlen(cases[i].in), .ptr = cases[i].in}};
        char *text = NULL;
        size_t len;
        FILE *out = open_memstream(&text, &len);
        json_t *back;
        assert_non_null(out);
        cli_json_write(out, &v);
        fclose(out);
        assert_string_equal(text, cases[i].json);
        back = json_loads(text, JSON_DECODE_ANY, NULL);
        assert_non_null(back);
        json_decref(back);
        free(text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_strings)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
