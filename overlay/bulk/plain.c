/* Carries a plain stream's bytes.
 *
 * Sender: receives from the descriptor into the place where the record is then encrypted, and sends
 * it. Nothing more is read before all of it is sent. At the descriptor's end it sends the end
 * marker, and waits for the other side's.
 *
 * Receiver: receives records, decrypts them where they are, and writes them to the descriptor from
 * there. Nothing more is received before all is written. After the end marker it ends the
 * descriptor's direction, and only then sends its own end marker: so the sender's success means
 * that the descriptor has got everything.
 *
 * Somebody waits for a brief message, such as a guest for its write to a standby copy, and a pause
 * follows it. So the sender puts off until that pause what it can. */
#include "overlay/bulk/carrier_internal.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

#include "peer/base/err.h"

#define BRIEF (17 << 10) /* bytes: four blocks of a disk, and their headers */

/* ---- sending ---- */

/* Taking bytes out of a Unix socket wakes whoever reads at its other end, in vain. So those of a
 * message that is likely to be brief are only peeked at, and taken when they have been sent. */
static bool read_descriptor(struct carrier *c)
{
    uint8_t *place = stream_place(c->stream);
    ssize_t n =
        place ? recv(c->fd, place, STREAM_RECORD, MSG_DONTWAIT | (c->brief ? MSG_PEEK : 0)) : 0;
    int err;
    if (!place) {
        carrier_finish(c, VI_ENOMEM, "out of memory");
    } else if (n < 0 && errno == EAGAIN) {
        return false;
    } else if (n < 0 && errno != EINTR) {
        carrier_finish(c, VI_EIO, "the local end of the stream failed");
    } else if (n >= 0) {
        c->ended = n == 0;
        c->peeked = c->brief ? (size_t)n : 0;
        c->brief = n <= BRIEF;
        err = n ? stream_put(c->stream, (size_t)n) : stream_end(c->stream);
        c->tokens -= (double)n;
        carrier_count(c, (uint64_t)n);
        carrier_moved(c);
        if (err)
            carrier_finish(c, err, "the stream can't be encrypted");
    }
    return true;
}

/* The other side sends nothing but its end marker. */
static void take_answer(struct carrier *c)
{
    struct stream_event ev;
    (void)carrier_receive(c);
    do {
        stream_next(c->stream, &ev);
        if (ev.kind == STREAM_FAILED)
            carrier_finish(c, ev.err, vi_strerror(ev.err));
        else if (ev.kind == STREAM_DATA)
            carrier_finish(c, VI_EPROTO, "unexpected data came on the stream");
        else if (ev.kind == STREAM_END && !c->ended)
            carrier_finish(c, VI_EREFUSED, "the other side ended early");
    } while (ev.kind != STREAM_NONE && !c->done);
}

static void sender_waits(struct carrier *c, short tcp, short fd, int ms)
{
    if (carrier_wait(c, POLLIN | tcp, fd, ms) & ~POLLOUT)
        take_answer(c);
}

static void await_descriptor(struct carrier *c)
{
    sender_waits(c, 0, POLLIN, -1);
}

static void take_peeked(struct carrier *c)
{
    uint8_t *unused = stream_place(c->stream);
    ssize_t n = unused ? recv(c->fd, unused, c->peeked, MSG_DONTWAIT) : 0;

    if (n <= 0) {
        carrier_finish(c, VI_EIO, "the local end of the stream failed");
        return;
    }
    c->peeked -= (size_t)n;
    if (c->brief && !c->peeked)
        await_descriptor(c);
}

void plain_send_step(struct carrier *c)
{
    if (carrier_has_pending(c)) {
        if (!carrier_send(c))
            sender_waits(c, POLLOUT, 0, -1);
    } else if (c->peeked) {
        take_peeked(c);
    } else if (stream_finished(c->stream)) {
        carrier_finish(c, 0, "whole");
    } else if (c->ended) {
        sender_waits(c, 0, 0, -1);
    } else if (!carrier_may_send(c)) {
        sender_waits(c, 0, 0, carrier_until_tokens(c));
    } else if (!read_descriptor(c)) {
        await_descriptor(c);
    }
}

/* ---- receiving ---- */

/* All that has come is written. */
static void receive_more(struct carrier *c)
{
    if (carrier_has_pending(c)) {
        if (!carrier_send(c))
            (void)carrier_wait(c, POLLOUT, 0, -1);
    } else if (stream_finished(c->stream)) {
        carrier_finish(c, 0, "whole");
    } else if (c->ended) {
        shutdown(c->fd, SHUT_WR);
        if (stream_end(c->stream))
            carrier_finish(c, VI_EIO, "the stream can't be encrypted");
    } else if (!carrier_receive_patiently(c)) {
        (void)carrier_wait(c, POLLIN, 0, -1);
    }
}

void plain_receive_step(struct carrier *c)
{
    struct stream_event ev;
    if (c->len) {
        if (!carrier_write(c))
            (void)carrier_wait(c, 0, POLLOUT, -1);
        return;
    }
    stream_next(c->stream, &ev);
    if (ev.kind == STREAM_NONE) {
        receive_more(c);
    } else if (ev.kind == STREAM_DATA) {
        c->data = ev.data;
        c->len = ev.len;
        carrier_count(c, ev.len);
    } else if (ev.kind == STREAM_END) {
        c->ended = true;
    } else {
        carrier_finish(c, ev.err, vi_strerror(ev.err));
    }
}
