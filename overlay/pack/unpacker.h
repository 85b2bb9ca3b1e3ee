/* The receiver of a packed stream: messages go in, and the stream's own bytes come out. Whatever
 * comes, it makes at most PACK_FRAME bytes of one message, and keeps no more than the bounds of
 * message.h allow. It does no I/O and never waits: its library has a thread for that. */
#ifndef OVERLAY_PACK_UNPACKER_H
#define OVERLAY_PACK_UNPACKER_H

#include "overlay/pack/library.h"

struct unpack_options {
    bool differences;        /* pages may be sent again, so it keeps some */
    struct library *library; /* NULL: it knows no blocks */
    unsigned shelf;          /* of the disk that the stream writes; 0: it writes none */
};

struct unpacker;

/* wake: an eventfd that is written when an answer may be ready. NULL: no memory. */
struct unpacker *unpacker_new(const struct unpack_options *o, int wake);
/* After this it holds nothing but memory, and can only be freed. */
void unpacker_stop(struct unpacker *u);
void unpacker_free(struct unpacker *u);

/* Uses some of the bytes, and says how many. *out_len may be 0. What comes out is valid until the
 * next call, and may be a part of `data`. Returns 0, VI_EPROTO or VI_ENOMEM. */
int unpacker_feed(struct unpacker *u, vi_time now, const uint8_t *data, size_t len, size_t *used,
                  const uint8_t **out, size_t *out_len);
/* Sets *m to the next message for the sender, which the caller frees, or to NULL. A question that
 * the library is slow with is answered without it, so call this at least once a second. Returns 0
 * or VI_ENOMEM. */
int unpacker_next(struct unpacker *u, vi_time now, struct pack_message **m);
/* May the stream end here? */
bool unpacker_may_end(const struct unpacker *u);

#endif
