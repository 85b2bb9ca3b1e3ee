/* What the files of a stream's thread share. */
#ifndef OVERLAY_CARRIER_INTERNAL_H
#define OVERLAY_CARRIER_INTERNAL_H

#include "overlay/bulk/outbox.h"
#include "overlay/bulk/carrier.h"

/* ---- carrier_io.c ---- */

enum carrier_break { CARRIER_RESET, CARRIER_SILENT };

void carrier_finish(struct carrier *c, int err, const char *why);
/* The connection is of no use any more. That is the end, unless the stream is resumable. */
void carrier_break(struct carrier *c, const char *why, enum carrier_break how);
void carrier_moved(struct carrier *c);
void carrier_count(struct carrier *c, uint64_t bytes);
/* Does the limit of bandwidth allow it? If not: the milliseconds until it does. */
bool carrier_may_send(struct carrier *c);
int carrier_until_tokens(const struct carrier *c);
/* Waits until something can be done at the connection or the descriptor; their events are 0 if they
 * aren't looked at. ms: at most so long; -1: no matter how long. c->wake interrupts it. Returns the
 * connection's events. */
short carrier_wait(struct carrier *c, short tcp, short fd, int ms);
bool carrier_has_pending(const struct carrier *c);
/* These return false if nothing can be done at present. */
bool carrier_send(struct carrier *c);
bool carrier_receive(struct carrier *c);
bool carrier_receive_patiently(struct carrier *c); /* if c->patient, it waits for a while */
bool carrier_write(struct carrier *c);             /* c->data, to the descriptor */

/* ---- plain.c ---- */

void plain_send_step(struct carrier *c);
void plain_receive_step(struct carrier *c);

/* ---- packed.c: what both ends of a packed stream do ---- */

struct packed {
    struct packed *next; /* among the leftovers */
    struct outbox outbox;
    uint64_t got, got_told; /* bytes of the other end's messages */
    vi_time told, heard;    /* when the last note went, and when anything came */
    bool must_tell;
    bool end_sent, end_heard;
    /* sender */
    struct effort effort;
    struct packer *packer;
    size_t unsent_max; /* that the kernel was told */
    vi_time listened;
    /* receiver */
    struct unpacker *unpacker;
    const uint8_t *record; /* what the unpacker hasn't used yet */
    size_t record_len;
    struct stream *former; /* of a broken connection, while `record` or c->data point into it */
    vi_time since, for_line;
    double starving;
};

/* Returns 0 or VI_ENOMEM. */
int packed_open(struct carrier *c);
void packed_close(struct carrier *c);
/* c->stream is a new one. This frees the old one, now or later. */
void packed_resume(struct carrier *c, struct stream *old);
/* Takes one event of the stream. Returns its kind: with STREAM_DATA, the caller must use it. */
enum stream_event_kind packed_event(struct carrier *c, struct stream_event *ev);
/* Tells the other end how much has come. */
void packed_tell(struct carrier *c, vi_time now);
/* Makes a record of the outbox's next bytes. False: there are none, or they must wait. */
bool packed_put(struct carrier *c);

/* ---- packed_send.c, packed_receive.c ---- */

void packed_send_step(struct carrier *c);
void packed_receive_step(struct carrier *c);

#endif
