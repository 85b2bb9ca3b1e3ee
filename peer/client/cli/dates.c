/* See dates.h. */
#include "peer/client/cli/dates.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/array.h"
#include "peer/common/config/config.h"

#define DIGITS       "0123456789"
#define SECONDS_MOST 253402300799.0 /* the end of the year 9999 */
#define YEAR_LEAST   (1000 - 1900)  /* as in tm_year: strptime() takes 27 for the year 27 */

static bool is_day(const struct tm *tm)
{
    static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int year = tm->tm_year + 1900;
    bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    return tm->tm_mday >= 1 && tm->tm_mday <= days[tm->tm_mon] + (leap && tm->tm_mon == 1);
}

/* ---- durations ---- */

/* 0: the text is no number of months or years. */
static int months_in(const char *text)
{
    static const struct {
        const char *word;
        int months;
    } units[] = {{"mo", 1},  {"month", 1}, {"months", 1}, {"y", 12},
                 {"yr", 12}, {"year", 12}, {"years", 12}};
    size_t digits = strspn(text, DIGITS);
    const char *unit = text + digits + strspn(text + digits, " ");

    for (unsigned i = 0; digits <= 3 && i < ARRAY_SIZE(units); i++)
        if (!strcasecmp(unit, units[i].word))
            return (int)strtol(text, NULL, 10) * units[i].months;
    return 0;
}

bool date_read_duration(const char *text, bool past, time_t now, double *seconds)
{
    int months = months_in(text);
    struct tm tm;
    if (!months || !localtime_r(&now, &tm))
        return config_number(text, "s", NULL, seconds) == CONFIG_NUMBER;

    int month = (tm.tm_year + 1900) * 12 + tm.tm_mon + (past ? -months : months);
    tm.tm_year = month / 12 - 1900;
    tm.tm_mon = month % 12;
    tm.tm_isdst = -1;
    while (!is_day(&tm)) /* a month after 31 January is the end of February */
        tm.tm_mday--;

    *seconds = past ? difftime(now, mktime(&tm)) : difftime(mktime(&tm), now);
    return true;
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
    } dates[] = {{"%Y-%m-%d", 0},  {"%d.%m.%Y", 0},  {"%d %b %Y", 0}, {"%b %d %Y", 0},
                 {"%b %d, %Y", 0}, {"%d. %b %Y", 0}, {"%d-%b-%Y", 0}, {"%Y/%m/%d", 0},
                 {"%d.%m.%y", 0},  {"%b %d", 365},   {"%d %b", 365}};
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
        if (end && *end != ':' && !strspn(end, DIGITS) && tm->tm_year >= YEAR_LEAST && is_day(tm)) {
            *step = dates[i].step;
            return end;
        }
    }

    *tm = today;
    const char *after_weekday = strptime(p, "%a", tm);
    if (after_weekday) {
        int ahead = (tm->tm_wday - today.tm_wday + 7) % 7;
        tm->tm_mday += ahead;
        *step = 7;
        return after_weekday;
    }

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
        if (i && step < 365)
            moved.tm_mday += past ? -step : step;
        else if (i)
            moved.tm_year += past ? -1 : 1;
        *at = (double)(local ? mktime(&moved) : timegm(&moved) - offset);
        if (step == 0 || (past ? *at <= (double)now : *at > (double)now))
            break;
    }
    return true;
}

/* ---- whole days and months ---- */

/* Sets the year and the month of *tm, which is today at first. */
static bool read_month(const char *text, bool past, struct tm *tm)
{
    static const char *const near[] = {"last month", "this month", "next month"};
    static const char *const formats[] = {"%Y-%m", "%Y/%m", "%m/%Y", "%m.%Y", "%b %Y", "%b"};

    for (unsigned i = 0; i < ARRAY_SIZE(near); i++)
        if (!strcasecmp(text, near[i])) {
            tm->tm_mon += (int)i - 1;
            return true;
        }

    for (unsigned i = 0; i < ARRAY_SIZE(formats); i++) {
        struct tm typed = *tm;
        const char *end = strptime(text, formats[i], &typed);
        if (!end || *end || typed.tm_year < YEAR_LEAST)
            continue;

        bool is_in_other_year = past ? typed.tm_mon > tm->tm_mon : typed.tm_mon < tm->tm_mon;
        if (!strchr(formats[i], 'Y') && is_in_other_year)
            typed.tm_year += past ? -1 : 1;
        *tm = typed;
        return true;
    }
    return false;
}

static double midnight(int year, int month, int day)
{
    return (double)mktime(
        &(struct tm){.tm_year = year, .tm_mon = month, .tm_mday = day, .tm_isdst = -1});
}

bool date_read(const char *text, bool past, time_t now, struct date_span *out)
{
    char evening[DATE_TEXT_MAX + sizeof " 23:59:59"];
    struct tm tm;
    if (!text[0] || strnlen(text, DATE_TEXT_MAX) == DATE_TEXT_MAX || !localtime_r(&now, &tm))
        return false;

    if (read_month(text, past, &tm)) {
        out->first = midnight(tm.tm_year, tm.tm_mon, 1);
        out->last = midnight(tm.tm_year, tm.tm_mon + 1, 1) - 1;
        return true;
    }
    if (!read_point(text, past, now, &out->first) || out->first > SECONDS_MOST)
        return false;

    /* Today's evening is still to come, though the day has begun. */
    snprintf(evening, sizeof evening, "%s 23:59:59", text);
    if (!read_point(evening, false, now, &out->last))
        out->last = out->first;
    else if (past && localtime_r(&(time_t){(time_t)out->first}, &tm))
        out->last = midnight(tm.tm_year, tm.tm_mon, tm.tm_mday + 1) - 1;
    return true;
}
