/* thin_delta's lists. */
#include <stdio.h>

#include "peer/base/array.h"
#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/disks/pool/delta.h"

static struct disk_range range;

static struct delta_parser in_list(void)
{
    struct delta_parser p = {0};

    assert_int_equal(delta_parse(&p, "<superblock uuid=\"\" data_block_size=\"128\">\n", &range),
                     DELTA_FRAME);
    assert_int_equal(delta_parse(&p, "  <diff left=\"1\" right=\"2\">\n", &range), DELTA_FRAME);
    return p;
}

static void ranges_reach_the_largest_disk(void **unused)
{
    static const char *const tags[] = {"same", "different", "left_only", "right_only"};
    struct delta_parser p = in_list();
    struct vi_rng rng;
    char line[100];

    (void)unused;
    vi_rng_seed(&rng, 45);
    for (int i = 0; i < 4000; i++) {
        unsigned begin = vi_rng_below(&rng, 1 << 30), length = 1 + vi_rng_below(&rng, 1 << 29);
        bool fits = begin + length <= 1 << 30;

        snprintf(line, sizeof line, "  <%s begin=\"%u\" length=\"%u\"/>\n", tags[i % 4], begin,
                 length);
        assert_int_equal(delta_parse(&p, line, &range), !fits   ? DELTA_INVALID
                                                        : i % 4 ? DELTA_DIFFERS
                                                                : DELTA_SAME);
        assert_true(!fits || (range.first == begin * 128ULL && range.sectors == length * 128ULL));
    }
    assert_false(p.complete);
    assert_int_equal(delta_parse(&p, "</diff>", &range), DELTA_FRAME);
    assert_true(p.complete);
}

static void no_change_is_overlooked(void **unused)
{
    static const char *const lines[] = {
        "",
        "<different>",
        "<moved begin=\"1\" length=\"1\"/>",
        "<different begin=\"1\" length=\"1",
        "<different begin=\"-1\" length=\"2\"/>",
        "<same begin=\"0\" length=\"1\"/><different begin=\"1\" length=\"1\"/>"};
    struct delta_parser p = in_list();

    (void)unused;
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++)
        assert_int_equal(delta_parse(&p, lines[i], &range), DELTA_INVALID);

    assert_true(delta_version_is_sound("0.9.0\n") && delta_version_is_sound("thin_delta 1.0.6") &&
                delta_version_is_sound("1.1.0"));
    assert_false(delta_version_is_sound("thin_delta 1.0.5") || delta_version_is_sound("0.6.3") ||
                 delta_version_is_sound(""));
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_reach_the_largest_disk),
        cmocka_unit_test(no_change_is_overlooked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
