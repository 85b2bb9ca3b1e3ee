/* The pages that both ends keep, so that one which is sent again can go as a difference. The sender
 * chooses each page's slot, and tells the receiver. Pure, but for the budget. */
#ifndef OVERLAY_PACK_SLOTS_H
#define OVERLAY_PACK_SLOTS_H

#include "overlay/pack/message.h"

struct slots {
    uint32_t n;
    uint8_t *pages;   /* only those that were written take memory */
    uint64_t *places; /* sender: each slot's place plus one; 0: it is free */
    uint32_t misses;
};

/* Gets as many as the budget allows, up to `most`; perhaps none. */
void slots_open(struct slots *s, uint32_t most, bool sender);
void slots_close(struct slots *s);
/* Sender: the slot of this place, or -1 if it gets none. *known: its last bytes are there. */
int slots_find(struct slots *s, uint64_t place, bool *known);

static inline uint8_t *slots_page(const struct slots *s, uint32_t slot)
{
    return s->pages + (size_t)slot * VI_BLOCK;
}

#endif
