/* Options that take a time: their bounds, errors and warnings. dates.h reads the texts. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "peer/client/cli/command.h"
#include "peer/client/cli/dates.h"

#define DAY 86400

static bool whole_seconds(double s, unsigned days, uint64_t *seconds)
{
    if (s < 0.5 || s > (double)days * DAY)
        return false;
    *seconds = (uint64_t)(s + 0.5);
    return true;
}

/* Scripts rely on what these durations mean. of_days: the option is about days or months. */
static void warn_if_misleading(const char *what, const char *text, bool of_days)
{
    size_t digits = strspn(text, "0123456789");
    const char *unit = text + digits + strspn(text + digits, " ");
    bool looks_like_date =
        (digits == 4 || digits == 6 || digits == 8) && !strncmp(text, "20", 2) && text[2] != '0';

    if (!unit[0] && (of_days || looks_like_date))
        fprintf(stderr,
                "violin: warning: %s takes `%s` as seconds: write days like 30d, and a date like "
                "2027-06-30\n",
                what, text);
    else if (of_days && !strcmp(unit, "m"))
        fprintf(stderr, "violin: warning: %s takes `%s` as minutes: write months like %.*smo\n",
                what, text, (int)digits, text);
}

/* The host's zone may not be that of the person who types. */
static void show_point(const char *what, double at)
{
    const msgpack_object value = {.type = MSGPACK_OBJECT_FLOAT64, .via.f64 = at};
    char text[DATE_TEXT_MAX];

    if (isatty(STDERR_FILENO))
        fprintf(stderr, "%s is %s\n", what, cli_format_value(&value, CLI_DATE, text, sizeof text));
}

/* ---- the past ---- */

/* "2h", "-2h" or "2h ago". A large number alone counts from 1970. */
static bool read_ago(const char *text, time_t now, uint64_t *seconds)
{
    char copy[DATE_TEXT_MAX];
    double s;
    if (strlen(text) >= sizeof copy)
        return false;

    size_t n = (size_t)snprintf(copy, sizeof copy, "%s", text + (text[0] == '-'));
    if (n > 4 && !strcasecmp(copy + n - 4, " ago"))
        copy[n - 4] = 0;
    return date_read_duration(copy, true, now, &s) && whole_seconds(s, 3660, seconds);
}

bool cli_since(const char *what, const char *text, uint64_t *seconds)
{
    time_t now = time(NULL);
    struct date_span at;
    if (!text)
        return true;

    if (read_ago(text, now, seconds)) {
        warn_if_misleading(what, text, false);
        return true;
    }
    if (date_read(text, true, now, &at) && at.first <= (double)now + 1) {
        *seconds = (uint64_t)fmax((double)now - at.first, 1);
        show_point(what, at.first);
        return true;
    }
    cli_usage("`%s` is not allowed for %s: use a time that is over, like 90m, 7d, 18:30, yesterday "
              "or \"2026-12-21 18:30\"",
              text, what);
    return false;
}

bool cli_day(const char *what, const char *text, bool last, char out[CLI_DAY_TEXT])
{
    time_t at = time(NULL);
    struct date_span span;
    struct tm tm = {0};
    uint64_t ago;
    if (!text)
        return true;

    const char *end = strptime(text, "%Y-%m-%d", &tm);
    if (end && !*end) /* the peer says if there is no such day */
        return strftime(out, CLI_DAY_TEXT, "%Y-%m-%d", &tm) > 0;

    if (read_ago(text, at, &ago)) {
        warn_if_misleading(what, text, true);
        at -= (time_t)ago;
    } else if (date_read(text, true, at, &span)) {
        at = (time_t)(last ? span.last : span.first);
    } else {
        cli_usage("`%s` is not allowed for %s: use a day or a month, like 2026-12-21, 2026-12, "
                  "yesterday or 30d",
                  text, what);
        return false;
    }
    return localtime_r(&at, &tm) && strftime(out, CLI_DAY_TEXT, "%Y-%m-%d", &tm) > 0;
}

bool cli_is_month(const char *text)
{
    struct date_span span;
    return date_read(text, true, time(NULL), &span) && span.last - span.first > 27 * DAY;
}

/* ---- the future ---- */

/* "2h" or "in 2h". */
static bool read_ahead(const char *text, time_t now, unsigned days, uint64_t *seconds)
{
    double s;

    text += strncasecmp(text, "in ", 3) ? 0 : 3;
    return date_read_duration(text, false, now, &s) && whole_seconds(s, days, seconds);
}

static bool read_time_left(const char *what, const char *text, unsigned days, uint64_t *seconds)
{
    struct timespec now;
    struct date_span at;

    clock_gettime(CLOCK_REALTIME, &now);
    if (read_ahead(text, now.tv_sec, days, seconds)) {
        warn_if_misleading(what, text, false);
        return true;
    }
    if (!date_read(text, false, now.tv_sec, &at))
        return false;

    /* The peer counts from the moment when it is asked, up to 0.1 s from now. Whole seconds from
     * then on must end within the second that was typed, because that is what it shows. */
    show_point(what, at.first);
    return whole_seconds(ceil(at.first - (double)now.tv_sec - (double)now.tv_nsec / 1e9 - 0.1),
                         days, seconds);
}

bool cli_duration(const char *what, const char *text, unsigned days, uint64_t *seconds)
{
    if (!text || read_time_left(what, text, days, seconds))
        return true;
    cli_usage("`%s` is not allowed for %s: use a time like 90s, 30m, 12h or 7d, at most %ud", text,
              what, days);
    return false;
}

bool cli_until(const char *what, const char *text, unsigned days, uint64_t *seconds)
{
    if (!text || read_time_left(what, text, days, seconds))
        return true;
    cli_usage("`%s` is not allowed for %s: use a time to come, like 30m, 2h, 18:30, tomorrow or "
              "\"2026-12-24 18:30\", at most %ud away",
              text, what, days);
    return false;
}

bool cli_end_date(const char *what, const char *text, unsigned days, uint64_t *at)
{
    time_t now = time(NULL);
    struct date_span span;
    uint64_t left;

    if (date_read(text, false, now, &span) && whole_seconds(span.last - (double)now, days, &left)) {
        *at = (uint64_t)span.last;
        return true;
    }
    if (read_ahead(text, now, days, &left)) {
        warn_if_misleading(what, text, true);
        *at = (uint64_t)now + left;
        return true;
    }
    cli_usage("`%s` is not allowed for %s: use a time to come, like 90d, \"6 months\", 2027-06-30 "
              "or \"June 2027\", at most %ud away",
              text, what, days);
    return false;
}
