/* Every step of the gossip, mesh and switch cores, followed by the question whether all holds that
 * must. The linker puts these in the place of the cores' own functions (--wrap, CHECKED in
 * the Makefile), so no test has to call them. */
#include <stdio.h>
#include <stdlib.h>

#include "gossip/gossip.h"
#include "overlay/session/mesh.h"
#include "overlay/switch/switch.h"
#include "tests/sim/engine/tools.h"
#include "tests/sim/invariants/invariants.h"

unsigned invariants_every = 1;
static unsigned steps;

static bool is_due(void)
{
    return invariants_every == 1 || ++steps % invariants_every == 0;
}

static void demand(const char *core, const char *broken)
{
    if (!broken)
        return;
    fprintf(stderr, "%s: %s\n", core, broken);
    abort();
}

STAND_IN(int, gossip_step, struct gossip *g, vi_time now, const struct gossip_event *ev)
{
    int err = __real_gossip_step(g, now, ev);

    if (is_due())
        demand("gossip", gossip_broken(g));
    return err;
}

STAND_IN(int, mesh_step, struct mesh *m, vi_time now, const struct mesh_event *ev)
{
    int err = __real_mesh_step(m, now, ev);

    if (is_due())
        demand("mesh", mesh_broken(m));
    return err;
}

STAND_IN(void, switch_step, struct vswitch *s, vi_time now, const struct switch_event *ev)
{
    __real_switch_step(s, now, ev);
    if (is_due())
        demand("switch", switch_broken(s));
}
