/* A bounded queue. See queue.h. */
#include "peer/base/queue.h"

#include <inttypes.h>

#include "peer/base/log.h"

/* The 1st, 2nd, 4th, 8th … is logged, so that a flood doesn't flood the log, too. */
void queue_refuse(uint64_t *refused, const char *whose)
{
    uint64_t n = ++*refused;
    if (!(n & (n - 1)))
        vi_log(VI_LOG_WARN, whose, "its queue is full: %" PRIu64 " dropped so far", n);
}

void *ring_push(struct vi_ring *r, void *slots, size_t size, unsigned room, const char *whose)
{
    if (r->count >= room) {
        queue_refuse(&r->refused, whose);
        return NULL;
    }
    return (char *)slots + (r->first + r->count++) % room * size;
}

void *ring_pop(struct vi_ring *r, void *slots, size_t size, unsigned room)
{
    void *item = (char *)slots + r->first * size;
    if (r->count == 0)
        return NULL;

    r->first = (r->first + 1) % room;
    r->count--;
    return item;
}
