/* A name's first half chooses its entry, and its second half is kept there. */
#include "overlay/pack/catalog.h"

#include <stdlib.h>
#include <string.h>

#include "overlay/pack/block.h"

#define WAYS       4
#define EXPECTED   (1U << 16)
#define PLACE_BITS 48

struct catalog {
    struct {
        uint64_t tag, where; /* where: shelf and place; 0: the entry is free */
    } places[CATALOG_PLACES];
    struct {
        uint64_t tag;
        const void *stream;
        vi_time until;
    } expected[EXPECTED];
    uint64_t recent_tags[CATALOG_RECENT];
    uint8_t recent[CATALOG_RECENT][VI_BLOCK];
};

struct catalog *catalog_new(void)
{
    struct catalog *c;

    if (!pack_budget_take(sizeof *c))
        return NULL;
    c = calloc(1, sizeof *c);
    if (!c)
        pack_budget_return(sizeof *c);
    return c;
}

void catalog_free(struct catalog *c)
{
    if (c)
        pack_budget_return(sizeof *c);
    free(c);
}

static uint64_t half(const uint8_t *name, size_t which)
{
    uint64_t n;
    memcpy(&n, name + which * sizeof n, sizeof n);
    return n;
}

static size_t first_way(const uint8_t *name)
{
    return half(name, 0) % (CATALOG_PLACES / WAYS) * WAYS;
}

void catalog_put(struct catalog *c, const uint8_t *name, unsigned shelf, uint64_t place)
{
    size_t first = first_way(name), i = first;
    uint64_t tag = half(name, 1);

    if (place >> PLACE_BITS)
        return;
    while (i < first + WAYS && c->places[i].where && c->places[i].tag != tag)
        i++;
    if (i == first + WAYS)
        i = first + tag % WAYS;
    c->places[i].tag = tag;
    c->places[i].where = (uint64_t)shelf << PLACE_BITS | place;
}

unsigned catalog_find(const struct catalog *c, const uint8_t *name, uint64_t *place)
{
    for (size_t first = first_way(name), i = first; i < first + WAYS; i++)
        if (c->places[i].tag == half(name, 1)) {
            *place = c->places[i].where & (((uint64_t)1 << PLACE_BITS) - 1);
            return (unsigned)(c->places[i].where >> PLACE_BITS);
        }
    return 0;
}

void catalog_came(struct catalog *c, const uint8_t *name, const uint8_t *block)
{
    size_t i = half(name, 0) % CATALOG_RECENT, k = half(name, 0) % EXPECTED;

    c->recent_tags[i] = half(name, 1);
    memcpy(c->recent[i], block, VI_BLOCK);
    if (c->expected[k].tag == half(name, 1))
        c->expected[k].until = 0;
}

const uint8_t *catalog_recent(const struct catalog *c, const uint8_t *name)
{
    size_t i = half(name, 0) % CATALOG_RECENT;
    return c->recent_tags[i] == half(name, 1) ? c->recent[i] : NULL;
}

void catalog_expect(struct catalog *c, const uint8_t *name, const void *stream, vi_time until)
{
    size_t i = half(name, 0) % EXPECTED;

    c->expected[i].tag = half(name, 1);
    c->expected[i].stream = stream;
    c->expected[i].until = until;
}

bool catalog_expects(const struct catalog *c, const uint8_t *name, const void *stream, vi_time now)
{
    size_t i = half(name, 0) % EXPECTED;
    return c->expected[i].tag == half(name, 1) && c->expected[i].stream != stream &&
           now < c->expected[i].until;
}
