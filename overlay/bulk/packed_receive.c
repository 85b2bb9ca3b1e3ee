/* The receiver of a packed stream: connection → records → unpacker → descriptor. Nothing more is
 * received before all is written. As in a plain stream, its end marker follows the descriptor's
 * end.
 */
#include "overlay/bulk/carrier_internal.h"

#include <poll.h>
#include <sys/socket.h>

#include "peer/base/err.h"

#define TELL_BYTES      (256U << 10)
#define TELL_SOON       (5 * VI_MSEC) /* of fewer bytes */
#define TELL_ALWAYS     (1 * VI_SEC)
#define STARVING_OVER   (10 * VI_MSEC)
#define UNCONFIRMED_MAX (1U << 20)

static vi_time tells_at(const struct packed *p)
{
    uint64_t untold = p->got - p->got_told;
    return p->must_tell || untold >= TELL_BYTES ? 0 : p->told + (untold ? TELL_SOON : TELL_ALWAYS);
}

static void measure_starving(struct packed *p, vi_time now)
{
    if (now - p->since < STARVING_OVER)
        return;
    p->starving = (p->starving + (double)p->for_line / (double)(now - p->since)) / 2;
    p->since = now;
    p->for_line = 0;
}

/* These return false if nothing can be done at present. */

static bool send_some(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;
    struct pack_message *m = NULL;

    if (carrier_has_pending(c))
        return carrier_send(c);
    if (p->end_sent)
        return false;
    if (now >= tells_at(p)) {
        measure_starving(p, now);
        packed_tell(c, now);
        return true;
    }

    if (p->outbox.added - p->outbox.confirmed > UNCONFIRMED_MAX)
        carrier_finish(c, VI_EPROTO, "the other side confirms nothing");
    else if (unpacker_next(p->unpacker, now, &m))
        carrier_finish(c, VI_ENOMEM, "out of memory");
    if (m)
        outbox_add(&p->outbox, m);
    return packed_put(c) || m;
}

static void unpack_some(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;
    size_t used;
    int err = unpacker_feed(p->unpacker, now, p->record, p->record_len, &used, &c->data, &c->len);

    if (err) {
        carrier_finish(c, err, err == VI_EPROTO ? "the stream can't be unpacked" : "out of memory");
        return;
    }
    p->record += used;
    p->record_len -= used;
    carrier_count(c, c->len);
}

static void end_descriptor(struct carrier *c, vi_time now)
{
    if (!unpacker_may_end(c->packed->unpacker)) {
        carrier_finish(c, VI_EPROTO, "the stream ends amid a message");
        return;
    }
    shutdown(c->fd, SHUT_WR);
    c->ended = true;

    packed_tell(c, now);
    c->packed->end_sent = true;
    if (stream_end(c->stream))
        carrier_finish(c, VI_EIO, "the stream can't be encrypted");
}

static bool receive_some(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;
    struct stream_event ev;

    if (c->len)
        return carrier_write(c);
    if (p->record_len) {
        unpack_some(c, now);
        return true;
    }
    stream_free(p->former);
    p->former = NULL;

    switch (packed_event(c, &ev)) {
    case STREAM_NONE: return !p->end_heard && carrier_receive(c);
    case STREAM_DATA:
        p->record = ev.data;
        p->record_len = ev.len;
        break;
    case STREAM_END: end_descriptor(c, now); break;
    default: break;
    }
    return true;
}

static void wait_for_more(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;
    bool pending = carrier_has_pending(c), for_line = !c->len && !p->end_heard;
    vi_time span = pending || p->end_sent ? TELL_ALWAYS : tells_at(p) - now;

    (void)carrier_wait(c, (short)((for_line ? POLLIN : 0) | (pending ? POLLOUT : 0)),
                       c->len ? POLLOUT : 0, span > 0 ? (int)(span / VI_MSEC) + 1 : 0);
    if (for_line)
        p->for_line += vi_clock_boottime() - now;
}

void packed_receive_step(struct carrier *c)
{
    vi_time now = vi_clock_boottime();
    bool did = send_some(c, now);

    if (!c->done && !c->broken)
        did |= receive_some(c, now);
    if (stream_finished(c->stream))
        carrier_finish(c, 0, "whole");
    else if (!did && !c->done && !c->broken)
        wait_for_more(c, now);
}
