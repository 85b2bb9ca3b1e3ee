/* One host's policy with guests that manage their memory as Linux does (xen/simulated/kernel.h).
 * As in the daemon, its list of guests is up to a second old, and urgent reports come between. */
#ifndef TESTS_SIM_LINUX_HOST_H
#define TESTS_SIM_LINUX_HOST_H

#include "tests/sim/balance/policy_host.h"
#include "xen/simulated/model.h"

struct linux_host {
    struct policy_host ph; /* its settings, its other hosts, and what was decided */
    struct sim_model *model;
    bool overcommitted; /* guests' targets have once added up to more than there is */
};

/* `mib` is for guests, beside dom0 and the reserve. */
void lh_open(struct linux_host *h, uint64_t mib);
void lh_close(struct linux_host *h);
/* A guest with the agent, in an environment of its own. min_mib 0: it doesn't lend. */
struct sim_guest *lh_guest(struct linux_host *h, uint64_t min_mib, uint64_t mib, uint64_t max_mib,
                           uint64_t used_mib);
void lh_run(struct linux_host *h, vi_time span);

#endif
