/* Chosen guests at the control socket: the parameters `only`, `without` and `all`, and the fields
 * that show a choice. */
#ifndef PEER_REMOTE_CHOOSING_H
#define PEER_REMOTE_CHOOSING_H

#include "peer/daemon/envs/envs.h"

/* chosen: NULL if the call names none. The call's parameters are still valid. */
typedef void remote_chosen(struct daemon *d, struct rpc_call *call,
                           const struct guest_choice *chosen);

/* Finds the guests that the call names, and calls `then`, perhaps at once, unless the call has got
 * an error. A guest that `present` names needn't be found. Nor can those of another domain's
 * environment be, so they are known only by what the call says. e may be NULL. */
void remote_choose(struct daemon *d, struct rpc_call *call, const struct env *e,
                   const struct guest_choice *present, remote_chosen *then);

/* Returns NULL if it doesn't know that guest. */
typedef const char *chosen_namer(const void *arg, const struct chosen_guest *g);
/* Writes the field PREFIX`only` or PREFIX`without`, unless the choice is all guests. */
void remote_write_choice(struct vi_writer *w, const char *prefix, const struct guest_choice *c,
                         chosen_namer *name_of, const void *arg);

#endif
