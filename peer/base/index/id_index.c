/* See id_index.h. */
#include "peer/base/index/id_index.h"

#include <string.h>

#include "peer/base/assert.h"

static unsigned chain_of(const struct vi_id *id)
{
    return (unsigned)(vi_id_bucket(id) % ID_INDEX_PLACES);
}

void id_index_clear(struct id_index *x)
{
    memset(x->first, 0, sizeof x->first);
}

/* The link that leads to the place, or would if that were in the chain of its id. */
static uint16_t *link_to(struct id_index *x, unsigned place)
{
    uint16_t *link = &x->first[chain_of(&x->place[place].id)];

    while (*link && *link - 1u < place)
        link = &x->place[*link - 1].next;
    return link;
}

void id_index_drop(struct id_index *x, unsigned place)
{
    VI_ASSERT(place < ID_INDEX_PLACES);
    uint16_t *link = link_to(x, place);

    if (*link == place + 1)
        *link = x->place[place].next;
}

void id_index_put(struct id_index *x, unsigned place, const struct vi_id *id)
{
    id_index_drop(x, place);
    x->place[place].id = *id;

    uint16_t *link = link_to(x, place);
    x->place[place].next = *link;
    *link = (uint16_t)(place + 1);
}

static unsigned search(const struct id_index *x, unsigned link, const struct vi_id *id)
{
    while (link && !vi_id_equal(&x->place[link - 1].id, id))
        link = x->place[link - 1].next;
    return link ? link - 1 : ID_INDEX_NONE;
}

unsigned id_index_find(const struct id_index *x, const struct vi_id *id)
{
    return search(x, x->first[chain_of(id)], id);
}

unsigned id_index_next(const struct id_index *x, unsigned place)
{
    VI_ASSERT(place < ID_INDEX_PLACES);
    return search(x, x->place[place].next, &x->place[place].id);
}
