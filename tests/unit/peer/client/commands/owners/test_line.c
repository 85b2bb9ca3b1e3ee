/* An owner's command line. */
#include "tests/unit/unit.h"

#include <stdlib.h>

#include "peer/base/array.h"
#include "tests/unit/peer/client/commands/owners/line_holds.h"

static void test_options_stand_anywhere(void **state)
{
    struct owner_line l;
    (void)state;

    assert_true(owner_line_parse(&l, " --env=physics resize\t8 -y\r\n"));
    assert_true(l.verb == OWNER_RESIZE && l.guests == 8 && l.yes && !l.force);
    assert_string_equal(l.env, "physics");
    assert_true(owner_line_parse(&l, "stop --help") && l.verb == OWNER_HELP);

    assert_true(owner_line_parse(&l, "violin resize physics 3") && l.guests == 3);
    assert_string_equal(l.env, "physics");
    assert_true(owner_line_parse(&l, "stop 1 --force head") && l.n_args == 2);
    assert_string_equal(l.arg[1], "head");
    assert_true(owner_line_parse(&l, "stop 1,2, 3") && l.n_args == 3);
    assert_false(owner_line_parse(&l, "resize 1,000 --yes"));
}

static void test_lists_as_slurm_writes_them(void **state)
{
    struct owner_line l;
    (void)state;

    assert_true(owner_line_parse(&l, "start job-[1-4,7],job-head --run-time 2h 9-10"));
    assert_int_equal(l.n_args, 8);
    assert_string_equal(l.arg[4], "job-7");
    assert_string_equal(l.arg[7], "10");
    assert_string_equal(l.run_time, "2h");
    assert_true(owner_line_parse(&l, "start --run-time=1-12:00:00"));
    assert_string_equal(l.run_time, "1-12:00:00");
    assert_true(owner_line_parse(&l, "snapshot 1 1-3") && l.n_args == 2);
}

static void test_what_is_refused(void **state)
{
    static const char *const lines[] = {
        "resize",      "resize +2",     "resize 4294967297", "resize 1 2", "console",
        "stop ''",     "stop a/b",      "start --force",     "show --env", "bash",
        "show\033[2J", "stop a-[1-66]", "stop a-[1",         "stop a]",    "console a-[1]"};
    struct owner_line l;
    (void)state;

    for (unsigned i = 0; i < ARRAY_SIZE(lines); i++)
        assert_false(owner_line_parse(&l, lines[i]));
}

static void test_random_lines(void **state)
{
    static const char *const parts[] = {"resize ",
                                        "console ",
                                        "usage ",
                                        "stop ",
                                        "--env",
                                        "--since ",
                                        "-y ",
                                        "=",
                                        " ",
                                        "8",
                                        "[",
                                        "]",
                                        "1-9",
                                        ",",
                                        "/",
                                        "\xff",
                                        "a-name-of-which-two-are-too-long-for-a-word"};
    unsigned seed = 1;
    (void)state;

    for (unsigned i = 0; i < 20000; i++) {
        char text[2 * OWNER_LINE_MAX] = "";
        for (int n = rand_r(&seed) % (i % 50 ? 6 : 200); n > 0; n--)
            vi_text_add(text, sizeof text, "%s", parts[(size_t)rand_r(&seed) % ARRAY_SIZE(parts)]);
        if (!owner_line_holds(text))
            fail_msg("%s", text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_options_stand_anywhere),
                                       cmocka_unit_test(test_lists_as_slurm_writes_them),
                                       cmocka_unit_test(test_what_is_refused),
                                       cmocka_unit_test(test_random_lines)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
