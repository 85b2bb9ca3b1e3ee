/* See retention.h. */
#include "peer/daemon/replicas/retention.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/text.h"

#define DAY          (24 * VI_HOUR)
#define FIRST_MONDAY (-3 * DAY) /* 1970 began on a Thursday */
#define DIGITS_MOST  3

static const struct {
    const char *unit, *name;
    vi_time length;
} periods[KEEP_PERIODS] = {
    [KEEP_NEWEST] = {"", NULL, VI_NEVER},     [KEEP_HOURS] = {"h", "hour", VI_HOUR},
    [KEEP_DAYS] = {"d", "day", DAY},          [KEEP_WEEKS] = {"w", "week", 7 * DAY},
    [KEEP_MONTHS] = {"m", "month", 28 * DAY},
};

/* ---- the text */

static bool parse_item(struct retention *r, const char *item, size_t len)
{
    size_t digits = strspn(item, "0123456789");

    if (!digits || digits > DIGITS_MOST)
        return false;

    for (unsigned i = 0; i < KEEP_PERIODS; i++) {
        bool has_unit = strlen(periods[i].unit) == len - digits &&
                        !strncmp(item + digits, periods[i].unit, len - digits);

        if (has_unit && !r->count[i]) {
            r->count[i] = (unsigned)strtoul(item, NULL, 10);
            return r->count[i] > 0;
        }
    }
    return false;
}

unsigned retention_total(const struct retention *r)
{
    unsigned sum = 0;

    for (unsigned i = 0; i < KEEP_PERIODS; i++)
        sum += r->count[i];
    return sum;
}

bool retention_is_valid(const struct retention *r)
{
    return r->count[KEEP_NEWEST] && retention_total(r) <= RETENTION_MOST;
}

bool retention_parse(struct retention *r, const char *text)
{
    *r = (struct retention){0};
    do {
        size_t len = strcspn(text, ",");

        if (!parse_item(r, text, len))
            return false;
        text += len;
    } while (*text++);

    if (!r->count[KEEP_NEWEST])
        r->count[KEEP_NEWEST] = 1;
    return retention_is_valid(r);
}

const char *retention_format(const struct retention *r, char out[RETENTION_TEXT])
{
    out[0] = '\0';
    for (unsigned i = 0; i < KEEP_PERIODS; i++)
        if (r->count[i])
            vi_text_item(out, RETENTION_TEXT, ",", "%u%s", r->count[i], periods[i].unit);
    return out;
}

const char *retention_unmet(const struct retention *r, vi_time every)
{
    for (unsigned i = 0; i < KEEP_PERIODS; i++)
        if (r->count[i] && periods[i].length < every)
            return periods[i].name;
    return NULL;
}

/* ---- choosing */

static int64_t month_of(vi_time taken)
{
    time_t seconds = (time_t)(taken / VI_SEC);
    struct tm date = {0};

    (void)gmtime_r(&seconds, &date);
    return (int64_t)date.tm_year * 12 + date.tm_mon;
}

static bool share_period(enum retention_period p, vi_time a, vi_time b)
{
    switch (p) {
    case KEEP_NEWEST: return false;
    case KEEP_MONTHS: return month_of(a) == month_of(b);
    default:
        return (a - FIRST_MONDAY) / periods[p].length == (b - FIRST_MONDAY) / periods[p].length;
    }
}

/* All earlier points are asked, because a clock that is set back repeats a period. */
static bool is_first(enum retention_period p, const struct retained *point,
                     const struct retained *end, bool only_sound)
{
    for (const struct retained *earlier = point + 1; earlier < end; earlier++)
        if (!(only_sound && earlier->is_damaged) && share_period(p, point->taken, earlier->taken))
            return false;
    return true;
}

static void keep_firsts(enum retention_period p, unsigned count, struct retained *points,
                        unsigned n, bool only_sound)
{
    for (struct retained *point = points; count && point < points + n; point++) {
        if ((only_sound && point->is_damaged) || !is_first(p, point, points + n, only_sound))
            continue;
        point->stays = true;
        count--;
    }
}

/* A point may only seem damaged, as when its volume isn't active. So it keeps its own place. */
void retention_apply(const struct retention *r, struct retained *points, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        points[i].stays = i == 0;

    for (enum retention_period p = 0; p < KEEP_PERIODS; p++) {
        keep_firsts(p, r->count[p], points, n, false);
        keep_firsts(p, r->count[p], points, n, true);
    }
}
