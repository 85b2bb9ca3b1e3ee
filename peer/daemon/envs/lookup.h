/* Finds this host's guests by their environment, as peer/daemon/host/lookup.h does by name. */
#ifndef PEER_ENVS_LOOKUP_H
#define PEER_ENVS_LOOKUP_H

#include "peer/daemon/envs/envs.h"

/* That of its domain, or else that of its record. NULL: it is in none. */
const struct env *envs_of_found(const struct daemon *d, const struct found_guest *g);
/* Goes through those of one environment, whether they run or not. *pos begins at 0. */
bool envs_find_guest(struct daemon *d, const struct env *e, unsigned *pos, struct found_guest *out);

/* absent.c: as envs_absent(), for hosts that keep guests of an environment, of which none runs or
 * is a node. */
int envs_absent_with_stopped(struct daemon *d, envs_absent_each *each, void *arg);

#endif
