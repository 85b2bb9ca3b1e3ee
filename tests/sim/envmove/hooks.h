/* What the hosts of world.h are to their cores, and what is looked for. */
#ifndef TESTS_SIM_ENVMOVE_HOOKS_H
#define TESTS_SIM_ENVMOVE_HOOKS_H

#include "tests/sim/envmove/world.h"

void ew_populate(void);
void ew_populate_large(
    unsigned hosts); /* domains, hosts, environments, guests, faults: by the seed */
void ew_configure(struct simhost *h, struct envmove_config *c);
int ew_describe(struct simhost *h, unsigned guest, struct handover_guest *offer);
int ew_admit(struct simhost *h, const struct handover_view *v, struct handover_event *answer,
             char why[HANDOVER_WHY]);
void ew_look_at_effect(struct simhost *h, const struct envmove_effect *fx);
void ew_look_at_host(struct simhost *h);
void ew_look_at_leases(struct simhost *h);

#endif
