/* Finds the places of an array by their ids, in constant time. A host looks up each of its guests
 * and disks many times a second, so searching the arrays would cost the square of their number.
 *
 * The array's owner tells the index of each change. Zeros are an empty index. */
#ifndef PEER_BASE_ID_INDEX_H
#define PEER_BASE_ID_INDEX_H

#include "peer/base/id.h"

#define ID_INDEX_PLACES 2048
#define ID_INDEX_NONE   ID_INDEX_PLACES

/* An idmap.h of a fixed size, which has its own copy of the ids, and so needs no allocation. */
struct id_index {
    uint32_t slot[2 * ID_INDEX_PLACES];
    struct vi_id id[ID_INDEX_PLACES];
};

void id_index_clear(struct id_index *x);
/* The place has this id from now on, instead of any other. */
void id_index_put(struct id_index *x, unsigned place, const struct vi_id *id);
/* The place has no id any more, if it had one. */
void id_index_drop(struct id_index *x, unsigned place);

/* These return the first place with the id, and the next one with the id of `place`; or
 * ID_INDEX_NONE. */
unsigned id_index_find(const struct id_index *x, const struct vi_id *id);
unsigned id_index_next(const struct id_index *x, unsigned place);

#endif
