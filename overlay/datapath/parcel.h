/* A frame that waits in a thread's queue, and the memory for it. Pure.
 *
 * Memory that was given back is used again, the newest first, because that is still in the CPU's
 * cache. malloc() would return large blocks to the kernel, and pay for their pages each time. */
#ifndef OVERLAY_PARCEL_H
#define OVERLAY_PARCEL_H

#include "overlay/datapath/vnet.h"
#include "overlay/switch/switch.h"

#define PARCEL_MOST  (65536 + 64) /* bytes of the largest superframe */
#define PARCEL_SIZES 10           /* from 128 bytes on, each twice the one before */
#define PARCEL_KEPT  (4u << 20)   /* bytes of unused parcels; further ones are freed */

struct parcel {
    struct parcel *next;
    unsigned size; /* which of PARCEL_SIZES */
    size_t len;    /* of the frame */
    vi_time at;    /* since when it waits */
    unsigned slot; /* of its TAP */
    uint64_t flow;
    struct vi_id env; /* the slot may get another environment meanwhile */
    struct vnet_frame layers;
    struct forward_decision decision; /* on the way out */
    struct vi_id peer;                /* whom decision.peer meant then */
    uint8_t bytes[];                  /* room for a TAP's header, and the frame */
};

struct parcels { /* set it to zero before use */
    struct parcel *unused[PARCEL_SIZES];
    size_t bytes;
};

static inline uint8_t *parcel_frame(struct parcel *p)
{
    return p->bytes + VNET_HDR;
}

/* Returns a parcel for a frame of `len` bytes, up to PARCEL_MOST, or NULL if there is no memory. */
struct parcel *parcel_new(struct parcels *pool, size_t len);
/* Returns the contents of *largest in a parcel that fits them, or NULL if there is no memory. That
 * may be the same one: then *largest is replaced. */
struct parcel *parcel_keep(struct parcels *pool, struct parcel **largest);
void parcel_free(struct parcels *pool, struct parcel *p);
size_t parcel_memory(const struct parcel *p);
/* Frees the unused ones. */
void parcels_trim(struct parcels *pool);

#endif
