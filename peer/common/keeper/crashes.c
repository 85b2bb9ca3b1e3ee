/* Counts a guest's crashes, and has it started again after a wait that grows with them. */
#include "peer/common/keeper/internal.h"

#define WAIT_FIRST (2 * VI_SEC)
#define WAIT_MOST  (5 * VI_MIN)
#define STABLE     (10 * VI_MIN) /* after so long without a crash, the next one is a first one */

void keeper_crashed(struct keeper *k, vi_time now, struct kept_guest *g, uint32_t domid,
                    bool restart)
{
    if (g->is.want != WANT_RUN || (g->crashes.n && g->crashes.domid == domid))
        return;

    g->crashes = (struct guest_crashes){g->crashes.n + 1, now, domid, .down = true};
    if (!restart && !g->starting)
        return;

    /* One that is still starting has crashed before it was seen running. */
    keeper_new_start(g);
    g->starting = true;
    g->again = now + vi_backoff(g->crashes.n - 1, WAIT_FIRST, WAIT_MOST);
    k->due = now;
    (void)keeper_start_later(k, g); /* so that the next process goes on with it */
}

void keeper_look_at_crashes(struct keeper *k, vi_time now, struct kept_guest *g)
{
    struct guest_view v;
    bool stopped = g->is.origin == ORIGIN_MADE && g->is.want != WANT_RUN;
    if (!g->crashes.n)
        return;

    keeper_view(k, &g->is.uuid, &v);
    if (g->crashes.down && v.running && v.domid != g->crashes.domid) {
        g->crashes.down = false;
        g->crashes.at = now;
    }
    if (stopped || (!g->crashes.down && now - g->crashes.at > STABLE))
        g->crashes = (struct guest_crashes){0};
}
