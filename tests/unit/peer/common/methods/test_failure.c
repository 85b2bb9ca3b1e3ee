/* A failure keeps its reason between hosts. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/rng.h"
#include "peer/common/methods/failure.h"
#include "tests/unit/unit.h"

static struct vi_failure after_its_way(const struct vi_failure *f)
{
    char packed[VI_FAILURE_PACKED];
    struct vi_failure arrived;

    vi_failure_unpack(&arrived, f->code, packed, vi_failure_pack(f, packed));
    return arrived;
}

static void test_each_reason_arrives_with_the_longest_sentence(void **unused)
{
    struct vi_failure f = {.code = VI_ESTATE};
    (void)unused;

    memset(f.sentence, 'x', sizeof f.sentence - 1);
    for (f.reason = VI_BY_CODE; f.reason <= VI_RESTORE_LOST; f.reason++) {
        const struct vi_failure arrived = after_its_way(&f);

        assert_int_equal(arrived.reason, f.reason);
        assert_string_equal(arrived.sentence, f.sentence);
    }
}

static void test_a_sentence_alone_has_no_reason(void **unused)
{
    static const char sentence[] = "host2 doesn't answer";
    struct vi_failure f;
    (void)unused;

    vi_failure_unpack(&f, VI_ETIMEDOUT, sentence, strlen(sentence));
    assert_int_equal(f.reason, VI_BY_CODE);
    assert_string_equal(f.sentence, sentence);
}

static void test_a_later_releases_reason_is_ignored(void **unused)
{
    static const char bytes[] = "no\0not_invented_yet";
    struct vi_failure f;
    (void)unused;

    vi_failure_unpack(&f, VI_ESTATE, bytes, sizeof bytes - 1);
    assert_int_equal(f.reason, VI_BY_CODE);
    assert_string_equal(f.sentence, "no");
}

static void test_what_was_read_can_be_passed_on(void **unused)
{
    uint8_t bytes[2 * VI_FAILURE_PACKED];
    struct vi_failure f;
    struct vi_rng rng;
    (void)unused;

    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 2000; round++) {
        size_t len = vi_rng_below(&rng, sizeof bytes);

        for (size_t i = 0; i < len; i++)
            bytes[i] = vi_rng_below(&rng, 1000) ? (uint8_t)(1 + vi_rng_below(&rng, 255)) : 0;
        vi_failure_unpack(&f, VI_ENOTFOUND, bytes, len);

        const struct vi_failure arrived = after_its_way(&f);
        assert_int_equal(arrived.reason, f.reason);
        assert_string_equal(arrived.sentence, f.sentence);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_reason_arrives_with_the_longest_sentence),
        cmocka_unit_test(test_a_sentence_alone_has_no_reason),
        cmocka_unit_test(test_a_later_releases_reason_is_ignored),
        cmocka_unit_test(test_what_was_read_can_be_passed_on)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
