/* What a library knows about blocks by their names: where they are on its shelves, the bytes of
 * those that came lately, and which are on their way. Each table has a fixed size and forgets
 * when it is full. All of it is only a hint, so whoever uses a block checks its name. Pure. */
#ifndef OVERLAY_PACK_CATALOG_H
#define OVERLAY_PACK_CATALOG_H

#include "overlay/pack/message.h"
#include "peer/base/clock.h"

#define CATALOG_PLACES (1U << 21) /* 8 GiB of different blocks, in 32 MiB */
#define CATALOG_RECENT 4096       /* 16 MiB */

struct catalog;

/* Its memory is taken from the budget. NULL: there is none. */
struct catalog *catalog_new(void);
void catalog_free(struct catalog *c);

/* shelf: 1 to 65535. */
void catalog_put(struct catalog *c, const uint8_t *name, unsigned shelf, uint64_t place);
/* Returns the shelf, or 0. */
unsigned catalog_find(const struct catalog *c, const uint8_t *name, uint64_t *place);

/* The block has come, so it isn't on its way any more. */
void catalog_came(struct catalog *c, const uint8_t *name, const uint8_t *block);
const uint8_t *catalog_recent(const struct catalog *c, const uint8_t *name);

/* That stream will bring it, probably before `until`. */
void catalog_expect(struct catalog *c, const uint8_t *name, const void *stream, vi_time until);
/* Will another stream than this one bring it? */
bool catalog_expects(const struct catalog *c, const uint8_t *name, const void *stream, vi_time now);

#endif
