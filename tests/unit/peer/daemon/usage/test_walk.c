/* The search for the days that have rows, and the pages that carry them. */
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/net/call.h"
#include "peer/daemon/usage/walk.h"
#include "peer/daemon/usage/wire.h"
#include "tests/unit/unit.h"

#define TODAY 21000

static void test_each_day_is_found_once(void **unused)
{
    (void)unused;

    for (unsigned round = 0, seed = 1; round < 200; round++) {
        uint32_t oldest = round % 2 ? 0 : TODAY - round;
        struct day_walk w = day_walk_begin(oldest, TODAY);
        unsigned days = 0, found = 0, questions = 0;
        char has[TODAY + 1] = {0};
        bool any;

        for (unsigned i = 0; i < round % 20; i++) {
            char *day = &has[oldest + (unsigned)rand_r(&seed) % (TODAY + 1 - oldest)];
            days += !*day;
            *day = 1;
        }
        do {
            assert_true(oldest <= w.first && w.first <= w.last && w.last <= TODAY);
            assert_true(++questions <= 4 + 200 * days);
            any = memchr(has + w.first, 1, w.last - w.first + 1);
            found += any && w.first == w.last;
        } while (day_walk_next(&w, any));
        assert_int_equal(found, days);
    }
}

static void test_the_longest_rows_fit(void **unused)
{
    (void)unused;

    for (unsigned kind = 0; kind < 4; kind++) {
        struct usage_question q = {.by_guest = kind & 1,
                                   .subject = kind & 2 ? USAGE_RETIRED : USAGE_OWN};
        struct usage_page page = {.n = usage_rows_in_page(&q)}, back;
        uint8_t b[CALL_BODY_MAX];

        for (struct usage_row *r = page.row; r < page.row + page.n; r++) {
            r->used = (struct usage_amount){1e12, 1e12, 1e12, 1e12, 1e12};
            memset(r->name, 'a', sizeof r->name - 1);
            memset(r->home, 'a', sizeof r->home - 1);
            memset(r->owner, 'a', sizeof r->owner - 1);
            memset(r->guest, q.by_guest ? 'a' : 0, sizeof r->guest - 1);
            memset(r->domain, kind & 2 ? 'a' : 0, sizeof r->domain - 1);
        }

        int len = encode_as(usage_page, &page, b, sizeof b);
        assert_true(len > 0);
        assert_int_equal(decode_as(usage_page, &back, b, (size_t)len), 0);
        assert_true(usage_same_account(&page.row[0], &back.row[0]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_day_is_found_once),
                                       cmocka_unit_test(test_the_longest_rows_fit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
