/* Plain arrays of ids and words. */
#include <stdlib.h>

#include "peer/base/index/lists.h"
#include "tests/unit/unit.h"

static void test_an_id_is_added_once_while_there_is_room(void **unused)
{
    const struct vi_id a = {{1}}, b = {{2}}, c = {{3}};
    struct vi_id all[2];
    unsigned n = 0;

    (void)unused;
    assert_true(vi_id_add(all, &n, 2, &a));
    assert_false(vi_id_add(all, &n, 2, &a));
    assert_true(vi_id_add(all, &n, 2, &b));
    assert_false(vi_id_add(all, &n, 2, &c));
    assert_int_equal(vi_id_place(all, n, &b), 1);
    assert_false(vi_id_among(all, n, &c));
}

static void test_only_whole_words_of_the_first_rows_count(void **unused)
{
    const char *const words[] = {"one", "two"};
    const char rows[3][8] = {"one", "two", "three"};

    (void)unused;
    assert_true(vi_word_among(words, "two") && vi_row_among(rows, 2, "two"));
    assert_false(vi_word_among(words, "tw") || vi_row_among(rows, 2, "three"));
}

static void test_an_array_grows_up_to_its_limit(void **unused)
{
    unsigned *all = NULL, n = 0;

    (void)unused;
    for (unsigned *more; (more = vi_grown(all, n, sizeof *all, 100)); n++) {
        all = more;
        all[n] = n;
    }

    assert_int_equal(n, 100);
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(all[i], i);
    free(all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_id_is_added_once_while_there_is_room),
        cmocka_unit_test(test_only_whole_words_of_the_first_rows_count),
        cmocka_unit_test(test_an_array_grows_up_to_its_limit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
