/* The thread of an open bulk stream. From carrier_start() to carrier_end() it alone uses the
 * stream, the connection and the descriptor. All its system calls return at once, except poll(),
 * which an eventfd interrupts, and a plain receiver's recv(), which shutdown() does. So it can be
 * ended at any time without a noticeable wait. */
#ifndef OVERLAY_CARRIER_H
#define OVERLAY_CARRIER_H

#include <pthread.h>
#include <stdatomic.h>

#include "overlay/bulk/bulk.h"

struct carrier {
    /* set by the owner before the start */
    struct stream *stream;
    int tcp, fd; /* sockets */
    bool sending;
    vi_time silence;              /* 0: BULK_SILENCE */
    struct pack_options pack;     /* for the sender of a stream that isn't plain */
    struct unpack_options unpack; /* and for its receiver */
    int over; /* an eventfd: written when it is `done`, and now and then while it is `broken` */
    _Atomic uint64_t bandwidth; /* KiB/s; 0: no limit. Change it with carrier_limit(). */
    _Atomic vi_time carried_at; /* when `bytes` last grew */
    _Atomic uint64_t bytes;     /* of plaintext, so far */
    _Atomic uint64_t sent, delivered;
    atomic_bool done;
    atomic_bool broken; /* it waits for carrier_resume() */
    /* set by the thread; the owner may read them after carrier_end() */
    int err;
    char why[128];
    /* the rest is private */
    pthread_t thread;
    int wake;
    atomic_bool stop;
    bool runs;
    bool patient;          /* its connection can block */
    bool ended;            /* the descriptor has */
    bool resuming;         /* the other end hasn't said yet where to go on */
    vi_time gives_up;      /* while it is broken */
    struct packed *packed; /* NULL: the stream is plain */
    double tokens;         /* bytes that may be sent now, if there is a limit */
    vi_time moved, filled;
    const uint8_t *data; /* receiver: plaintext that isn't written to the descriptor yet */
    size_t len;
    bool brief;    /* sender: little came last time */
    size_t peeked; /* sender: bytes that were read, and are still in the descriptor */
};

/* Returns 0, or an error; then the owner keeps everything. */
int carrier_start(struct carrier *c);
/* Goes on with this open stream and its connection, and gives the former ones up. False: it is
 * done, and has taken nothing. */
bool carrier_resume(struct carrier *c, struct stream *stream, int tcp);
/* Ends the thread if it still runs, and waits for it. The sockets stay open. */
void carrier_end(struct carrier *c);
void carrier_limit(struct carrier *c, uint64_t bandwidth);
/* connected: `tcp` is still open. */
void carrier_figures(const struct carrier *c, bool connected, struct bulk_figures *f);

#endif
