/* See id_index.h. */
#include "peer/base/index/id_index.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "peer/base/index/idmap.h"

static const void *id_at(const void *index, uint32_t place)
{
    return ((const struct id_index *)index)->id[place].b;
}

static struct idmap map_of(const struct id_index *x)
{
    return (struct idmap){(uint32_t *)x->slot, ARRAY_SIZE(x->slot) - 1, .key_len = VI_ID_SIZE,
                          .arg = x, .key = id_at};
}

void id_index_clear(struct id_index *x)
{
    memset(x->slot, 0, sizeof x->slot);
}

void id_index_drop(struct id_index *x, unsigned place)
{
    struct idmap map = map_of(x);

    VI_ASSERT(place < ID_INDEX_PLACES);
    idmap_remove(&map, place);
}

void id_index_put(struct id_index *x, unsigned place, const struct vi_id *id)
{
    struct idmap map = map_of(x);

    id_index_drop(x, place);
    x->id[place] = *id;
    idmap_enter(&map, place);
}

static unsigned search(const struct id_index *x, const struct vi_id *id, unsigned least)
{
    const struct idmap map = map_of(x);
    uint32_t place = idmap_find_from(&map, id->b, least);

    return place == IDMAP_NONE ? ID_INDEX_NONE : place;
}

unsigned id_index_find(const struct id_index *x, const struct vi_id *id)
{
    return search(x, id, 0);
}

unsigned id_index_next(const struct id_index *x, unsigned place)
{
    VI_ASSERT(place < ID_INDEX_PLACES);
    return search(x, &x->id[place], place + 1);
}
