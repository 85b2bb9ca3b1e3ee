/* Lists of guests as Slurm writes them. The fuzz target `owner_line` reaches this parser. */
#include "tests/unit/unit.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/text.h"
#include "peer/common/config/node_list.h"

#define MOST 65

static char names[MOST][NODE_LIST_NAME];

static void test_what_is_refused(void **state)
{
    static const char *const texts[] = {"a-[",           "a-[]",   "a-[1,]",   "a-[4-1]",
                                        "a-[1-]",        "a-[1]b", "a-[1]]",   "]",
                                        "a-[1-9999999]", "4-1",    "a-[1][2]", "a-[x]"};
    (void)state;

    for (unsigned i = 0; i < ARRAY_SIZE(texts); i++)
        assert_int_equal(node_list_expand(texts[i], names, MOST), VI_EINVAL);
    assert_int_equal(node_list_expand("1-999999", names, MOST), VI_EFULL);
}

static void test_numbers(void **state)
{
    (void)state;
    assert_int_equal(node_list_number("job", "job-head"), 0);
    assert_int_equal(node_list_number("job", "7"), 7);
    assert_int_equal(node_list_number("job", "job-07"), -1);
    assert_int_equal(node_list_number("job", "jobs-1"), -1);
    assert_int_equal(node_list_expand("n[09-10]", names, MOST), 2);
    assert_string_equal(names[0], "n09");
}

static void test_any_set_comes_back(void **state)
{
    unsigned seed = 1;
    (void)state;

    for (unsigned round = 0; round < 2000; round++) {
        char ranges[NODE_LIST_TEXT] = "", text[NODE_LIST_TEXT] = "";
        int wanted[MOST], n = 0;

        for (int first = 1 + rand_r(&seed) % 9, last; first < 56;
             first = last + 1 + rand_r(&seed) % 9) {
            last = first + rand_r(&seed) % 4;
            vi_text_item(ranges, sizeof ranges, ",", first == last ? "%d" : "%d-%d", first, last);
            while (first <= last)
                wanted[n++] = first++;
        }
        vi_text_add(text, sizeof text, round % 2 ? "a-1-[%s]" : "%s", ranges);

        assert_int_equal(node_list_expand(text, names, MOST), n);
        for (int i = 0; i < n; i++)
            assert_int_equal(node_list_number("a-1", names[i]), wanted[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_is_refused),
                                       cmocka_unit_test(test_numbers),
                                       cmocka_unit_test(test_any_set_comes_back)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
