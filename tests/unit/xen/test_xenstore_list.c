/* The parser of xenstore's lists. `make check-xenstore` has the real stores. */
#include <stdlib.h>
#include <string.h>

#include "tests/unit/unit.h"
#include "xen/xenstore_list.h"

static void names_are_the_answer_or_it_is_refused(void **state)
{
    unsigned seed = 1, n;
    char answer[64];

    (void)state;
    for (int round = 0; round < 10000; round++) {
        size_t len = (size_t)rand_r(&seed) % sizeof answer, at = 0;
        for (size_t i = 0; i < len; i++)
            answer[i] = "ab"[rand_r(&seed) % 3];

        char **names = xenstore_split(answer, len, &n);
        assert_int_equal(names != NULL, !len || !answer[len - 1]);
        for (unsigned i = 0; i < n; at += strlen(names[i++]) + 1)
            assert_string_equal(names[i], answer + at);
        assert_int_equal(at, names ? len : 0);
        free(names);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(names_are_the_answer_or_it_is_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
