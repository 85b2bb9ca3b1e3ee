/* Reads durations, dates and times as people write them. Dates are in the local zone unless the
 * text has another. Nothing is printed. */
#ifndef PEER_CLI_DATES_H
#define PEER_CLI_DATES_H

#include <stdbool.h>
#include <time.h>

#define DATE_TEXT_MAX 64 /* with NUL; a longer text is no time */

/* "90s", "1h30m", "2 days", "6 months" or "1y"; a number alone is seconds. Months and years are
 * those of the calendar, before or after `now`. */
bool date_read_duration(const char *text, bool past, time_t now, double *seconds);

/* In seconds since 1970. They differ for a text that means a whole day or month. */
struct date_span {
    double first, last;
};
/* past: a text like "18:30" or "Friday" means the latest one, and otherwise the next. */
bool date_read(const char *text, bool past, time_t now, struct date_span *out);

#endif
