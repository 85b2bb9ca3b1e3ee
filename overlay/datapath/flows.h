/* Tells light flows from heavy ones. Pure.
 *
 * A flow is light while it has little under way, whatever its rate: a ping, a database's queries,
 * the small messages of a parallel job, the acknowledgements of a stream. Its frames take a lane of
 * their own (datapath.h), so that they wait behind no stream in the kernel's queues either.
 *
 * A flow's *burst* is what it has sent since it last had nothing under way. For TCP that is when
 * all its bytes had been acknowledged. Other flows begin a new burst when a frame comes back, and
 * their burst shrinks by a byte per µs (8 Mb/s).
 *
 * No frame may overtake an earlier one of its flow. So a flow becomes light again, or takes another
 * source port, only when it is *drained*: all is acknowledged, or it has been silent for
 * FLOW_REST. */
#ifndef OVERLAY_FLOWS_H
#define OVERLAY_FLOWS_H

#include "overlay/datapath/vnet.h"
#include "peer/base/clock.h"

#define FLOW_SETS      1024
#define FLOW_WAYS      4
#define FLOW_BURST     (32u << 10)
#define FLOW_BURST_TCP (68u << 10)     /* Open MPI sends up to 64 KiB at once, and a header */
#define FLOW_REST      (250 * VI_MSEC) /* longer than the contents of the receiver's buffer take */

struct flow {
    uint64_t key;
    vi_time sent_at;  /* 0: it has sent nothing */
    vi_time heavy_at; /* when its burst was last too large */
    uint32_t burst;
    uint32_t awaited; /* TCP: the acknowledgement that covers all it has sent */
    bool heavy;
    bool is_acknowledged; /* it is TCP, and its acknowledgements come through this thread */
    /* The rest is the owner's, and zero for a new flow. */
    uint8_t port;
    int socket;
    uint32_t allowed;
    vi_time dropped_at;
};

struct flows { /* set it to zero before use */
    struct flow_set {
        struct flow flow[FLOW_WAYS];
        vi_time crowded_at; /* when a flow was last forgotten before it was drained */
    } set[FLOW_SETS];
};

/* Identifies a frame's flow, the same for both directions: by its MAC and IP addresses, its
 * protocol and its ports. `seed` must be secret, so that no guest can choose whose place it shares.
 */
uint64_t flows_key(uint64_t seed, const uint8_t *frame, size_t len, const struct vnet_frame *f);
/* Returns the flow, which may replace another. `now` must be > 0 and never go back. */
struct flow *flows_get(struct flows *all, vi_time now, uint64_t key);
/* This frame has come from another host. */
void flows_hear(struct flows *all, uint64_t key, const uint8_t *frame, const struct vnet_frame *f);

bool flow_is_drained(const struct flow *x, vi_time now);
/* Would the flow be heavy if it sent this frame now? `queued` counts the bytes of its frames that
 * wait here, with this one. */
bool flow_is_heavy(const struct flow *x, vi_time now, const struct vnet_frame *f, size_t queued);
/* Counts the frame, and sets x->heavy to what flow_is_heavy() says. */
void flow_sends(struct flow *x, vi_time now, const uint8_t *frame, size_t len,
                const struct vnet_frame *f, size_t queued);

#endif
