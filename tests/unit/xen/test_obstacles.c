/* A guest's obstacles: all are kept in order, also with odd texts, and what has no room is counted.
 */
#include <string.h>

#include "peer/base/rng.h"
#include "tests/unit/unit.h"
#include "xen/hypervisor.h"

static void test_in_order(void **unused)
{
    struct hv_guest g = {0};
    struct obstacle o;
    (void)unused;
    obstacles_allow_elsewhere(&g.obstacles, "vif-scripts", "vif-own", "its script");
    hv_guest_judge(&g);
    assert_true(g.movable);
    assert_string_equal(g.why_not, "");

    obstacles_allow(&g.obstacles, "disk-adopt", "/dev/vg0", "disk %s", "xvda");
    obstacles_allow(&g.obstacles, "disk-adopt", "/dev/vg0", "disk %s", "xvda");
    obstacles_add(&g.obstacles, NULL, "a\tb\nc");
    hv_guest_judge(&g);
    assert_false(g.movable);
    assert_string_equal(g.why_not, "disk xvda; add /dev/vg0 to `disk-adopt`");

    assert_true(obstacles_at(&g.obstacles, 0, &o) && o.elsewhere);
    assert_true(obstacles_at(&g.obstacles, 1, &o) && !o.elsewhere);
    assert_string_equal(o.setting, "disk-adopt");
    assert_string_equal(o.value, "/dev/vg0");
    assert_true(obstacles_at(&g.obstacles, 2, &o));
    assert_string_equal(o.what, "a?b?c");
    assert_string_equal(o.remedy, "");
    assert_false(obstacles_at(&g.obstacles, 3, &o));
}

/* Root pastes the value into violin.conf, where it must not mean anything else. */
static void test_odd_values(void **unused)
{
    static const char *const odd[] = {"/a\", \"/", "/a\nuser = root", "/${HOME}", "/a\\", "/a ",
                                      ""};
    (void)unused;
    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++) {
        struct obstacles all = {0};
        struct obstacle o;
        obstacles_allow(&all, "disk-adopt", odd[i], "its disk");
        assert_true(obstacles_at(&all, 0, &o) && obstacles_any(&all));
        assert_string_equal(o.setting, "");
    }
}

static void test_too_many(void **unused)
{
    struct obstacles all = {0};
    struct obstacle o;
    unsigned kept = 0;
    (void)unused;
    for (unsigned i = 0; i < 100; i++)
        obstacles_add(&all, "a remedy", "%3u%*s", i, (int)(i * 7 % 400), "");
    while (obstacles_at(&all, kept, &o)) {
        assert_string_equal(o.remedy, "a remedy");
        kept++;
    }
    assert_true(kept > 8 && all.left_out > 0);
    assert_int_equal(kept + all.left_out, 100);
}

static void test_transient(void **unused)
{
    struct obstacles all = {0};
    (void)unused;
    obstacles_allow_elsewhere(&all, "vnc-listen", "::", "its screen listens on ::");
    assert_false(obstacles_transient(&all));
    obstacles_add_transient(&all, "%s has not been read yet", "/boot/vmlinuz");
    assert_true(obstacles_transient(&all) && obstacles_any(&all));
    obstacles_add(&all, NULL, "it has a PCI device");
    assert_false(obstacles_transient(&all));
}

/* The peer reads whatever text the agent sends. */
static void test_any_text(void **unused)
{
    struct vi_rng rng;
    (void)unused;
    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 300; round++) {
        struct obstacles all = {0};
        struct obstacle o;
        char first[96];
        unsigned rare = 2 + vi_rng_below(&rng, 600), n = 0;
        for (unsigned i = vi_rng_below(&rng, OBSTACLES_TEXT); i-- > 0;)
            all.text[i] = vi_rng_below(&rng, rare) ? 'e' : "\t\n"[vi_rng_below(&rng, 2)];
        for (; n < 50 && obstacles_at(&all, n, &o); n++)
            assert_null(strpbrk(o.what, "\t\n"));
        obstacles_first(&all, first, sizeof first);
        assert_true(obstacles_any(&all) || !first[0]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_in_order), cmocka_unit_test(test_odd_values),
        cmocka_unit_test(test_too_many), cmocka_unit_test(test_transient),
        cmocka_unit_test(test_any_text)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
