/* See leaving.h. */
#include "peer/daemon/power/leaving.h"

/* A guest that is just booting doesn't hear the first request. */
#define ASK_AGAIN    (20 * VI_SEC)
#define REMOVAL_MOST VI_MIN

vi_time leaving_half(const struct leaving_time *t)
{
    return t->since + (t->until - t->since) / 2;
}

/* A head gets the last quarter of the time, even if other guests are still here. */
static vi_time heads_turn(const struct leaving_time *t)
{
    return t->until - (t->until - t->since) / 4;
}

enum leaving_step leaving_next(const struct leaving_time *t, vi_time now,
                               const struct leaving_guest *g)
{
    if (g->migrating)
        return LEAVING_WAIT;
    if (g->again)
        return LEAVING_DESTROY;
    if (!g->hopeless && now < leaving_half(t))
        return LEAVING_WAIT;
    if (!g->running || (g->head && now < heads_turn(t)))
        return LEAVING_WAIT;
    return !g->asked || now - g->asked >= ASK_AGAIN ? LEAVING_POWER_OFF : LEAVING_WAIT;
}

bool leaving_awaits_removal(const struct leaving_time *t, vi_time now, vi_time ran)
{
    return now < t->until && now - ran < REMOVAL_MOST;
}
