/* Finds this host's guests by their environment, as peer/daemon/host/lookup.h does by name. */
#ifndef PEER_ENVS_LOOKUP_H
#define PEER_ENVS_LOOKUP_H

#include "peer/daemon/envs/envs.h"

/* That of its domain, or else that of its record. NULL: it is in none. */
const struct env *envs_of_found(const struct daemon *d, const struct found_guest *g);
/* Goes through those of one environment, whether they run or not. *pos begins at 0. */
bool envs_find_guest(struct daemon *d, const struct env *e, unsigned *pos, struct found_guest *out);

/* Would nobody start it again if its bridge were no environment's any more? */
bool envs_needs_release(const struct found_guest *g);
#define ENVS_RELEASE_FIRST                                                                         \
    "nobody would start %s again. Hand each to `xl` with `violin guest release GUEST`, or remove " \
    "it"

/* absent.c: as envs_absent(), for hosts that keep guests of an environment, of which none runs or
 * is a node. */
int envs_absent_with_stopped(struct daemon *d, envs_absent_each *each, void *arg);
/* The same for the other members that are alive. */
int envs_living_with_stopped(struct daemon *d, envs_absent_each *each, void *arg);
/* As envs_say_absent(), for a host that may have any guest of e, even one that is off. */
bool envs_say_any_absent(struct daemon *d, const struct env *e, char *why, size_t cap);

#endif
