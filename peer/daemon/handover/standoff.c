/* See standoff.h. The hosts don't compare quite the same numbers, because an answer takes time. So
 * the cases "clearly later" and "too close to tell" overlap, and the second one waits for the
 * first. */
#include "peer/daemon/handover/standoff.h"

#define CLOSE_MS 3000

bool standoff_yields(const struct standoff_side *own, const struct standoff_side *other,
                     vi_time lasts)
{
    int64_t later_ms = (int64_t)other->for_ms - own->for_ms;
    if (lasts < STANDOFF_SURE)
        return false;
    if (own->for_ms == UINT32_MAX && other->for_ms == UINT32_MAX && own->epoch != other->epoch)
        return own->epoch < other->epoch; /* the other one has migrated since */
    if (later_ms > CLOSE_MS)
        return true;
    return lasts >= STANDOFF_DRAW && later_ms > -3 * CLOSE_MS &&
           vi_id_compare(&own->host, &other->host) > 0;
}
