/* See walk.h. */
#include "peer/daemon/usage/walk.h"

#include "peer/base/assert.h"

#define FACTOR     32
#define WIDTH_MOST (FACTOR * FACTOR * FACTOR) /* 89 years */

struct day_walk day_walk_begin(uint32_t oldest, uint32_t newest)
{
    VI_ASSERT(oldest <= newest);
    return (struct day_walk){.first = newest, .last = newest, .oldest = oldest, .width = 1};
}

bool day_walk_next(struct day_walk *w, bool had_rows)
{
    bool is_settled = !had_rows || w->first == w->last;
    if (is_settled && w->first == w->oldest)
        return false;

    if (is_settled)
        w->last = w->first - 1;
    else
        w->width /= FACTOR;
    if (!had_rows && w->width < WIDTH_MOST)
        w->width *= FACTOR;

    VI_ASSERT(w->width > 0);
    w->first = w->last - w->oldest < w->width ? w->oldest : w->last - w->width + 1;
    return true;
}
