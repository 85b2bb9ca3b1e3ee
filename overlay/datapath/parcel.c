/* See parcel.h. */
#include "overlay/datapath/parcel.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"

#define LARGEST (PARCEL_SIZES - 1)

static size_t room_of(unsigned size)
{
    return size == LARGEST ? PARCEL_MOST : (size_t)128 << size;
}

static unsigned size_for(size_t len)
{
    unsigned size = 0;

    VI_ASSERT(len <= PARCEL_MOST);
    while (room_of(size) < len)
        size++;
    return size;
}

size_t parcel_memory(const struct parcel *p)
{
    return sizeof *p + VNET_HDR + room_of(p->size);
}

struct parcel *parcel_new(struct parcels *pool, size_t len)
{
    unsigned size = size_for(len);
    struct parcel *p = pool->unused[size];

    if (p) {
        pool->unused[size] = p->next;
        pool->bytes -= parcel_memory(p);
    } else if (!(p = malloc(sizeof *p + VNET_HDR + room_of(size)))) {
        return NULL;
    }
    p->size = size;
    p->len = len;
    return p;
}

struct parcel *parcel_keep(struct parcels *pool, struct parcel **largest)
{
    struct parcel *full = *largest, *fresh = parcel_new(pool, full->len);
    if (!fresh)
        return NULL;

    if (fresh->size == LARGEST) {
        *largest = fresh;
        return full;
    }
    memcpy(fresh, full, sizeof *full + VNET_HDR + full->len);
    fresh->size = size_for(full->len);
    return fresh;
}

void parcel_free(struct parcels *pool, struct parcel *p)
{
    if (pool->bytes + parcel_memory(p) > PARCEL_KEPT) {
        free(p);
        return;
    }
    p->next = pool->unused[p->size];
    pool->unused[p->size] = p;
    pool->bytes += parcel_memory(p);
}

void parcels_trim(struct parcels *pool)
{
    for (unsigned size = 0; size < PARCEL_SIZES; size++)
        while (pool->unused[size]) {
            struct parcel *p = pool->unused[size];
            pool->unused[size] = p->next;
            free(p);
        }
    pool->bytes = 0;
}
