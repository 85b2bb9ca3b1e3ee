/* Superframes: a frame of up to 64 KiB with one set of headers, which stands for many frames of one
 * connection. They are split into frames that fit a datagram each, and joined again at the other
 * end. The payload isn't read for this, because checksums stay unfinished (vnet.h). Pure. */
#ifndef OVERLAY_GSO_H
#define OVERLAY_GSO_H

#include "overlay/datapath/vnet.h"

/* ---- one superframe → frames ----------------------------------------------------------------- */

struct gso_split {
    const uint8_t *frame;
    uint8_t head[VNET_HEADERS]; /* a copy of its headers */
    size_t len, at;             /* at: payload bytes that were handed out already */
    struct vnet_frame f;
    unsigned size, index;
    uint16_t pseudo; /* the pseudo-header's sum without the length */
};

/* Begins to split `frame`, which must stay valid until the last segment is taken. `f` is the result
 * of vnet_check(). Each segment has f->gso_size bytes of payload. TCP segments have less if the
 * frames would be longer than `most` and IP's identification doesn't matter (IPv6 or "don't
 * fragment"; RFC 6864). A TCP stream has no boundaries that this could break. */
void gso_split_begin(struct gso_split *s, const uint8_t *frame, size_t len,
                     const struct vnet_frame *f, size_t most);
/* Returns the length of the next frame, or 0 after the last one. */
size_t gso_split_size(const struct gso_split *s);
/* Writes the next frame, gso_split_size() bytes, with an unfinished checksum. */
void gso_split_next(struct gso_split *s, uint8_t *out);
/* The same without copying the payload: writes the headers before it, over what the earlier frames
 * were, and returns where they begin. `frame` is the one that is being split. */
uint8_t *gso_split_in_place(struct gso_split *s, uint8_t *frame);

/* ---- frames → superframes -------------------------------------------------------------------- */

#define GSO_RUN 64 /* most frames in a superframe */

struct gso_part {
    uint8_t *p;
    size_t len;
};

/* Consecutive Ethernet frames of one connection, which are sent as one. Set it to zero before use.
 */
struct gso_run {
    unsigned n; /* number of frames; 0: empty */
    bool closed, partial;
    struct vnet_frame f; /* the first frame's headers */
    size_t len;          /* length of all frames as one superframe */
    uint32_t next_seq;
    uint16_t next_id;
    struct gso_part frame[GSO_RUN];
    uint8_t head[VNET_HDR + VNET_HEADERS]; /* written by gso_run_finish() */
    struct gso_part out[GSO_RUN + 1];
};

/* Adds a frame to the run. Returns false if it doesn't belong there: then finish the run first. An
 * empty run accepts any frame. `partial`: its TCP or UDP checksum is unfinished. `udp`: join UDP
 * frames too. The frame isn't changed, and must stay valid until the run is emptied (n = 0). */
bool gso_run_add(struct gso_run *r, uint8_t *frame, size_t len, bool partial, bool udp);
/* Prepares the run for one write to the TAP, header first: out[0 … returned value - 1]. r->f
 * then describes the whole. */
unsigned gso_run_finish(struct gso_run *r);

#endif
