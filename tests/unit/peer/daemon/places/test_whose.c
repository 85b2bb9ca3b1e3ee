/* The question which of some guests another host has: there and back, and what isn't believed. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/net/call.h"
#include "peer/daemon/places/whose.h"
#include "tests/unit/unit.h"

static void questions(void **unused)
{
    struct whose_question q = {.here = WHOSE_PAUSED_HERE, .n = WHOSE_GUESTS}, r;
    uint8_t b[CALL_BODY_MAX];
    int n;
    (void)unused;
    for (unsigned i = 0; i < q.n; i++) {
        memset(q.guest[i].uuid.b, (int)i + 1, VI_ID_SIZE);
        q.guest[i].mac[5] = (uint8_t)i;
        q.guest[i].named = whose_named(&q.guest[i].uuid, "db");
    }
    n = encode_as(whose_question, &q, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(decode_as(whose_question, &r, b, (size_t)n), 0);
    assert_memory_equal(&q, &r, sizeof q);
    for (int i = 0; i < n; i++)
        assert_int_equal(decode_as(whose_question, &r, b, (size_t)i), VI_EPROTO);
    assert_int_equal(encode_as(whose_question, &q, b, 40), VI_EFULL);
    b[1] = 2; /* of a version to come */
    assert_int_equal(decode_as(whose_question, &r, b, (size_t)n), VI_EPROTO);
}

/* The longest answer fits into a datagram. */
static void answers(void **unused)
{
    struct whose_answer a = {.age_ms = UINT32_MAX, .n = WHOSE_GUESTS}, r;
    uint8_t b[CALL_BODY_MAX];
    int n;
    (void)unused;
    for (unsigned i = 0; i < a.n; i++) {
        a.guest[i].state = WHOSE_RUNS;
        a.guest[i].uuid.b[3] = 9;
        a.guest[i].epoch = UINT64_MAX - i;
        a.guest[i].for_ms = UINT32_MAX;
        memset(a.guest[i].name, 'x', WHOSE_NAME - 1);
    }
    a.guest[2] = (struct whose_found){.state = WHOSE_GIVEN, .to = {{7}}};
    a.guest[4] = (struct whose_found){.state = WHOSE_NONE};
    n = encode_as(whose_answer, &a, b, sizeof b);
    assert_true(n > 0);
    assert_int_equal(decode_as(whose_answer, &r, b, (size_t)n), 0);
    assert_memory_equal(&a, &r, sizeof a);
    for (int i = 0; i < n; i++)
        assert_int_equal(decode_as(whose_answer, &r, b, (size_t)i), VI_EPROTO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(questions), cmocka_unit_test(answers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
