/* Durations, dates and times as people write them. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "peer/base/array.h"
#include "peer/client/cli/command.h"

#define DAY 86400

/* ---- durations ---- */

/* "90s", "1h30m", "2 days" or "1.5h"; a number alone is seconds. */
static bool read_duration(const char *text, double *seconds)
{
    return config_number(text, "s", NULL, seconds) == CONFIG_NUMBER;
}

static bool whole_seconds(double s, unsigned days, uint64_t *seconds)
{
    if (s < 0.5 || s > (double)days * DAY)
        return false;
    *seconds = (uint64_t)(s + 0.5);
    return true;
}

bool cli_duration(const char *what, const char *text, unsigned days, uint64_t *seconds)
{
    double s;
    if (!text || (read_duration(text, &s) && whole_seconds(s, days, seconds)))
        return true;
    cli_usage("`%s` is not allowed for %s: use a time like 90s, 30m, 12h or 7d, at most %ud", text,
              what, days);
    return false;
}

/* ---- points in time ---- */

/* Reads "", "Z", "UTC", "+01:00" or "+0100" to the end. *local: there is nothing. */
static bool read_zone(const char *p, bool *local, long *offset)
{
    int sign = *p == '-' ? -1 : 1;
    unsigned hours, minutes;
    char end;
    *offset = 0;
    *local = !*p;
    if (!*p || !strcasecmp(p, "Z") || !strcasecmp(p, "UTC") || !strcasecmp(p, "GMT"))
        return true;
    if ((*p != '+' && *p != '-') || strspn(p + 1, "0123456789:") != strlen(p + 1) ||
        (sscanf(p + 1, "%2u:%2u%c", &hours, &minutes, &end) != 2 &&
         sscanf(p + 1, "%2u%2u%c", &hours, &minutes, &end) != 2) ||
        hours > 14 || minutes > 59)
        return false;
    *offset = sign * (long)(hours * 3600 + minutes * 60);
    return true;
}

/* Reads "18:30", "18:30:05" or "18:30:05.123", and what may follow, into *tm. "" is midnight. */
static bool read_clock(const char *p, struct tm *tm, bool *local, long *offset)
{
    const char *end;
    tm->tm_hour = tm->tm_min = tm->tm_sec = 0;
    *local = true;
    *offset = 0;
    p += *p == 'T' || *p == ',';
    p += strspn(p, " ");
    if (!*p)
        return true;
    end = strptime(p, "%H:%M", tm);
    if (end && *end == ':')
        end = strptime(p, "%H:%M:%S", tm);
    if (!end)
        return false;
    if (*end == '.' || *end == ',')
        end += 1 + strspn(end + 1, "0123456789");
    end += strspn(end, " ");
    return read_zone(end, local, offset);
}

static bool is_day(const struct tm *tm)
{
    static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int year = tm->tm_year + 1900;
    bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    return tm->tm_mday >= 1 && tm->tm_mday <= days[tm->tm_mon] + (leap && tm->tm_mon == 1);
}

/* A word, a date, or nothing (which is today), before the time of day. *step: how far the next
 * point in time is that the text could mean, in days; 0: it is the only one. */
static const char *read_day(const char *p, struct tm *tm, int *step)
{
    static const struct {
        const char *word;
        int days;
    } words[] = {{"today", 0}, {"yesterday", -1}, {"tomorrow", 1}};
    static const struct {
        const char *format;
        int step;
    } dates[] = {
        {"%Y-%m-%d", 0}, {"%d.%m.%Y", 0}, {"%d %b %Y", 0}, {"%b %d %Y", 0}, {"%b %d", 365}};
    struct tm today = *tm;
    *step = 0;
    for (unsigned i = 0; i < 3; i++)
        if (!strncasecmp(p, words[i].word, strlen(words[i].word))) {
            tm->tm_mday += words[i].days;
            return p + strlen(words[i].word);
        }
    for (unsigned i = 0; i < ARRAY_SIZE(dates); i++) {
        const char *end;
        *tm = today;
        end = strptime(p, dates[i].format, tm);
        /* "Dec 21 17:30" begins like "Dec 21 2026", and 17 would be its year. */
        if (end && *end != ':' && !strspn(end, "0123456789") && is_day(tm)) {
            *step = dates[i].step;
            return end;
        }
    }
    *tm = today;
    *step = 1;
    return strspn(p, "0123456789") && strchr(p, ':') ? p : NULL;
}

/* The point in time that a text means. past: the latest before now, else the first after it. */
static bool read_point(const char *text, bool past, time_t now, double *at)
{
    struct tm tm, moved;
    bool local;
    long offset;
    int step;
    char *end;
    *at = strtod(text, &end);
    if (end != text && !*end && *at >= 1e9) /* seconds since 1970, like `at` in JSON */
        return true;
    if (text[0] == '@' && strspn(text + 1, "0123456789.") == strlen(text + 1) && text[1]) {
        *at = strtod(text + 1, NULL);
        return true;
    }
    if (!localtime_r(&now, &tm))
        return false;
    text = read_day(text, &tm, &step);
    if (!text || !read_clock(text, &tm, &local, &offset))
        return false;
    for (int i = 0; i < 2; i++) {
        moved = tm;
        moved.tm_isdst = -1;
        if (i && step == 1)
            moved.tm_mday += past ? -1 : 1;
        else if (i)
            moved.tm_year += past ? -1 : 1;
        *at = (double)(local ? mktime(&moved) : timegm(&moved) - offset);
        if (step == 0 || (past ? *at <= (double)now : *at > (double)now))
            break;
    }
    return true;
}

bool cli_since(const char *what, const char *text, uint64_t *seconds)
{
    time_t now = time(NULL);
    char copy[64];
    size_t n;
    double s, at;
    if (!text)
        return true;
    snprintf(copy, sizeof copy, "%s", text + (text[0] == '-'));
    n = strlen(copy);
    if (n > 4 && !strcasecmp(copy + n - 4, " ago"))
        copy[n - 4] = 0;
    if (strlen(text) < sizeof copy) {
        if (read_duration(copy, &s) && whole_seconds(s, 366, seconds))
            return true;
        if (read_point(text, true, now, &at) && at <= (double)now + 1) {
            s = (double)now - at;
            *seconds = s < 1 ? 1 : (uint64_t)s;
            return true;
        }
    }
    cli_usage("`%s` is not allowed for %s: use a time that is over, like 90m, 7d, 18:30, yesterday "
              "or \"2026-12-21 18:30\"",
              text, what);
    return false;
}

bool cli_until(const char *what, const char *text, unsigned days, uint64_t *seconds)
{
    struct timespec now;
    double s, at;
    clock_gettime(CLOCK_REALTIME, &now);
    if (!text || (read_duration(text, &s) && whole_seconds(s, days, seconds)))
        return true;
    if (strlen(text) < 64 && read_point(text, false, now.tv_sec, &at)) {
        /* The peer counts from the moment when it is asked, up to 0.1 s from now. Whole seconds
         * from then on must end within the second that was typed, because that is what it shows. */
        s = ceil(at - (double)now.tv_sec - (double)now.tv_nsec / 1e9 - 0.1);
        if (whole_seconds(s, days, seconds))
            return true;
    }
    cli_usage("`%s` is not allowed for %s: use a time to come, like 30m, 2h, 18:30, tomorrow or "
              "\"2026-12-24 18:30\", at most %ud away",
              text, what, days);
    return false;
}

bool cli_end_date(const char *what, const char *text, unsigned days, uint64_t *at)
{
    time_t now = time(NULL);
    char whole_day[80];
    uint64_t left;
    double point;

    snprintf(whole_day, sizeof whole_day, "%.64s 23:59:59", text);
    if (text[0] &&
        (read_point(whole_day, false, now, &point) || read_point(text, false, now, &point)) &&
        whole_seconds(point - (double)now, days, &left)) {
        *at = (uint64_t)point;
        return true;
    }
    if (!cli_until(what, text, days, &left))
        return false;
    *at = (uint64_t)now + left;
    return true;
}
