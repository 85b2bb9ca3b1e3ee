/* Hosts save guests to their storage and restore them, one after the other. */
#ifndef TESTS_SIM_POLICY_STORAGE_H
#define TESTS_SIM_POLICY_STORAGE_H

#include "tests/sim/balance/policy_world.h"

/* Has the guest saved and kept so, or lets it be restored as soon as its host has the memory. A
 * save that has begun is completed either way. */
void pw_hold(struct pw_world *w, unsigned guest, bool on);

/* These two are for policy_world.c. The first ends and begins the saves and restores that are due,
 * and the second returns when the next one ends. */
void pw_storage_advance(struct pw_world *w);
vi_time pw_storage_next(const struct pw_world *w);

#endif
