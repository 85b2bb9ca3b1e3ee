/* The line that says what the paths of a guest's file have meant. */
#include <string.h>

#include "peer/base/rng.h"
#include "peer/common/keeper/paths.h"
#include "peer/common/keeper/settings.h"
#include "tests/unit/unit.h"

static void any_paths_go_with_the_settings(void **state)
{
    struct vi_rng rng;
    (void)state;

    vi_rng_seed(&rng, 74);
    for (unsigned round = 0; round < 500; round++) {
        char from[HV_OPTIONS_MAX] = "nx=0\n", to[HV_OPTIONS_MAX] = "";
        struct guest_paths written = {0}, read;

        for (unsigned n = vi_rng_below(&rng, GUEST_PATHS_MAX + 5); n > 0; n--)
            guest_paths_add(&written, (struct guest_path){(uint32_t)vi_rng_u64(&rng),
                                                          (uint32_t)vi_rng_u64(&rng),
                                                          (uint16_t)vi_rng_u64(&rng)});
        assert_true(guest_paths_write(&written, from) && guest_paths_write(&written, from));
        guest_settings_copy(to, from);
        assert_string_equal(to, from + strlen("nx=0\n"));

        guest_paths_read(&read, to);
        assert_int_equal(read.n, written.n);
        for (const struct guest_path *p = written.all; p < written.all + written.n; p++) {
            assert_int_equal(guest_path_find(&read, p->path)->means, p->means);
            assert_int_equal(guest_path_find(&read, p->path)->host, p->host);
        }
    }
}

static void a_bad_line_is_none(void **state)
{
    static const char *const bad[] = {"~paths=0123\n", "~paths=0123456789abcdef012x\n",
                                      "~paths=0123456789abcdef0123",
                                      "x=~paths=0123456789abcdef0123\n"};
    struct guest_paths p;
    (void)state;

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        guest_paths_read(&p, bad[i]);
        assert_int_equal(p.n, 0);
    }
}

static void full_options_stay(void **state)
{
    char options[HV_OPTIONS_MAX] = "x=", before[HV_OPTIONS_MAX];
    const struct guest_paths p = {1, {{1, 2, 3}}};
    (void)state;

    memset(options + 2, 'a', HV_OPTIONS_MAX - 10);
    strcpy(before, strcat(options, "\n"));
    assert_false(guest_paths_write(&p, options));
    assert_string_equal(options, before);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(any_paths_go_with_the_settings),
                                       cmocka_unit_test(a_bad_line_is_none),
                                       cmocka_unit_test(full_options_stay)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
