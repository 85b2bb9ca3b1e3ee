#include "overlay/pack/slots.h"

#include <stdlib.h>

#include "overlay/pack/block.h"

#define WAYS   16 /* slots that one place may have */
#define LEAST  1024
#define SPARED (PACK_BUDGET / 3) /* for what names need */
/* Each round sends its pages in order. If every miss replaced a page, a guest that changes a few
 * more than fit would never find one again. */
#define MISSES_TO_REPLACE 7

void slots_open(struct slots *s, uint32_t most, bool sender)
{
    *s = (struct slots){.n = most};
    while (s->n >= LEAST && !pack_budget_take((size_t)s->n * VI_BLOCK + SPARED))
        s->n /= 2;
    if (s->n < LEAST) {
        s->n = 0;
        return;
    }

    pack_budget_return(SPARED);
    s->pages = calloc(s->n, VI_BLOCK);
    s->places = sender ? calloc(s->n, sizeof *s->places) : NULL;
    if (!s->pages || (sender && !s->places))
        slots_close(s);
}

void slots_close(struct slots *s)
{
    pack_budget_return((size_t)s->n * VI_BLOCK);
    free(s->pages);
    free(s->places);
    *s = (struct slots){0};
}

int slots_find(struct slots *s, uint64_t place, bool *known)
{
    uint32_t first, slot;

    *known = false;
    if (!s->n)
        return -1;

    first = (uint32_t)(place % (s->n / WAYS)) * WAYS;
    for (slot = first; slot < first + WAYS && s->places[slot] && !*known; slot += !*known)
        *known = s->places[slot] == place + 1;

    if (slot == first + WAYS) {
        if (++s->misses % MISSES_TO_REPLACE)
            return -1;
        slot = first + s->misses % WAYS;
    }
    s->places[slot] = place + 1;
    return (int)slot;
}
