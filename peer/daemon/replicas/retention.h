/* Which points of a replica stay. Pure.
 *
 * The newest few stay, and the first point of each of the latest hours, days, weeks and months
 * that have any. A period's first point is never replaced by a later one, so no number of rounds
 * pushes an older day out. Periods without a point don't count, so an outage deletes nothing. */
#ifndef PEER_REPLICAS_RETENTION_H
#define PEER_REPLICAS_RETENTION_H

#include <stdbool.h>

#include "peer/base/clock.h"

#define RETENTION_MOST    100 /* points of one guest, in all */
#define RETENTION_TEXT    32
#define RETENTION_DEFAULT "4,7d,4w"

/* Periods are those of UTC, and a week begins on Monday. */
enum retention_period { KEEP_NEWEST, KEEP_HOURS, KEEP_DAYS, KEEP_WEEKS, KEEP_MONTHS, KEEP_PERIODS };

struct retention {
    unsigned count[KEEP_PERIODS];
};

/* Takes a list like "4,7d,4w". The newest point stays in any case. */
bool retention_parse(struct retention *r, const char *text);
bool retention_is_valid(const struct retention *r);
/* The most points of one guest that it keeps. */
unsigned retention_total(const struct retention *r);
/* Returns out. */
const char *retention_format(const struct retention *r, char out[RETENTION_TEXT]);
/* The name of a period that it asks for, but that is shorter than the interval; or NULL. */
const char *retention_unmet(const struct retention *r, vi_time every);

struct retained {
    vi_time taken;
    bool is_damaged; /* it never stays in the place of a sound one */
    bool stays;      /* the result */
};

/* The point that was made last comes first. */
void retention_apply(const struct retention *r, struct retained *points, unsigned n);

#endif
