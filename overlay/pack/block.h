/* What both ends do with single blocks, and the memory that all streams of a process have for them.
 */
#ifndef OVERLAY_PACK_BLOCK_H
#define OVERLAY_PACK_BLOCK_H

#include "overlay/pack/message.h"

/* What all streams together may keep to save time, beyond the few MiB that each needs. */
#define PACK_BUDGET ((size_t)384 << 20)

/* The receiver chooses the salt, so no guest can prepare two blocks with one name. */
void block_name(const uint8_t *block, const struct pack_naming *naming, uint8_t name[PACK_NAME]);
/* Returns how many words of 8 bytes differ. */
unsigned block_xor(uint8_t *out, const uint8_t *a, const uint8_t *b);

/* False: that would be more than PACK_BUDGET. Any thread may call these. */
bool pack_budget_take(size_t bytes);
void pack_budget_return(size_t bytes);

#endif
