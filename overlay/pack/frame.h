/* Up to PACK_FRAME bytes of a stream at its sender, and how they become a message. Pure. */
#ifndef OVERLAY_PACK_FRAME_H
#define OVERLAY_PACK_FRAME_H

#include <zstd.h>

#include "overlay/pack/slots.h"

enum frame_block { FRAME_PLAIN, FRAME_AGAIN, FRAME_ZEROS, FRAME_ASKED };

struct frame_mark {
    uint32_t at;
    enum frame_block is;
    uint64_t place;
};

struct frame {
    struct frame *next;
    struct pack_message *raw; /* its body has the bytes */
    size_t len;
    bool budgeted;
    unsigned n_zeros, n_asked;
    bool answered;
    uint8_t has[PACK_BLOCKS / 8];
    unsigned n_marks;
    struct frame_mark marks[PACK_BLOCKS + 1]; /* the last block may not be whole yet */
};

/* What a sender needs for all its frames. It begins as zeros. */
struct frame_tools {
    struct slots slots;
    ZSTD_CCtx *zstd;
    uint8_t *plain, *packed;
};

/* NULL: no memory. */
struct frame *frame_new(void);
void frame_free(struct frame *f);
void frame_tools_free(struct frame_tools *t);

static inline uint8_t *frame_bytes(const struct frame *f)
{
    return f->raw->bytes + PACK_HEAD;
}

/* These return NULL if there is no memory. */

/* Asks for the blocks that are FRAME_ASKED. */
struct pack_message *frame_question(const struct frame *f, const struct pack_naming *naming,
                                    bool with_places, uint32_t worth_us);
/* Takes the bytes out of the frame, as they are. */
struct pack_message *frame_raw(struct frame *f);
struct pack_message *frame_packed(const struct frame *f, struct frame_tools *t,
                                  enum pack_method method, int strength);

#endif
