/* Watches a feature that fails on some machines, such as segmentation offload. It is turned off
 * when failures increase, and tried again after a while, which gets longer each time. Pure. */
#ifndef OVERLAY_HEALTH_H
#define OVERLAY_HEALTH_H

#include <stdbool.h>

#include "peer/base/clock.h"

#define HEALTH_BAD 8 /* fewer failures in one report than this count as chance */
/* failures only count if they are at least this part (1/16) of the successes */
#define HEALTH_SHARE    16
#define HEALTH_OFF      (30 * VI_SEC)
#define HEALTH_OFF_MOST (600 * VI_SEC)

struct health { /* set it to zero before use; the feature then counts as working */
    bool off;
    vi_time until, penalty, failed_at;
};

/* Reports what happened since the last report. Returns true if this has just turned the feature
 * off. */
bool health_report(struct health *h, vi_time now, uint64_t good, uint64_t bad);
/* May the feature be used? This turns it on again when its time is over. */
bool health_ok(struct health *h, vi_time now);

#endif
