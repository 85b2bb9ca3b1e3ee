/* Warnings and migrations as one host tells them to another, page by page. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/answers/news_wire.h"
#include "peer/base/err.h"
#include "tests/unit/unit.h"

#define BODY 1000

static struct news_item item(enum news_kind kind, uint64_t number)
{
    struct news_item i = {.kind = kind, .number = number};
    snprintf(i.text, sizeof i.text, "the reason of number %u", (unsigned)number);
    if (kind == NEWS_WARNING)
        return i;
    snprintf(i.guest, sizeof i.guest, "web");
    snprintf(i.from, sizeof i.from, "north");
    snprintf(i.to, sizeof i.to, "south.example.org");
    snprintf(i.environment, sizeof i.environment, "shop");
    i.undecided = kind == NEWS_MIGRATING;
    i.taken_over = kind == NEWS_ARRIVED && number % 4 == 0;
    i.ago_s = 12.5;
    i.duration_s = 3.25;
    i.pause_s = 0.125;
    i.bytes = (uint64_t)1 << 40;
    i.memory_mib = 4096;
    return i;
}

/* What a host has to tell, in its order. */
static unsigned fill(struct news_item *out)
{
    unsigned n = 0;
    out[n++] = item(NEWS_WARNING, 3);
    out[n++] = item(NEWS_WARNING, 4);
    out[n++] = item(NEWS_MIGRATING, 1);
    out[n++] = item(NEWS_MIGRATING, 7);
    for (unsigned i = 0; i < 30; i++)
        out[n++] = item(i % 3 ? NEWS_MOVED : i % 2 ? NEWS_FAILED : NEWS_ARRIVED, 100 - i);
    return n;
}

/* Asking for the page behind the last item brings everything, once and in order. */
static void test_pages(void **unused)
{
    struct news_item all[40], got[40];
    struct news_question q = {.since_s = 86400}, heard;
    unsigned n = fill(all), have = 0;
    uint8_t b[BODY];
    bool more = true;
    (void)unused;
    while (more) {
        struct news_page p = {.suggestions = 5}, back;
        int len = encode_as(news_question, &q, b, sizeof b);
        assert_true(len > 0);
        assert_int_equal(decode_as(news_question, &heard, b, (size_t)len), 0);
        for (unsigned i = 0; i < n; i++) {
            if (!news_is_behind(&all[i], &heard.at))
                continue;
            if (p.n == NEWS_PAGE) {
                p.more = true;
                break;
            }
            p.item[p.n++] = all[i];
        }
        len = news_page_encode(&p, b, sizeof b);
        assert_in_range(len, 1, BODY);
        assert_int_equal(news_page_decode(&back, b, (size_t)len), 0);
        assert_int_equal(back.suggestions, 5);
        assert_true(back.n > 0 && have + back.n <= n);
        memcpy(got + have, back.item, back.n * sizeof *got);
        have += back.n;
        q.at = news_behind(&back.item[back.n - 1]);
        more = back.more;
    }
    assert_int_equal(have, n);
    assert_memory_equal(got, all, n * sizeof *got);
}

static void test_refuses(void **unused)
{
    struct news_page p = {.n = 2, .item = {item(NEWS_WARNING, 1), item(NEWS_FAILED, 9)}}, back;
    struct news_question q = {.since_s = NEWS_SINCE_MAX, .at = {NEWS_MOVED, 12, true}}, heard;
    uint8_t b[BODY + 1];
    int len = news_page_encode(&p, b, BODY);
    (void)unused;
    for (size_t cut = 0; cut < (size_t)len; cut++)
        assert_true(news_page_decode(&back, b, cut) < 0 && back.n == 0);
    b[len] = 0;
    assert_true(news_page_decode(&back, b, (size_t)len + 1) < 0);
    p.n = 0;
    p.more = true; /* more, but nothing to go on from */
    len = news_page_encode(&p, b, BODY);
    assert_true(news_page_decode(&back, b, (size_t)len) < 0);
    len = encode_as(news_question, &q, b, BODY);
    for (size_t cut = 0; cut < (size_t)len; cut++)
        assert_true(decode_as(news_question, &heard, b, cut) < 0);
    q.since_s++;
    len = encode_as(news_question, &q, b, BODY);
    assert_true(decode_as(news_question, &heard, b, (size_t)len) < 0);
}

/* The longest texts fit into one datagram. */
static void test_largest(void **unused)
{
    struct news_page p = {.n = 1, .item = {item(NEWS_MOVED, 1)}};
    uint8_t b[BODY];
    (void)unused;
    memset(p.item[0].text, 't', NEWS_TEXT - 1);
    memset(p.item[0].guest, 'g', 63); /* HV_NAME_MAX */
    memset(p.item[0].from, 'f', NEWS_NAME - 1);
    memset(p.item[0].to, 't', NEWS_NAME - 1);
    memset(p.item[0].environment, 'e', 31);
    assert_true(news_page_encode(&p, b, BODY) > 0);
}

/* A takeover differs from an arrival only in the bool that other kinds have for `undecided`. */
static void test_takeover_is_an_arrival(void **unused)
{
    struct news_page p = {.n = 1, .item = {item(NEWS_ARRIVED, 1)}};
    uint8_t arrival[BODY], takeover[BODY];
    int len = news_page_encode(&p, arrival, BODY), differ = 0;
    (void)unused;
    p.item[0].taken_over = true;
    assert_int_equal(news_page_encode(&p, takeover, BODY), len);
    for (int i = 0; i < len; i++)
        differ += arrival[i] != takeover[i];
    assert_int_equal(differ, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_pages), cmocka_unit_test(test_refuses),
                                       cmocka_unit_test(test_largest),
                                       cmocka_unit_test(test_takeover_is_an_arrival)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
