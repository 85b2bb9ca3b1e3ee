/* Times and durations as people write them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/client/cli/command.h"
#include "peer/client/cli/dates.h"
#include "tests/unit/unit.h"

static bool since(const char *text, double *ago)
{
    uint64_t s = 0;
    bool ok = cli_since("it", text, &s);
    *ago = (double)s;
    return ok;
}

static void assert_ago(const char *text, double seconds)
{
    double ago;
    if (!since(text, &ago) || ago < seconds - 3 || ago > seconds + 3)
        fail_msg("`%s` is %.0f s ago, not %.0f", text, ago, seconds);
}

/* Each form of one moment, in three zones, one of them with summer time. */
static void test_points(void **unused)
{
    static const char *const forms[] = {"%Y-%m-%d %H:%M:%S",
                                        "%Y-%m-%dT%H:%M:%S",
                                        "%d.%m.%Y %H:%M:%S",
                                        "%d %b %Y %H:%M:%S",
                                        "%b %d %H:%M:%S",
                                        "@%s",
                                        "%s",
                                        "%Y-%m-%dT%H:%M:%S%z"};
    static const char *const zones[] = {"UTC", "Europe/Berlin", "America/St_Johns"};
    static const int ago[] = {60, 3 * 3600, 40 * 86400, 200 * 86400};
    (void)unused;
    for (unsigned z = 0; z < 3; z++) {
        setenv("TZ", zones[z], 1);
        tzset();
        for (unsigned i = 0; i < sizeof ago / sizeof *ago; i++)
            for (unsigned f = 0; f < sizeof forms / sizeof *forms; f++) {
                time_t at = time(NULL) - ago[i];
                char text[64];
                assert_true(strftime(text, sizeof text, forms[f], localtime(&at)));
                assert_ago(text, ago[i]);
            }
    }
}

static void test_days(void **unused)
{
    time_t now = time(NULL), other;
    struct tm tm;
    char text[64];
    (void)unused;
    setenv("TZ", "UTC", 1);
    tzset();
    assert_ago("today", (double)(now % 86400));
    assert_ago("Yesterday", (double)(now % 86400 + 86400));
    assert_ago("yesterday 18:30", (double)(now % 86400 + 86400 - 18 * 3600 - 30 * 60));
    other = now - 3600; /* a time of day alone is the latest one */
    (void)!strftime(text, sizeof text, "%H:%M:%S", gmtime_r(&other, &tm));
    assert_ago(text, 3600);
    other = now + 3600;
    (void)!strftime(text, sizeof text, "%H:%M:%S", gmtime_r(&other, &tm));
    assert_ago(text, 86400 - 3600);
}

static void test_durations(void **unused)
{
    static const struct {
        const char *text;
        uint64_t seconds;
    } t[] = {{"90", 90},           {"90s", 90},
             {"30m", 1800},        {"1h30m", 5400},
             {"2 days", 172800},   {"1.5h", 5400},
             {"1,5 h", 5400},      {"1 week", 604800},
             {"90 MINUTES", 5400}, {"1 day 2 hours", 93600},
             {"7d", 604800},       {"2 hrs", 7200}};
    static const char *const wrong[] = {"",      "0",      "-5",      "1x", "h",
                                        "1h 5",  "1h -5m", "1,500 s", "5M", "1 2",
                                        "1..5h", "400d",   "1e3",     " ",  "99999999999999999999"};
    uint64_t s;
    (void)unused;
    for (unsigned i = 0; i < sizeof t / sizeof *t; i++) {
        s = 0;
        assert_true(cli_duration("it", t[i].text, 366, &s));
        assert_int_equal(s, t[i].seconds);
    }
    for (unsigned i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        s = 5;
        if (cli_duration("it", wrong[i], 366, &s))
            fail_msg("`%s` is %llu s", wrong[i], (unsigned long long)s);
        assert_int_equal(s, 5);
    }
    assert_ago("2h ago", 7200);
    assert_ago("-2h", 7200);
}

static void test_until(void **unused)
{
    time_t now = time(NULL), at = now + 5400;
    struct tm tm;
    char text[64];
    uint64_t s = 0;
    (void)unused;
    setenv("TZ", "UTC", 1);
    tzset();
    (void)!strftime(text, sizeof text, "%H:%M:%S", gmtime_r(&at, &tm));
    assert_true(cli_until("it", text, 366, &s) && s > 5396 && s < 5404);
    assert_true(cli_until("it", "tomorrow", 366, &s) && s <= 86400);
    assert_true(cli_until("it", "2h", 366, &s) && s == 7200);
    assert_false(cli_until("it", "yesterday", 366, &s));
    assert_false(cli_until("it", "2199-01-01", 366, &s));
}

static void test_no_times(void **unused)
{
    static const char *const wrong[] = {"tomorrow",   "31.2.2026",   "2026-02-29", "2026-13-01",
                                        "25:00",      "18:60",       "12/24/2026", "2026-13",
                                        "2999-01-01", "yesterday 1", "18:30 mars", "18:30+99:00",
                                        "@",          "now or so",   "Dec 32"};
    double ago;
    (void)unused;
    for (unsigned i = 0; i < sizeof wrong / sizeof *wrong; i++)
        if (since(wrong[i], &ago))
            fail_msg("`%s` is %.0f s ago", wrong[i], ago);
}

#define NOW 1801396800 /* Sunday, 31 January 2027, at noon in UTC */

static void assert_point(double at, const char *day, const char *clock)
{
    char has[64], wanted[64];

    assert_true(strftime(has, sizeof has, "%F %T", localtime(&(time_t){(time_t)at})));
    snprintf(wanted, sizeof wanted, "%s %s", day, clock);
    assert_string_equal(has, wanted);
}

static void assert_days(const char *text, bool past, const char *first, const char *last)
{
    struct date_span span = {0};

    if (!date_read(text, past, NOW, &span))
        fail_msg("`%s` is refused", text);
    assert_point(span.first, first, "00:00:00");
    assert_point(span.last, last, "23:59:59");
}

static void test_days_and_months(void **unused)
{
    double s;
    (void)unused;
    setenv("TZ", "Europe/Berlin", 1);
    tzset();

    assert_days("Dec 2026", true, "2026-12-01", "2026-12-31");
    assert_days("december", true, "2026-12-01", "2026-12-31");
    assert_days("last month", true, "2026-12-01", "2026-12-31");
    assert_days("2028-02", false, "2028-02-01", "2028-02-29");
    assert_days("Friday", true, "2027-01-29", "2027-01-29");
    assert_days("Friday", false, "2027-02-05", "2027-02-05");
    assert_days("Jan 31", true, "2027-01-31", "2027-01-31");
    assert_days("30 June", false, "2027-06-30", "2027-06-30");

    assert_true(date_read_duration("1 month", false, NOW, &s));
    assert_point(NOW + s, "2027-02-28", "13:00:00");
    assert_true(date_read_duration("1y", true, NOW, &s));
    assert_point(NOW - s, "2026-01-31", "13:00:00");
}

static void test_any_day_in_any_form(void **unused)
{
    static const char *const forms[] = {"%F",         "%Y/%m/%d",  "%d.%m.%y",
                                        "%B %-d, %Y", "%-d %B %Y", "%d-%b-%Y"};
    unsigned seed = 1;
    (void)unused;

    for (unsigned i = 0; i < 600; i++) {
        time_t at = NOW + (time_t)(rand_r(&seed) % 8000 - 4000) * 86400;
        char day[32], text[64];

        assert_true(strftime(day, sizeof day, "%F", localtime(&at)));
        assert_true(strftime(text, sizeof text, forms[i % 6], localtime(&at)));
        assert_days(text, at < NOW, day, day);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_points),
        cmocka_unit_test(test_days),
        cmocka_unit_test(test_durations),
        cmocka_unit_test(test_until),
        cmocka_unit_test(test_no_times),
        cmocka_unit_test(test_days_and_months),
        cmocka_unit_test(test_any_day_in_any_form),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
