/* Extras are records of one kind that a member can do without. They never crowd other records out:
 *
 * - They are sent last.
 * - `max_per_origin` counts them by themselves, so neither sort takes the places of the other. */
#ifndef GOSSIP_EXTRAS_H
#define GOSSIP_EXTRAS_H

#include "gossip/gossip.h"

/* Call this before the core has a record of that kind. */
void gossip_extras_declare(struct gossip *g, uint8_t kind);
/* It comes back from other members unless accept() refuses it from now on. This may be called
 * between two calls of gossip_record_next(). */
void gossip_extra_drop(struct gossip *g, const struct vi_id *key);

#endif
