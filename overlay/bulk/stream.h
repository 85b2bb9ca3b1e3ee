/* Bulk streams: the mesh's handshake and encrypted records over a byte stream (TCP). Pure.
 *
 * The initiator sends one handshake message and gets one. Then both send records: a header of 4
 * bytes (24 bits length and 8 bits kind, authenticated), ciphertext, tag. Each direction has its
 * own key and counter. After STREAM_REKEY records it derives a new key in a way that can't be
 * reversed. The first record is the purpose, which the caller chooses. The last one is an end
 * marker, so that a stream that was cut off can't pass for a complete one. The cipher is chosen as
 * in overlay/session/mesh.h: AES-GCM if both sides have it.
 *
 *   initiator: stream_new; send what is pending and feed what arrives until STREAM_OPEN; then write
 *              and end
 *   responder: stream_new; feed what arrives until STREAM_OPEN, which has the purpose and the
 * peer */
#ifndef OVERLAY_STREAM_H
#define OVERLAY_STREAM_H

#include "overlay/session/mesh.h"

#define STREAM_RECORD  65536      /* most bytes of plaintext in a record */
#define STREAM_PURPOSE 256        /* most bytes of the purpose */
#define STREAM_REKEY   (1U << 16) /* records with one key (4 GiB) */
#define STREAM_OUT_MAX (4U << 20) /* most bytes that wait to be sent */
#define STREAM_TOKEN   16

struct stream;

/* What the records carry. */
enum stream_form {
    STREAM_PLAIN,    /* the initiator's bytes */
    STREAM_PACKED,   /* messages in both directions (overlay/pack/), and notes */
    STREAM_RESUMABLE /* the same, and another stream may go on where this one breaks */
};

enum stream_event_kind {
    STREAM_NONE,  /* nothing has happened (yet) */
    STREAM_OPEN,  /* the other side is authenticated; a responder also gets the purpose */
    STREAM_DATA,  /* plaintext has arrived */
    STREAM_NOTE,  /* the same, from stream_note() */
    STREAM_END,   /* the other side has ended its direction properly */
    STREAM_FAILED /* `err` says why; nothing more will come, so close the connection */
};

struct stream_event {
    enum stream_event_kind kind;
    struct vi_id peer;       /* OPEN */
    const struct cert *cert; /* OPEN: the peer's certificate, valid as long as the stream */
    const uint8_t *data;     /* OPEN: the purpose; DATA: plaintext. Valid until the next call. */
    size_t len;
    int err; /* FAILED: an enum vi_err */
};

/* Makes one end of a stream. `cfg` is the mesh's configuration (keys, certificate, trust, wall
 * clock, refuse), and must stay valid as long as the stream. `rng` is only used during this call.
 * remote_x and remote_id say whom the initiator calls; a responder has NULL. Returns NULL if there
 * is no memory, or if something is out of range. */
struct stream *stream_new(const struct mesh_config *cfg, struct vi_rng *rng,
                          const uint8_t *remote_x, const struct vi_id *remote_id,
                          const void *purpose, size_t purpose_len, vi_time now);
void stream_free(struct stream *s);
/* The initiator says this before STREAM_OPEN. It gets STREAM_PLAIN if the responder knows no other.
 */
void stream_wish(struct stream *s, enum stream_form form);
/* After STREAM_OPEN: what both have agreed on, and a secret that only they know. */
enum stream_form stream_form(const struct stream *s);
const uint8_t *stream_token(const struct stream *s);

/* Takes bytes from the connection: receive into the room, say how many came, and take events until
 * there is none. There is room for a whole record if the last event was STREAM_NONE. */
uint8_t *stream_room(struct stream *s, size_t *len);
void stream_came(struct stream *s, size_t len);
void stream_next(struct stream *s, struct stream_event *ev);
/* Tell the stream that the connection has ended. The event is STREAM_NONE if the other side had
 * ended properly, else STREAM_FAILED with VI_EPROTO. */
void stream_feed_eof(struct stream *s, struct stream_event *ev);

/* Encrypts as much of the plaintext as there is room for, in records of at most STREAM_RECORD
 * bytes. *used is how much it took. Returns VI_ESTATE before STREAM_OPEN or after stream_end, and
 * VI_EAGAIN if there is no room: then send first. So a slow connection slows down whoever produces
 * the data. */
int stream_write(struct stream *s, const void *data, size_t len, size_t *used);
/* The same without a copy: fill the place with up to STREAM_RECORD bytes, and say how many they
 * are. They become one record. The place is NULL if there is no room or no memory, or if nothing
 * may be written. It is valid until the next call. */
uint8_t *stream_place(struct stream *s);
int stream_put(struct stream *s, size_t len);
/* One record beside the data; not in a plain stream. Returns 0, VI_EAGAIN or VI_ESTATE. */
int stream_note(struct stream *s, const void *data, size_t len);
/* Ends our direction with an end marker. Returns 0, VI_EAGAIN or VI_ESTATE. */
int stream_end(struct stream *s);

/* Returns the bytes to send on the connection, or NULL if there are none. They are valid until the
 * next call. Then report how many were sent. */
const uint8_t *stream_pending(const struct stream *s, size_t *len);
void stream_sent(struct stream *s, size_t len);
/* Has our end marker been sent, and the other side's been received? */
bool stream_finished(const struct stream *s);

#endif
