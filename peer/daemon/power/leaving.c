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

/* A save may take twice as long as expected. If it fails, the guest must still power off. */
static bool has_time_to_save(const struct leaving_time *t, vi_time now,
                             const struct leaving_guest *g)
{
    vi_time left = t->until - (t->until - t->since) / 8 - now;

    return g->save_takes && g->save_takes <= left / 2;
}

enum leaving_step leaving_next(const struct leaving_time *t, vi_time now,
                               const struct leaving_guest *g)
{
    if (g->migrating || g->saving)
        return LEAVING_WAIT;
    if (g->again)
        return LEAVING_DESTROY;
    if (!g->hopeless && now < leaving_half(t))
        return LEAVING_WAIT;
    if (!g->running || (g->head && now < heads_turn(t)))
        return LEAVING_WAIT;
    if (!g->asked && has_time_to_save(t, now, g))
        return LEAVING_SAVE;
    return !g->asked || now - g->asked >= ASK_AGAIN ? LEAVING_POWER_OFF : LEAVING_WAIT;
}

bool leaving_awaits_removal(const struct leaving_time *t, vi_time now, vi_time ran)
{
    return now < t->until && now - ran < REMOVAL_MOST;
}
