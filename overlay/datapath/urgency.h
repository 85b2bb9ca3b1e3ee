/* Decides when a thread that carries frames has a real-time priority. Pure.
 *
 * With a lower nice value alone, a frame waits until a migration's thread has used up its time
 * slice. But a flood must not starve the gossip or the watchdog. So a thread that has used too much
 * of a CPU competes like any other for a while. */
#ifndef OVERLAY_URGENCY_H
#define OVERLAY_URGENCY_H

#include "peer/base/clock.h"

#define URGENCY_LOOK  (10 * VI_MSEC)
#define URGENCY_RESTS (200 * VI_MSEC)
#define URGENCY_SHARE 0.5 /* of the CPUs, for all threads together */

struct urgency {
    double share; /* of a CPU that this thread may use with that priority; the owner sets it */
    bool is_urgent;
    vi_time at, ran; /* the latest look, and the thread's CPU time then */
};

static inline bool urgency_is_due(const struct urgency *u, vi_time now)
{
    return now - u->at >= (u->is_urgent ? URGENCY_LOOK : URGENCY_RESTS);
}

/* Call it when it is due. Returns whether `is_urgent` has changed. */
static inline bool urgency_look(struct urgency *u, vi_time now, vi_time ran)
{
    bool was = u->is_urgent;

    u->is_urgent = (double)(ran - u->ran) <= u->share * (double)(now - u->at);
    u->at = now;
    u->ran = ran;
    return u->is_urgent != was;
}

#endif
