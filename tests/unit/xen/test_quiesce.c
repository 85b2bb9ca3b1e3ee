/* The nodes by which a host and a guest agree on a freeze. */
#include "tests/unit/unit.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "xen/quiesce.h"

static int judge(enum quiesce_word request, const char *answer)
{
    return quiesce_judge((struct quiesce_node){request, 7}, quiesce_parse(answer, strlen(answer)));
}

static void only_this_requests_answer_counts(void **state)
{
    (void)state;
    assert_int_equal(judge(QUIESCE_FREEZE, ""), VI_EUNSUPPORTED);
    assert_int_equal(judge(QUIESCE_FREEZE, "frozen 4294967303"), VI_EUNSUPPORTED);
    assert_int_equal(judge(QUIESCE_FREEZE, "frozen 6"), VI_ETIMEDOUT);
    assert_int_equal(judge(QUIESCE_FREEZE, "busy 7"), VI_EAGAIN);
    assert_int_equal(judge(QUIESCE_FREEZE, "frozen 7"), 0);
    assert_int_equal(judge(QUIESCE_THAW, "frozen 7"), VI_EAGAIN);
    assert_int_equal(judge(QUIESCE_THAW, "held 7"), 0);
    assert_int_equal(judge(QUIESCE_THAW, "held 6"), VI_EIO);
    assert_int_equal(judge(QUIESCE_THAW, "failed 7"), VI_EIO);
    assert_int_equal(judge(QUIESCE_THAW, "ready 0"), VI_EIO);
}

static void a_node_is_read_exactly_or_not_at_all(void **state)
{
    char text[QUIESCE_TEXT], again[QUIESCE_TEXT];
    struct vi_rng rng;

    (void)state;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 5000; i++) {
        struct quiesce_node node = {1 + vi_rng_below(&rng, QUIESCE_FAILED),
                                    (uint32_t)vi_rng_u64(&rng)};
        size_t len = strlen(quiesce_format(node, text));
        assert_string_equal(quiesce_format(quiesce_parse(text, len), again), text);

        vi_rng_bytes(&rng, &text[vi_rng_below(&rng, (uint32_t)len)], 1);
        node = quiesce_parse(text, len);
        if (node.word)
            assert_memory_equal(quiesce_format(node, again), text, len + 1);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_this_requests_answer_counts),
        cmocka_unit_test(a_node_is_read_exactly_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
