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
#define URGENCY_ASKS  (5 * VI_SEC) /* again, if the priority hasn't been given */
#define URGENCY_SHARE 0.8          /* of the CPUs, for all threads together */

struct urgency {
    double share; /* of a CPU that this thread may use with that priority; the owner sets it */
    bool is_urgent;
    vi_time at, ran; /* the latest look, and the thread's CPU time then */
    vi_time asks_at;
};

static inline bool urgency_is_due(const struct urgency *u, vi_time now)
{
    return now - u->at >= (u->is_urgent ? URGENCY_LOOK : URGENCY_RESTS);
}

/* Call it when it is due. */
static inline void urgency_look(struct urgency *u, vi_time now, vi_time ran)
{
    u->is_urgent = (double)(ran - u->ran) <= u->share * (double)(now - u->at);
    u->at = now;
    u->ran = ran;
    if (!u->is_urgent)
        u->asks_at = now;
}

/* After a look: whether a thread that lacks the priority is to ask for it. */
static inline bool urgency_asks(struct urgency *u)
{
    if (!u->is_urgent || u->at < u->asks_at)
        return false;

    u->asks_at = u->at + URGENCY_ASKS;
    return true;
}

#endif
