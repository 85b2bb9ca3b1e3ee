/* See freezer.h. */
#include "xen/simulated/freezer.h"

/* The guest needs a moment, so it doesn't answer the first time. */
int sim_freeze(struct sim_guest *g, uint64_t number)
{
    if (g->cfg.load.freezer == SIM_NEVER_FREEZES)
        return VI_EUNSUPPORTED;
    if (g->cfg.load.freezer == SIM_FAILS_TO_FREEZE)
        return VI_EIO;

    bool is_new = g->freeze != number;
    g->freeze = number;
    return is_new ? VI_EAGAIN : 0;
}

int sim_thaw(struct sim_guest *g, uint64_t number)
{
    bool held = g->freeze == number && g->cfg.load.freezer == SIM_FREEZES;

    g->freeze = 0;
    return held ? 0 : VI_EIO;
}
