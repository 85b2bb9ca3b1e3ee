/* The order by which one member drains another, and its answer (CALL_DRAIN). Both come from other
 * hosts and may be hostile. */
#ifndef PEER_DRAINWORD_H
#define PEER_DRAINWORD_H

#include "peer/base/codec.h"

#define DRAINWORD_GUESTS 256
#define DRAINWORD_NAME   64
#define DRAINWORD_WHY    200
#define DRAINWORD_MOST_S (366 * 86400) /* seconds until a deadline, at most */

enum drainword_what {
    DRAIN_SHOW = 1,
    DRAIN_BEGIN,
    DRAIN_END,
    /* The answer only lists what a drain leaves on the host. */
    DRAIN_LEFT
};

struct drainword_order {
    enum drainword_what what;
    uint32_t deadline_s; /* BEGIN: seconds from now; 0: none */
    bool within;         /* BEGIN: guests may not leave for other domains */
};

/* How far a host's draining is. */
struct drainword {
    bool draining, drained, within;
    bool stuck;          /* no guest could leave for minutes */
    bool ruled_out;      /* rules bar all guests that are left from all other hosts */
    uint64_t deadline_s; /* wall clock, seconds since 1970; 0: none */
    unsigned guests;     /* that are still on the host */
    unsigned n;          /* of these, listed below */
    struct {
        char name[DRAINWORD_NAME], why[DRAINWORD_WHY];
    } guest[DRAINWORD_GUESTS];
};

extern const struct codec drainword_order_codec;

/* Encoders return the length or VI_EFULL, decoders 0 or VI_EPROTO. drainword_encode() leaves out
 * guests that don't fit. */
int drainword_encode(const struct drainword *w, uint8_t *out, size_t cap);
int drainword_decode(struct drainword *w, const uint8_t *data, size_t len);

#endif
