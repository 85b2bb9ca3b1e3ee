/* Applies what root allows while the agent runs. The supervisor only says when: the agent reads
 * root's file itself, so the peer can't make it allow anything. */
#include "peer/root/agent/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/log.h"
#include "peer/common/config/config.h"
#include "xen/libxl/backend.h"
#include "xen/simulated/simulated.h"

static void apply(struct agent *a)
{
    if (a->disks)
        disk_host_allow(a->disks, &a->allowed);
    else
        agent_open_for_points(a);
    if (a->hv && !strcmp(a->options->hypervisor, "simulated"))
        hypervisor_simulated_allow(a->hv, &a->allowed);
    else if (a->hv)
        hypervisor_libxl_allow(a->hv, &a->allowed);
}

void agent_reload(struct agent *a)
{
    const struct agent_options *o = a->options;
    struct config *c = o->config_file ? malloc(sizeof *c) : NULL;
    char why[600];

    if (!c)
        return;
    if (config_load(c, o->config_file, why, sizeof why)) {
        vi_log(VI_LOG_DEBUG, "agent", "nothing was changed: %s", why); /* the peer reports it */
    } else {
        /* The peer keeps its image cache until it restarts. */
        config_allows(c, o->allowed->image_dirs.at[0], &a->allowed);
        apply(a);
    }
    free(c);
}
