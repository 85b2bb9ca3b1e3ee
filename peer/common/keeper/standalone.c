/* See standalone.h. */
#include "peer/common/keeper/standalone.h"

#include <stdio.h>
#include <string.h>

void standalone_disk_folder(const struct config *c, char out[STANDALONE_FOLDER])
{
    bool is_simulated = !strcmp(c->hypervisor, "simulated");

    if (c->disk_folder[0])
        snprintf(out, STANDALONE_FOLDER, "%s", c->disk_folder);
    else
        snprintf(out, STANDALONE_FOLDER, "%s/disks",
                 is_simulated ? c->simulated_dir : c->agent_dir);
}

bool guest_is_released(const struct guest_record *g)
{
    return g->origin == ORIGIN_XL && guest_record_has_fact(g, FACT_RELEASED);
}
