/* The sender of a packed stream: bytes go in, and messages come out. Pure, but for the budget.
 *
 * Bytes are collected in a frame. When it is closed, its blocks may be asked for. It is packed only
 * when the line wants it, after the answer, and as hard as `effort` says then. */
#ifndef OVERLAY_PACK_PACKER_H
#define OVERLAY_PACK_PACKER_H

#include "overlay/pack/effort.h"

struct pack_options {
    bool packs;                        /* else all bytes go as they are */
    bool shares;                       /* blocks that the receiver has aren't sent */
    const struct block_finder *blocks; /* NULL: the stream has none */
};

struct packer;

/* The owner keeps `effort`, and tells it of waits and deliveries. NULL: no memory. */
struct packer *packer_new(const struct pack_options *o, struct effort *effort);
void packer_free(struct packer *p);
/* 0, VI_ENOMEM, or VI_EPROTO for what it has heard. After an error, the packer is only freed. */
int packer_error(const struct packer *p);

/* Where the next bytes go; NULL while enough are waiting. Then say how many came; 0 is the end. */
uint8_t *packer_room(struct packer *p, size_t *len);
void packer_came(struct packer *p, vi_time now, size_t len);
/* No more bytes are there at present. hungry: the line has nothing to do. Returns when to say that
 * again, or VI_NEVER. */
vi_time packer_idle(struct packer *p, vi_time now, bool hungry);

/* Takes what the receiver has sent. */
void packer_hear(struct packer *p, const uint8_t *data, size_t len);

/* The next message, which the caller frees; NULL: there is none yet. Questions don't wait for the
 * line to be hungry. */
struct pack_message *packer_next(struct packer *p, vi_time now, bool hungry);
/* Has the stream ended, and is every message taken? */
bool packer_is_done(const struct packer *p);

#endif
