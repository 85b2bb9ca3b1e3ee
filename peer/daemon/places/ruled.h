/* Stores the names of the guests in rules, which know them only by a hash of their UUIDs. By these
 * names, peer/daemon/edits/rules.c finds a guest whose UUID has changed. */
#ifndef PEER_PLACES_RULED_H
#define PEER_PLACES_RULED_H

#include "peer/daemon/places/places.h"

/* Each `tag` is a policy_rule_tag(). */
bool ruled_by(const struct env *e, const uint8_t *tag);
void ruled_remember(struct daemon *d, const struct env *e, const uint8_t *tag, const char *name);
/* False: it isn't stored, and out is "". */
bool ruled_recall(struct daemon *d, const struct env *e, const uint8_t *tag, char out[HV_NAME_MAX]);
/* Forgets the names that no rule of the environment needs. e is NULL if it has none any more. */
void ruled_sweep(struct daemon *d, const struct vi_id *env, const struct env *e);

#endif
