/* LVM's settings and lists. */
#include <stdio.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/disks/pool/lvm_parse.h"

#define FILTER        "\tfilter=[\"a|sd|\",\"r|.*|\"]\n"
#define GLOBAL_FILTER "\tglobal_filter=\"r|drbd|\"\n"

static void no_filter_of_the_operator_is_replaced(void **unused)
{
    (void)unused;
    assert_string_equal(lvm_parse_settings("").unused_filter, "filter");
    assert_string_equal(lvm_parse_settings(GLOBAL_FILTER "\tmlock_filter=\"x\"").unused_filter,
                        "filter");
    assert_string_equal(lvm_parse_settings("devices {\n" FILTER "}\n").unused_filter,
                        "global_filter");
    assert_null(lvm_parse_settings(GLOBAL_FILTER FILTER).unused_filter);
}

static void a_threshold_of_100_is_none(void **unused)
{
    (void)unused;
    assert_int_equal(lvm_parse_settings("\tthin_pool_autoextend_threshold=70\n").threshold, 70);
    assert_int_equal(lvm_parse_settings("\tthin_pool_autoextend_threshold=100\n").threshold, 0);
    assert_int_equal(lvm_parse_settings("\tsnapshot_autoextend_threshold=70\n").threshold, 0);
}

static void only_the_pools_volumes_count(void **unused)
{
    static const char *const pools[] = {"pool", "pool2", ""};
    struct lvm_listing l = {0};
    uint64_t reserved = 0, inactive = 0;
    struct vi_rng rng;
    char line[200];

    (void)unused;
    lvm_parse_volume(&l, "  8192 2040 1000 0", "pool");
    assert_int_equal(l.extent, 0);

    vi_rng_seed(&rng, 7);
    for (int i = 0; i < 2000; i++) {
        unsigned size = vi_rng_below(&rng, 1U << 31), in = vi_rng_below(&rng, 3),
                 left = vi_rng_below(&rng, 1020);
        bool active = vi_rng_below(&rng, 2), ours = vi_rng_below(&rng, 2);

        snprintf(line, sizeof line, "  8192 2040 %u   1 %u Vwi-%c-tz-- %s %s ", left, size,
                 active ? 'a' : '-', ours ? "violin.web.0123.disk" : "mine", pools[in]);
        lvm_parse_volume(&l, line, "pool");
        reserved += in ? 0 : size;
        inactive += !in && ours && !active;
        assert_int_equal(l.group.area_size - l.group.area_used, left);
    }
    assert_int_equal(l.reserved, reserved);
    assert_int_equal(l.group.inactive, inactive);
    assert_true(l.extent == 8192 && l.group.missing_drives == 1);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_filter_of_the_operator_is_replaced),
        cmocka_unit_test(a_threshold_of_100_is_none),
        cmocka_unit_test(only_the_pools_volumes_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
