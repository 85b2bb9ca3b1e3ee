/* The nodes by which a host and a guest agree on a freeze. */
#include "tests/unit/unit.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/base/text.h"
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

    assert_int_equal(judge(QUIESCE_PREPARE, "ready 0"), VI_ETIMEDOUT);
    assert_int_equal(judge(QUIESCE_PREPARE, "busy 7"), VI_EAGAIN);
    assert_int_equal(judge(QUIESCE_PREPARE, "prepared 7"), 0);
    assert_int_equal(judge(QUIESCE_PREPARE, "failed 7"), VI_EIO);
    assert_int_equal(judge(QUIESCE_FREEZE, "prepared 7"), VI_EAGAIN);
    assert_int_equal(judge(QUIESCE_FREEZE, "prepare 7"), VI_EUNSUPPORTED);
}

static void a_node_is_read_exactly_or_not_at_all(void **state)
{
    char text[QUIESCE_TEXT], again[QUIESCE_TEXT];
    struct vi_rng rng;

    (void)state;
    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 5000; i++) {
        struct quiesce_node node = {1 + vi_rng_below(&rng, QUIESCE_WORDS - 1),
                                    (uint32_t)vi_rng_u64(&rng)};
        size_t len = strlen(quiesce_format(node, text));
        assert_string_equal(quiesce_format(quiesce_parse(text, len), again), text);

        vi_rng_bytes(&rng, &text[vi_rng_below(&rng, (uint32_t)len)], 1);
        node = quiesce_parse(text, len);
        if (node.word)
            assert_memory_equal(quiesce_format(node, again), text, len + 1);
    }
}

static void a_note_is_bounded_and_printable(void **state)
{
    char text[QUIESCE_NOTE_TEXT];
    struct quiesce_note read;
    struct vi_rng rng;

    (void)state;
    assert_false(quiesce_note_parse(&read, NULL, 0) || quiesce_note_parse(&read, "7", 1) ||
                 quiesce_note_parse(&read, "-7 x", 4) ||
                 quiesce_note_parse(&read, "4294967296 x", 12));

    vi_rng_seed(&rng, 1);
    for (unsigned i = 0; i < 5000; i++) {
        struct quiesce_note note = {.number = (uint32_t)vi_rng_u64(&rng)};

        vi_rng_bytes(&rng, note.why, vi_rng_below(&rng, QUIESCE_WHY));
        size_t len = strlen(quiesce_note_format(&note, text));
        vi_text_make_printable(note.why);
        assert_true(quiesce_note_parse(&read, text, len) && read.number == note.number);
        assert_string_equal(read.why, note.why);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_this_requests_answer_counts),
        cmocka_unit_test(a_node_is_read_exactly_or_not_at_all),
        cmocka_unit_test(a_note_is_bounded_and_printable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
