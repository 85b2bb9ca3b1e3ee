/* Finds each day on which a host has rows, the newest first. Hosts answer only with sums over a
 * range of days, so the ranges widen while they are empty, and narrow to one day where they aren't.
 * Pure. */
#ifndef PEER_USAGE_WALK_H
#define PEER_USAGE_WALK_H

#include <stdbool.h>
#include <stdint.h>

struct day_walk {
    uint32_t first, last; /* the range to ask for */
    uint32_t oldest, width;
};

struct day_walk day_walk_begin(uint32_t oldest, uint32_t newest);
/* Takes what the answer was, and chooses the next range. False: there is none. */
bool day_walk_next(struct day_walk *w, bool had_rows);

#endif
