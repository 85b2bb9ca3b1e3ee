/* The forms of a `run-time`, in files and on the command line. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/client/commands/env/file.h"
#include "tests/unit/unit.h"

#define REFUSED ENVFILE_UNSAID

enum { MINUTE = 60, HOUR = 3600, DAY = 86400 };

static struct envfile file;
static char why[300];

static uint64_t as_option(const char *text)
{
    envfile_defaults(&file);
    int err = envfile_set_option(&file, "run-time", text, why, sizeof why);
    assert_int_equal(err != 0, file.run_time_s == REFUSED);
    return file.run_time_s;
}

static uint64_t in_file(const char *value)
{
    char text[100];

    snprintf(text, sizeof text, "name = j\nrun-time = %s\n", value);
    return envfile_parse(&file, text, strlen(text), "j.env", why, sizeof why) ? REFUSED
                                                                              : file.run_time_s;
}

static void test_times_mean_what_they_mean_to_slurm(void **state)
{
    static const struct {
        const char *text;
        uint64_t s;
    } times[] = {{"30:15", 30 * MINUTE + 15},
                 {"90:00", 90 * MINUTE},
                 {"02:00:00", 2 * HOUR},
                 {"48:08:09", 2 * DAY + 8 * MINUTE + 9},
                 {"2-12", 60 * HOUR},
                 {"1-0:30", DAY + 30 * MINUTE},
                 {"1-12:00:01", 36 * HOUR + 1},
                 {"365-00:00:00", 365 * DAY},
                 {"UNLIMITED", 365 * DAY},
                 {"infinite", 365 * DAY},
                 {"1h30m", 90 * MINUTE},
                 {"0", 0},
                 {"00:00:00", 0}};
    static const char *const wrong[] = {"1:2:3:4",
                                        "1-2:3:4:5",
                                        "1-2-3",
                                        "1:2-3",
                                        "1-",
                                        "-1",
                                        ":30",
                                        "1::2",
                                        "1:",
                                        "1:30h",
                                        "1.5:00",
                                        "365-00:00:01",
                                        "18446744073709551617:00"};
    (void)state;

    for (unsigned i = 0; i < ARRAY_SIZE(times); i++) {
        assert_int_equal(as_option(times[i].text), times[i].s);
        assert_int_equal(in_file(times[i].text), times[i].s);
    }
    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_int_equal(as_option(wrong[i]), REFUSED);
}

static void test_a_bare_number_is_seconds_only_in_a_file(void **state)
{
    (void)state;

    assert_int_equal(in_file("1440"), 1440);
    assert_int_equal(as_option("1440"), REFUSED);
    assert_non_null(strstr(why, "`1440m` for minutes"));
}

static void test_any_time_is_read_as_squeue_prints_it(void **state)
{
    unsigned seed = 95;
    (void)state;

    for (int i = 0; i < 1000; i++) {
        unsigned s = (unsigned)rand_r(&seed) % (365 * DAY) >> i % 20;
        char text[40];
        if (s >= DAY)
            snprintf(text, sizeof text, "%u-%02u:%02u:%02u", s / DAY, s / HOUR % 24,
                     s / MINUTE % 60, s % 60);
        else if (s >= HOUR)
            snprintf(text, sizeof text, "%u:%02u:%02u", s / HOUR, s / MINUTE % 60, s % 60);
        else
            snprintf(text, sizeof text, "%u:%02u", s / MINUTE, s % 60);
        assert_int_equal(as_option(text), s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_times_mean_what_they_mean_to_slurm),
        cmocka_unit_test(test_a_bare_number_is_seconds_only_in_a_file),
        cmocka_unit_test(test_any_time_is_read_as_squeue_prints_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
