/* Turns a feature off while it fails. See health.h. */
#include "overlay/datapath/health.h"

bool health_report(struct health *h, vi_time now, uint64_t good, uint64_t bad)
{
    if (h->off || bad < HEALTH_BAD || bad < good / HEALTH_SHARE)
        return false;
    if (now - h->failed_at > 2 * HEALTH_OFF_MOST)
        h->penalty = 0; /* it had worked for long */
    h->penalty = vi_backoff_next(h->penalty, HEALTH_OFF, HEALTH_OFF_MOST);
    h->off = true;
    h->failed_at = now;
    h->until = now + h->penalty;
    return true;
}

bool health_ok(struct health *h, vi_time now)
{
    if (h->off && now >= h->until)
        h->off = false;
    return !h->off;
}
