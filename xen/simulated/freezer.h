/* A simulated guest's agent answers requests to freeze and thaw, as quiesce_judge() reads them. */
#ifndef XEN_SIMULATED_FREEZER_H
#define XEN_SIMULATED_FREEZER_H

#include "xen/simulated/model.h"

#define SIM_FREEZE_FAILS "its agent says \"a simulated failure\""

int sim_freeze(struct sim_guest *g, uint64_t request);
int sim_thaw(struct sim_guest *g, uint64_t number);

#endif
