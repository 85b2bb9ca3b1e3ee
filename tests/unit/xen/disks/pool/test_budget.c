/* What a pool may promise, in real sizes. */
#include <string.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/disks/pool/budget.h"

#define GIB ((uint64_t)1 << 21) /* sectors */
#define TIB (GIB << 10)

static void metadata_bound_what_is_promised(void **unused)
{
    struct pool_budget b = {.size = 100 * TIB, .metadata_size = 12 * GIB, .reserved = 20 * TIB};

    (void)unused;
    pool_set_limit(&b, 99 * TIB, 128, 0);
    assert_int_equal(pool_room(&b, 0), 0);
    assert_int_equal(pool_room(&b, 5 * TIB), TIB);

    pool_set_limit(&b, 99 * TIB, 2048, 10000);
    assert_int_equal(pool_room(&b, 0), (101 * 99 - 20) * TIB);
    b.health = POOL_FULL;
    assert_int_equal(pool_room(&b, TIB), 0);
}

static void only_a_pool_that_can_fill_up_warns(void **unused)
{
    struct pool_budget b = {"vg/p", .size = 100 * GIB, .used = 94 * GIB, .metadata_size = GIB,
                            .reserved = 95 * GIB};
    char text[256];

    (void)unused;
    assert_false(pool_warning(&(struct pool_budget){0}, text, sizeof text));
    pool_set_limit(&b, 95 * GIB, 128, 0);
    assert_false(pool_warning(&b, text, sizeof text) || pool_is_tight(&b));

    b.reserved++;
    assert_true(pool_warning(&b, text, sizeof text) && strstr(text, "94 %") && pool_is_tight(&b));
    b.used = GIB;
    assert_true(pool_warning(&b, text, sizeof text) && strstr(text, "disk-overcommit"));
    b.metadata_used = GIB / 8 * 7;
    assert_true(pool_warning(&b, text, sizeof text) && strstr(text, "+1024M vg/p"));
    assert_false(pool_is_tight(&b));
}

/* LVM's usual area is 1 MiB, and has to hold two copies of the metadata. */
static void the_metadata_area_bounds_the_points(void **unused)
{
    struct pool_budget b = {"vg/p", .size = GIB, .metadata_size = GIB,
                            .group = {.area_size = 1020}};
    char text[256];

    (void)unused;
    pool_set_limit(&b, GIB, 128, 0);
    assert_true(pool_takes_points(&b));
    assert_in_range(pool_volumes_for_points(&b), 1050, 1100);

    b.group.area_used = 900;
    assert_false(pool_takes_points(&b));
    assert_int_equal(pool_volumes_for_points(&b), 0);
    assert_true(pool_refuse_point(&b, text, sizeof text) && strstr(text, "metadata area"));
}

static void expect(const struct pool_budget *b, const char *state, const char *advice)
{
    char text[256];

    assert_string_equal(pool_state_name(b), state);
    assert_true(pool_warning(b, text, sizeof text));
    assert_non_null(strstr(text, advice));
}

static void the_most_pressing_state_is_named(void **unused)
{
    struct pool_budget b = {"my-vg/p", .size = 100 * GIB, .used = 63 * GIB, .metadata_size = GIB,
                            .group = {.area_size = 1000, .area_used = 799}};

    (void)unused;
    pool_set_limit(&b, 95 * GIB, 128, 0);
    assert_false(pool_warning(&b, NULL, 0));

    b.group.area_used++;
    expect(&b, "ok", "my-vg is 80 % full");
    b.group.inactive = 1;
    expect(&b, "ok", "`vgchange -ay my-vg`");
    b.group.area_used = 999;
    expect(&b, "refusing", "99 % full");
    b.group.threshold = 50;
    expect(&b, "refusing", "`lvextend -L +40961M my-vg/p`");
    b.group.missing_drives = 1;
    expect(&b, "refusing", "`vgreduce --removemissing my-vg`");

    b.pinned = true;
    expect(&b, "refusing", "my--vg-p-tpool 0 release");
    assert_int_equal(pool_room(&b, 0), 32 * GIB);

    b = (struct pool_budget){.health = POOL_UNLISTED, .stalled = "lvcreate has stalled"};
    expect(&b, "stalled", b.stalled);
}

static void no_name_is_an_option_or_another_path(void **unused)
{
    char name[POOL_NAME], text[7] = "";
    struct vi_rng rng;

    (void)unused;
    assert_true(pool_name_parse(name, "/dev/vg-0/a.b"));
    assert_string_equal(name, "vg-0/a.b");
    assert_false(pool_name_parse(name, "/dev/mapper/vg-pool"));

    vi_rng_seed(&rng, 1);
    for (int round = 0; round < 10000; round++) {
        for (size_t i = 0; i < sizeof text - 1; i++)
            text[i] = "ab/-.\" "[vi_rng_below(&rng, 8)];
        if (!pool_name_parse(name, text))
            continue;

        const char *pool = strchr(name, '/') + 1;
        assert_true(strspn(name, "ab") && strspn(pool, "ab") && !strchr(pool, '/') &&
                    !strpbrk(name, "\" "));
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(metadata_bound_what_is_promised),
        cmocka_unit_test(only_a_pool_that_can_fill_up_warns),
        cmocka_unit_test(the_metadata_area_bounds_the_points),
        cmocka_unit_test(the_most_pressing_state_is_named),
        cmocka_unit_test(no_name_is_an_option_or_another_path),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
