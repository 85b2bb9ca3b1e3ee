/* The sender of a packed stream: descriptor → packer → outbox → records → connection.
 *
 * A frame is packed only when all before it is with the kernel, and the kernel keeps little that it
 * hasn't sent. So what a suspended guest still has to send waits behind little else. */
#include "overlay/bulk/carrier_internal.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

#include "overlay/bulk/connection.h"
#include "peer/base/err.h"

#define UNCONFIRMED_MAX (64U << 20)
#define UNSENT_LEAST    (256U << 10)
#define UNSENT_TIME     0.06 /* seconds of the line; packing a frame must take less than half */
#define LISTEN          (1 * VI_MSEC) /* while it is busy */
#define BATCH_RECORDS   4
#define BATCH_TIME      0.001 /* seconds of the line */
#define TELL_BYTES      4096
#define SILENCE         (8 * VI_SEC) /* the receiver says something each second */

static bool is_hungry(const struct carrier *c)
{
    const struct outbox *b = &c->packed->outbox;
    return b->sent == b->added && b->added - b->confirmed < UNCONFIRMED_MAX;
}

static void keep_little_unsent(struct carrier *c)
{
    struct packed *p = c->packed;
    double bytes = p->effort.rate * UNSENT_TIME;
    size_t most = bytes < UNSENT_LEAST      ? UNSENT_LEAST
                  : bytes < UNCONFIRMED_MAX ? (size_t)bytes
                                            : UNCONFIRMED_MAX;

    if (most > p->unsent_max + p->unsent_max / 4 || most < p->unsent_max / 2)
        connection_limit_unsent(c->tcp, p->unsent_max = most);
}

/* These return false if nothing can be done at present. */

static bool take_message(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;
    struct pack_message *m = packer_next(p->packer, now, is_hungry(c));

    if (!m)
        return false;
    outbox_add(&p->outbox, m);
    keep_little_unsent(c);
    return true;
}

/* On a fast line several records share a system call, and fill the kernel's large packets. On a
 * slow one they would only wait in front of a suspended guest's last pages. */
static bool put_some(struct carrier *c)
{
    double bytes = c->packed->effort.rate * BATCH_TIME;
    unsigned n = 0;

    while (!c->done && carrier_may_send(c) && packed_put(c))
        if (++n == BATCH_RECORDS || (double)n * STREAM_RECORD > bytes)
            break;
    return n > 0;
}

static bool send_some(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;

    if (carrier_has_pending(c))
        return carrier_send(c);
    if (p->must_tell || p->got - p->got_told >= TELL_BYTES) {
        packed_tell(c, now);
        return true;
    }
    if (c->resuming || p->end_sent)
        return false;
    if (!packer_is_done(p->packer) || p->outbox.sent < p->outbox.added)
        return put_some(c);

    p->end_sent = true;
    if (stream_end(c->stream))
        carrier_finish(c, VI_EIO, "the stream can't be encrypted");
    return true;
}

/* *again: when to come back although nothing new is there; 0 if it doesn't read at present. */
static bool read_some(struct carrier *c, vi_time now, vi_time *again)
{
    struct packer *packer = c->packed->packer;
    size_t len;
    uint8_t *room = packer_room(packer, &len);
    ssize_t n = room ? recv(c->fd, room, len, MSG_DONTWAIT) : 0;

    *again = 0;
    if (!room)
        return false;
    if (n < 0 && errno != EAGAIN && errno != EINTR)
        carrier_finish(c, VI_EIO, "the local end of the stream failed");
    if (n < 0) {
        *again = packer_idle(packer, now, is_hungry(c));
        return false;
    }

    c->ended = n == 0;
    packer_came(packer, now, (size_t)n);
    carrier_count(c, (uint64_t)n);
    carrier_moved(c);
    return true;
}

static bool listen_some(struct carrier *c, vi_time now)
{
    struct packed *p = c->packed;
    struct stream_event ev;
    bool came = !p->end_heard && carrier_receive(c);

    p->listened = now;
    while (!c->done && packed_event(c, &ev) != STREAM_NONE) {
        p->heard = now;
        if (ev.kind == STREAM_DATA && !c->done)
            packer_hear(p->packer, ev.data, ev.len);
        else if (ev.kind == STREAM_END && !p->end_sent)
            carrier_finish(c, VI_EREFUSED, "the other side ended early");
    }

    if (!came && now > p->heard + SILENCE && stream_form(c->stream) == STREAM_RESUMABLE)
        carrier_break(c, "the other side has become silent", CARRIER_SILENT);
    return came;
}

static void wait_for_more(struct carrier *c, vi_time now, vi_time again)
{
    struct packed *p = c->packed;
    bool pending = carrier_has_pending(c), unsent = p->outbox.sent < p->outbox.added;
    bool for_line = pending || !is_hungry(c);
    vi_time span = again && again - now < VI_SEC ? again - now : VI_SEC;
    int ms = span > 0 ? (int)((span + VI_MSEC - 1) / VI_MSEC) : 0;

    if (unsent && !pending && !c->resuming && carrier_until_tokens(c) < ms)
        ms = carrier_until_tokens(c);
    (void)carrier_wait(c, pending ? POLLIN | POLLOUT : POLLIN, again ? POLLIN : 0, ms);
    effort_waited(&p->effort, vi_clock_boottime() - now, for_line);
}

void packed_send_step(struct carrier *c)
{
    struct packed *p = c->packed;
    vi_time now = vi_clock_boottime(), again;
    bool did = send_some(c, now);

    did |= read_some(c, now, &again);
    did |= take_message(c, now);
    if (!did || now > p->listened + LISTEN)
        did |= listen_some(c, now);

    if (packer_error(p->packer))
        carrier_finish(c, packer_error(p->packer), vi_strerror(packer_error(p->packer)));
    else if (stream_finished(c->stream))
        carrier_finish(c, 0, "whole");
    else if (!did && !c->done && !c->broken)
        wait_for_more(c, now, again);
}
