/* See freezer.h. */
#include "xen/simulated/freezer.h"

#include "xen/quiesce.h"

/* The guest needs a moment, so it doesn't answer the first time. */
int sim_freeze(struct sim_guest *g, uint64_t request)
{
    const enum sim_freezer how = g->cfg.load.freezer;
    bool only_prepares = request & QUIESCE_ONLY_PREPARES;

    if (how == SIM_NEVER_FREEZES)
        return VI_EUNSUPPORTED;
    if (how == SIM_FAILS_TO_FREEZE)
        return VI_EIO;

    bool is_new = g->noticed != (uint32_t)request;
    g->noticed = (uint32_t)request;
    g->polled = how == SIM_STAYS_IN_HOOKS ? g->polled + 1 : 0;
    if (is_new || g->polled)
        return VI_EAGAIN;
    g->freeze = only_prepares ? 0 : g->noticed;
    return 0;
}

int sim_thaw(struct sim_guest *g, uint64_t number)
{
    bool held = g->freeze == number && g->cfg.load.freezer != SIM_THAWS_EARLY;

    g->freeze = 0;
    return held ? 0 : VI_EIO;
}
