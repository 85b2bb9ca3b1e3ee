/* What `violin guest set` has changed: its line, and the description that follows from it. */
#include <string.h>

#include "peer/base/rng.h"
#include "peer/common/keeper/settings.h"
#include "tests/unit/unit.h"

static struct hv_description with(const char *options)
{
    struct hv_description d = {.uuid.b = {1},
                               .name = "g",
                               .vcpus = 4,
                               .target_kb = 65536,
                               .max_kb = 131072,
                               .weight = 256,
                               .cap = 400};
    strcpy(d.options, options);
    return d;
}

static void options_give_way(void **state)
{
    struct hv_description d = with("vcpus=0-2\n~set=32,0,2,2\non_crash=coredump_destroy\nnx=0\n");
    (void)state;
    guest_settings_apply(&d);
    assert_string_equal(d.options, "nx=0\n~set=32,0,2,2\n");
    assert_true(d.target_kb == 32768 && d.max_kb == 131072 && d.vcpus == 2 && d.cap == 200);
    assert_int_equal(d.on_crash, HV_ACT_RESTART);

    d = with("cpus=0;1;2;3\n~set=0,0,2,0\n");
    guest_settings_apply(&d);
    assert_string_equal(d.options, "cpus=0;1;2;3\nvcpus=0-1\n~set=0,0,2,0\n");
    assert_int_equal(d.vcpus, 4);
}

static void a_bad_line_changes_nothing(void **state)
{
    static const char *const bad[] = {
        "~set=\n",          "~set=32,0,0\n",  "~set=32,0,0,0,0\n",       "~set=1,0,0,0\n",
        "~set=0,0,129,0\n", "~set=0,0,0,4\n", "~set=4294967328,0,0,0\n", "~reset=32,0,0,0\n"};
    (void)state;
    for (unsigned i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct hv_description d = with(bad[i]), before = d;
        guest_settings_apply(&d);
        assert_memory_equal(&d, &before, sizeof d);
    }
}

static uint32_t unset_or(struct vi_rng *rng, uint32_t least, uint32_t most)
{
    return vi_rng_below(rng, 3) ? least + (uint32_t)vi_rng_below(rng, most - least + 1) : 0;
}

static void any_settings_are_read_again_and_give_a_valid_guest(void **state)
{
    struct hv_description d = with("cpus=0;1\n");
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 31);
    for (unsigned i = 0; i < 5000; i++) {
        struct guest_settings read,
            s = {unset_or(&rng, GUEST_MIB_MIN, GUEST_MIB_MAX),
                 unset_or(&rng, GUEST_MIB_MIN, GUEST_MIB_MAX),
                 unset_or(&rng, 1, GUEST_VCPUS_MAX),
                 unset_or(&rng, 1, 3),
                 unset_or(&rng, 1, GUEST_MIB_MAX),
                 {unset_or(&rng, 1, AUTOSTART_NO), unset_or(&rng, 1, GUEST_ORDER_MAX),
                  unset_or(&rng, 1, GUEST_DELAY_MAX)},
                 vi_rng_below(&rng, 2)};
        assert_true(guest_settings_write(&s, d.options));
        guest_settings_apply(&d);
        assert_null(hv_description_fault(&d));
        assert_true(guest_settings_read(&read, d.options));
        assert_memory_equal(&read, &s, offsetof(struct guest_settings, locked));
        assert_int_equal(read.locked, s.locked);

        struct hv_description again = d;
        guest_settings_apply(&again);
        assert_string_equal(again.options, d.options);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(options_give_way),
        cmocka_unit_test(a_bad_line_changes_nothing),
        cmocka_unit_test(any_settings_are_read_again_and_give_a_valid_guest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
