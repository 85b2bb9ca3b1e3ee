/* The frames that wait for one MAC address while its guest is suspended. Pure.
 *
 * Frames that another host has passed on were sent before their senders knew the guest's new host,
 * so they leave before those that came directly. At a bound the newest frames are refused, which
 * leaves no gap in what a connection gets. */
#ifndef OVERLAY_HELD_H
#define OVERLAY_HELD_H

#include "overlay/datapath/vnet.h"
#include "peer/base/clock.h"

#define HELD_BYTES      (4u << 20)  /* of memory, for one address */
#define HELD_HOST_BYTES (32u << 20) /* for all together */
/* Beyond half of either bound, only flows that have less than this get more. So a stream leaves
 * room for conversations. */
#define HELD_FLOW_BYTES (128u << 10)
#define HELD_FLOWS      64 /* that are counted apart; further ones share their places */
/* TCP repeats a segment at doubling intervals, so one of them is still here after a pause of twice
 * this. */
#define HELD_AGE (20 * VI_SEC)

struct held_frame {
    struct held_frame *next;
    vi_time at;
    uint64_t flow;
    unsigned place; /* where it is counted; held_add() sets this */
    bool passed_on; /* by another host */
    bool from_tap;
    struct vnet_frame layers;
    size_t len;
    uint8_t bytes[];
};

struct held { /* set it to zero before use, and then `host_bytes` */
    size_t *host_bytes, bytes;
    struct held_place {
        uint64_t flow;
        size_t bytes; /* 0: it is free */
    } place[HELD_FLOWS];
    struct held_list {
        struct held_frame *first, *last;
    } passed_on, direct;
};

/* Keeps a copy of the `about->len` bytes at `frame`, and returns it. NULL: it is refused. */
struct held_frame *held_add(struct held *h, const struct held_frame *about, const uint8_t *frame);
/* Removes the frame that is to be delivered next, for the caller to free(). NULL: there is none. */
struct held_frame *held_take(struct held *h);
/* Drops the frames that are older than HELD_AGE, and returns how many. */
unsigned held_expire(struct held *h, vi_time now);

static inline bool held_is_empty(const struct held *h)
{
    return h->bytes == 0;
}

#endif
