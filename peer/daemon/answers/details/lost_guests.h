/* The guests of `xl` that a host has lost while Violin was away, as by a power cut. Nobody starts
 * those again. Pure. */
#ifndef PEER_ANSWERS_DETAILS_LOST_GUESTS_H
#define PEER_ANSWERS_DETAILS_LOST_GUESTS_H

#include "peer/base/codec.h"

#define LOST_MOST  256 /* guests that run or are lost; further ones aren't watched */
#define LOST_NAME  64  /* with NUL */
#define LOST_FOR_S 86400
#define LOST_BYTES (16 + (LOST_NAME + 8) * LOST_MOST)

/* Guests are known by name, since `xl` usually gives them a new UUID at each start. */
struct watched_guest {
    char name[LOST_NAME];
    uint32_t lost_at; /* seconds since 1970; 0: it runs */
};

struct lost_guests {
    unsigned n;
    struct watched_guest guest[LOST_MOST];
};

/* Replaces the running guests of `all` by those of `running`. A guest that is gone was stopped,
 * unless the host `was_away`. Then it is lost, until it runs again or for LOST_FOR_S. Returns
 * whether anything has changed. */
bool lost_guests_update(struct lost_guests *all, const struct lost_guests *running, bool was_away,
                        uint32_t now);

extern const struct codec lost_guests_codec;

#endif
