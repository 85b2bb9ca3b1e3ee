/* The thread of an open bulk stream. From carrier_start() to carrier_end() it alone uses the
 * stream, the connection and the descriptor. All its system calls return at once, except poll(),
 * which an eventfd interrupts. So it can be ended at any time without a noticeable wait. */
#ifndef OVERLAY_CARRIER_H
#define OVERLAY_CARRIER_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "overlay/bulk/bulk.h"

struct carrier {
    /* set by the owner before the start */
    struct stream *stream;
    int tcp, fd; /* sockets */
    bool sending;
    uv_async_t *over;           /* told when the thread has ended by itself */
    _Atomic uint64_t bandwidth; /* KiB/s; 0: no limit. Change it with carrier_limit(). */
    _Atomic vi_time carried_at; /* when `bytes` last grew */
    _Atomic uint64_t bytes;     /* of plaintext, so far */
    /* set by the thread; the owner may read them after carrier_end() */
    int err;
    char why[128];
    /* the rest is private */
    pthread_t thread;
    int wake;
    atomic_bool stop;
    bool ended, done;
    double tokens; /* bytes that may be sent now, if there is a limit */
    vi_time moved, filled;
    const uint8_t *data; /* receiver: plaintext that isn't written to the descriptor yet */
    size_t len;
};

/* Returns 0, or an error; then the owner keeps everything. */
int carrier_start(struct carrier *c);
/* Ends the thread if it still runs, and waits for it. The sockets stay open. */
void carrier_end(struct carrier *c);
void carrier_limit(struct carrier *c, uint64_t bandwidth);
/* connected: `tcp` is still open. */
void carrier_figures(const struct carrier *c, bool connected, struct bulk_figures *f);

#endif
