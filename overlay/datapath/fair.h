/* Fair queues for the frames that wait in one thread, in one direction. Pure.
 *
 * Environments take turns, and in an environment's turn its flows do: deficit round robin
 * (Shreedhar and Varghese) on two levels. So an environment gets no more by having more flows. Each
 * flow has a queue of its own, and keeps its order.
 *
 * A flow that had nothing queued goes before all turns, as a sparse flow does in RFC 8290. Its
 * environment pays for that from its next turns, and may owe FAIR_DEBT at most.
 *
 * When the queues are full, the longest one of the environment that has most loses its oldest
 * frames. */
#ifndef OVERLAY_FAIR_H
#define OVERLAY_FAIR_H

#include <sys/queue.h>

#include "overlay/datapath/parcel.h"

#define FAIR_BYTES     (4u << 20) /* of memory; lasts 8 ms at 4 Gb/s */
#define FAIR_ENV_TURN  (64 << 10)
#define FAIR_FLOW_TURN (32 << 10)
#define FAIR_DEBT      (192 << 10)
/* Any frame takes a thread about as long as so many bytes do, so each costs that much more. */
#define FAIR_FRAME   900
#define FAIR_BUCKETS 1024

struct fair_flow;
TAILQ_HEAD(fair_flows, fair_flow);

struct fair_env {
    TAILQ_ENTRY(fair_env) in_ring;
    bool is_in_ring;
    long credit;
    size_t memory;
    struct fair_flows turns, all;
};

struct fair {
    struct parcels *pool;
    size_t memory;
    struct fair_flows fresh, parked;
    size_t n_flows, n_parked;
    TAILQ_HEAD(, fair_env) ring;
    struct fair_flow *peeked;
    struct fair_flow *bucket[FAIR_BUCKETS];
    struct fair_env env[SWITCH_ENVS]; /* by parcel.slot */
};

void fair_init(struct fair *q, struct parcels *pool);
/* Gives all parcels back to the pool. */
void fair_clear(struct fair *q);
/* Takes the parcel over. Returns how many were dropped, which may include this one. */
unsigned fair_add(struct fair *q, struct parcel *p);

/* Returns the parcel whose turn it is, or NULL if all flows are empty or parked. *queued is set to
 * the bytes of its flow's frames, its own included. Call fair_take() or fair_park() next. */
struct parcel *fair_peek(struct fair *q, size_t *queued);
/* Removes that parcel, which the caller then owns. */
void fair_take(struct fair *q);
/* Its flow can't send now, and has no turn until fair_unpark(). */
void fair_park(struct fair *q);
void fair_unpark(struct fair *q);

static inline bool fair_is_empty(const struct fair *q)
{
    return q->n_flows == 0;
}

static inline bool fair_has_turn(const struct fair *q)
{
    return q->n_flows > q->n_parked;
}

static inline size_t fair_cost(size_t len)
{
    return len + FAIR_FRAME;
}

#endif
