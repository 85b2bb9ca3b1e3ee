/* A bounded queue, first in and first out, for the effects of a core.
 *
 * A core's queue has room for all that one step can leave, and its owner empties it after each
 * step. If it is full all the same, the item is refused, counted and logged: the only line that
 * comes from a core. Zeros are an empty queue. */
#ifndef PEER_BASE_QUEUE_H
#define PEER_BASE_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#include "peer/base/array.h"

struct vi_ring {
    unsigned first, count;
    uint64_t refused;
};

#define VI_QUEUE(type, room)                                                                       \
    struct {                                                                                       \
        struct vi_ring ring;                                                                       \
        type slot[room];                                                                           \
    }

#define QUEUE_SLOTS(q) (q)->slot, sizeof(q)->slot[0], (unsigned)ARRAY_SIZE((q)->slot)

/* A new last item, with whatever its slot held before; NULL if the queue is full. `whose` is the
 * area of the line that is logged then. */
#define queue_push(q, whose) ring_push(&(q)->ring, QUEUE_SLOTS(q), whose)
/* Takes the first item out; NULL if there is none. Its slot is the last to be used again. */
#define queue_pop(q) ring_pop(&(q)->ring, QUEUE_SLOTS(q))

#define queue_count(q) ((q)->ring.count)
#define queue_at(q, i) (&(q)->slot[((q)->ring.first + (i)) % ARRAY_SIZE((q)->slot)])
#define queue_last(q)  (queue_count(q) ? queue_at(q, queue_count(q) - 1) : NULL)
/* Takes back the item that was pushed last. */
#define queue_unpush(q) ((void)(q)->ring.count--)
/* Lets an empty queue begin at its first slot again, so that the memory of a large one is never
 * touched. The item that was taken out last may then be overwritten by the next push. */
#define queue_rewind(q) ((void)(queue_count(q) || ((q)->ring.first = 0)))

void *ring_push(struct vi_ring *r, void *slots, size_t size, unsigned room, const char *whose);
void *ring_pop(struct vi_ring *r, void *slots, size_t size, unsigned room);

/* Counts an item that a queue of another shape has refused, and logs it as queue_push() does. */
void queue_refuse(uint64_t *refused, const char *whose);

#endif
