/* What both ends of a packed stream do. Each sends messages, and notes that say how many bytes of
 * the other's messages it has. On a new connection each begins with a note, and sends messages only
 * when it has the other's: from there on. */
#include "overlay/bulk/carrier_internal.h"

#include <stdlib.h>

#include "overlay/bulk/connection.h"
#include "overlay/bulk/leftovers.h"
#include "overlay/pack/spares.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"

#define NOTE_MAX 64

struct note {
    uint64_t got;
    double starving; /* from the receiver: see effort.h */
};

static const struct codec note_codec =
    CODEC(note, NOTE_MAX, F_TUPLE(F_ANY(note, got), F_PARTS(note, starving, 100, 0, 100), F_LATER));

int packed_open(struct carrier *c)
{
    struct packed *p = c->packed = calloc(1, sizeof *p);

    if (!p)
        return VI_ENOMEM;
    spares_open();
    p->told = p->heard = p->since = vi_clock_boottime();
    effort_init(&p->effort, p->since, connection_round_trip(c->tcp), (double)c->bandwidth * 1024);
    p->starving = 1;
    if (c->sending)
        p->packer = packer_new(&c->pack, &p->effort);
    else
        p->unpacker = unpacker_new(&c->unpack, c->wake);
    return p->packer || p->unpacker ? 0 : VI_ENOMEM;
}

static _Thread_local struct packed *leftovers;
static _Thread_local bool keeps_leftovers;

void bulk_free_leftovers(bool keep)
{
    keeps_leftovers = keep;
    for (struct packed *p; (p = leftovers);) {
        leftovers = p->next;
        outbox_free(&p->outbox);
        packer_free(p->packer);
        unpacker_free(p->unpacker);
        stream_free(p->former);
        free(p);
        spares_close();
    }
}

void packed_close(struct carrier *c)
{
    struct packed *p = c->packed;

    if (!p)
        return;
    if (p->unpacker)
        unpacker_stop(p->unpacker);
    c->packed = NULL;
    p->next = leftovers;
    leftovers = p;
    if (!keeps_leftovers || !c->done || c->err)
        bulk_free_leftovers(keeps_leftovers);
}

void packed_resume(struct carrier *c, struct stream *old)
{
    struct packed *p = c->packed;

    if (!p->former && (p->record_len || c->len))
        p->former = old;
    else
        stream_free(old);

    p->heard = vi_clock_boottime();
    p->must_tell = true;
    p->end_sent = p->end_heard = false;
    p->unsent_max = 0;
    c->resuming = true;
}

static void take_note(struct carrier *c, const struct stream_event *ev)
{
    struct packed *p = c->packed;
    uint64_t before = p->outbox.confirmed;
    struct note n;

    if (codec_decode(&note_codec, &n, ev->data, ev->len) || !outbox_confirm(&p->outbox, n.got)) {
        carrier_finish(c, VI_EPROTO, "the other side confirms what wasn't sent");
        return;
    }
    if (c->resuming)
        outbox_rewind(&p->outbox);
    c->resuming = false;

    effort_delivered(&p->effort, n.got - before, n.starving);
    c->delivered = p->outbox.delivered;
    if (n.got > before)
        carrier_moved(c);
}

enum stream_event_kind packed_event(struct carrier *c, struct stream_event *ev)
{
    struct packed *p = c->packed;

    stream_next(c->stream, ev);
    if (ev->kind == STREAM_NOTE) {
        take_note(c, ev);
    } else if (ev->kind == STREAM_FAILED) {
        carrier_finish(c, ev->err, vi_strerror(ev->err));
    } else if (ev->kind != STREAM_NONE && c->resuming) {
        carrier_finish(c, VI_EPROTO, "the other side doesn't say where to go on");
        return STREAM_FAILED;
    } else if (ev->kind == STREAM_DATA) {
        p->got += ev->len;
        carrier_moved(c);
    }

    p->end_heard |= ev->kind == STREAM_END;
    return ev->kind;
}

void packed_tell(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;
    struct note n = {p->got, p->starving};
    uint8_t bytes[NOTE_MAX];

    if (!p->end_sent &&
        stream_note(c->stream, bytes, codec_encode_fitting(&note_codec, &n, bytes, sizeof bytes)))
        carrier_finish(c, VI_ENOMEM, "out of memory");
    p->got_told = p->got;
    p->told = now;
    p->must_tell = false;
}

bool packed_put(struct carrier *c)
{
    struct outbox *b = &c->packed->outbox;
    const uint8_t *bytes;
    size_t n, used;

    if (c->resuming || b->sent == b->added)
        return false;
    bytes = outbox_take(b, STREAM_RECORD, &n);
    if (stream_write(c->stream, bytes, n, &used))
        carrier_finish(c, VI_ENOMEM, "the stream can't be encrypted");

    c->tokens -= (double)n;
    c->sent += n;
    return true;
}
