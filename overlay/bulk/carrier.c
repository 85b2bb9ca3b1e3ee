/* Carries an open stream's bytes. See carrier.h.
 *
 * Sender: receives from the descriptor into the place where the record is then encrypted, and sends
 * it. Nothing more is read before all of it is sent. At the descriptor's end it sends the end
 * marker, and waits for the other side's.
 *
 * Receiver: receives records, decrypts them where they are, and writes them to the descriptor from
 * there. Nothing more is received before all is written. After the end marker it ends the
 * descriptor's direction, and only then sends its own end marker: so the sender's success means
 * that the descriptor has got everything. */
#include "overlay/bulk/carrier.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "overlay/bulk/connection.h"
#include "peer/base/err.h"
#include "peer/base/thread.h"

/* A Unix socket takes more long before poll() says so, so the thread also looks by itself. */
#define LOOK_MS 5000

static void finish(struct carrier *c, int err, const char *why)
{
    if (c->done)
        return;
    c->done = true;
    c->err = err;
    snprintf(c->why, sizeof c->why, "%s", why);
}

/* ---- waiting ---- */

static void moved(struct carrier *c)
{
    c->moved = vi_clock_boottime();
}

static void count(struct carrier *c, uint64_t bytes)
{
    atomic_fetch_add_explicit(&c->bytes, bytes, memory_order_relaxed);
    if (bytes)
        atomic_store_explicit(&c->carried_at, vi_clock_boottime(), memory_order_relaxed);
}

/* After a pause at most 250 ms' worth may be sent at once. */
static bool may_send(struct carrier *c)
{
    uint64_t bandwidth = atomic_load_explicit(&c->bandwidth, memory_order_relaxed);
    vi_time now;
    if (!bandwidth) {
        c->tokens = 0; /* a limit that comes later doesn't count what was sent before */
        c->filled = c->moved;
        return true;
    }
    now = vi_clock_boottime();
    c->tokens += (double)(now - c->filled) / 1e6 * (double)bandwidth * 1024;
    c->filled = now;
    if (c->tokens > (double)bandwidth * 1024 / 4)
        c->tokens = (double)bandwidth * 1024 / 4;
    return c->tokens > 0;
}

/* Milliseconds until more may be sent. carrier_limit() interrupts the wait. */
static int until_tokens(const struct carrier *c)
{
    double bandwidth = (double)atomic_load_explicit(&c->bandwidth, memory_order_relaxed),
           ms = bandwidth > 0 ? -c->tokens / (bandwidth * 1.024) : 0;
    return ms < 1000 ? (int)ms + 1 : 1000;
}

/* Waits until something can be done at the connection or the descriptor; their events are 0 if they
 * aren't looked at. ms: at most so long; -1: no matter how long. Returns the connection's events.
 */
static short wait_until(struct carrier *c, short tcp, short fd, int ms)
{
    struct pollfd p[] = {{.fd = c->wake, .events = POLLIN},
                         {.fd = tcp ? c->tcp : -1, .events = tcp},
                         {.fd = fd ? c->fd : -1, .events = fd}};
    vi_time silent = vi_clock_boottime() - c->moved;
    uint64_t n;
    if (silent > BULK_SILENCE) {
        finish(c, VI_ETIMEDOUT, "nothing moved for a minute");
        return 0;
    }
    if (ms < 0)
        ms = (int)((BULK_SILENCE - silent) / VI_MSEC) + 1;
    if (ms > LOOK_MS)
        ms = LOOK_MS;
    if (poll(p, 3, ms) <= 0)
        return 0;
    if (p[0].revents)
        (void)!read(c->wake, &n, sizeof n); /* the caller looks for what has changed */
    return p[1].revents;
}

/* ---- the connection ---- */

/* These return false if nothing can be done at present. */

static bool send_pending(struct carrier *c)
{
    size_t len;
    const uint8_t *p = stream_pending(c->stream, &len);
    ssize_t n = send(c->tcp, p, len, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n > 0) {
        stream_sent(c->stream, (size_t)n);
        moved(c);
    } else if (n < 0 && errno == EAGAIN) {
        return false;
    } else if (n < 0 && errno != EINTR) {
        finish(c, VI_EIO, strerror(errno));
    }
    return true;
}

static bool receive(struct carrier *c)
{
    size_t len;
    uint8_t *p = stream_room(c->stream, &len);
    ssize_t n = recv(c->tcp, p, len, MSG_DONTWAIT);
    if (n > 0) {
        stream_came(c->stream, (size_t)n);
        moved(c);
    } else if (n == 0) {
        finish(c, VI_EIO, "the other side closed the connection");
    } else if (errno == EAGAIN) {
        return false;
    } else if (errno != EINTR) {
        finish(c, VI_EIO, strerror(errno));
    }
    return true;
}

static bool has_pending(const struct carrier *c)
{
    size_t len;
    return stream_pending(c->stream, &len) != NULL;
}

/* ---- sending ---- */

static bool read_descriptor(struct carrier *c)
{
    uint8_t *place = stream_place(c->stream);
    ssize_t n = place ? recv(c->fd, place, STREAM_RECORD, MSG_DONTWAIT) : 0;
    int err;
    if (!place) {
        finish(c, VI_ENOMEM, "out of memory");
    } else if (n < 0 && errno == EAGAIN) {
        return false;
    } else if (n < 0 && errno != EINTR) {
        finish(c, VI_EIO, "the local end of the stream failed");
    } else if (n >= 0) {
        c->ended = n == 0;
        err = n ? stream_put(c->stream, (size_t)n) : stream_end(c->stream);
        c->tokens -= (double)n;
        count(c, (uint64_t)n);
        moved(c);
        if (err)
            finish(c, err, "the stream can't be encrypted");
    }
    return true;
}

/* The other side sends nothing but its end marker. */
static void take_answer(struct carrier *c)
{
    struct stream_event ev;
    (void)receive(c);
    do {
        stream_next(c->stream, &ev);
        if (ev.kind == STREAM_FAILED)
            finish(c, ev.err, vi_strerror(ev.err));
        else if (ev.kind == STREAM_DATA)
            finish(c, VI_EPROTO, "unexpected data came on the stream");
        else if (ev.kind == STREAM_END && !c->ended)
            finish(c, VI_EREFUSED, "the other side ended early");
    } while (ev.kind != STREAM_NONE && !c->done);
}

static void sender_waits(struct carrier *c, short tcp, short fd, int ms)
{
    if (wait_until(c, POLLIN | tcp, fd, ms) & ~POLLOUT)
        take_answer(c);
}

static void send_step(struct carrier *c)
{
    if (has_pending(c)) {
        if (!send_pending(c))
            sender_waits(c, POLLOUT, 0, -1);
    } else if (stream_finished(c->stream)) {
        finish(c, 0, "whole");
    } else if (c->ended) {
        sender_waits(c, 0, 0, -1);
    } else if (!may_send(c)) {
        sender_waits(c, 0, 0, until_tokens(c));
    } else if (!read_descriptor(c)) {
        sender_waits(c, 0, POLLIN, -1);
    }
}

/* ---- receiving ---- */

static bool write_descriptor(struct carrier *c)
{
    ssize_t n = send(c->fd, c->data, c->len, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n > 0) {
        c->data += n;
        c->len -= (size_t)n;
        moved(c);
    } else if (n < 0 && errno == EAGAIN) {
        return false;
    } else if (n < 0 && errno != EINTR) {
        finish(c, VI_EIO, "the local end of the stream failed");
    }
    return true;
}

/* All that has come is written. */
static void receive_more(struct carrier *c)
{
    if (has_pending(c)) {
        if (!send_pending(c))
            (void)wait_until(c, POLLOUT, 0, -1);
    } else if (stream_finished(c->stream)) {
        finish(c, 0, "whole");
    } else if (c->ended) {
        shutdown(c->fd, SHUT_WR);
        if (stream_end(c->stream))
            finish(c, VI_EIO, "the stream can't be encrypted");
    } else if (!receive(c)) {
        (void)wait_until(c, POLLIN, 0, -1);
    }
}

static void receive_step(struct carrier *c)
{
    struct stream_event ev;
    if (c->len) {
        if (!write_descriptor(c))
            (void)wait_until(c, 0, POLLOUT, -1);
        return;
    }
    stream_next(c->stream, &ev);
    if (ev.kind == STREAM_NONE) {
        receive_more(c);
    } else if (ev.kind == STREAM_DATA) {
        c->data = ev.data;
        c->len = ev.len;
        count(c, ev.len);
    } else if (ev.kind == STREAM_END) {
        c->ended = true;
    } else {
        finish(c, ev.err, vi_strerror(ev.err));
    }
}

/* ---- the thread ---- */

static void *run(void *arg)
{
    struct carrier *c = arg;
    vi_thread_background("violin-stream");
    while (!c->done && !atomic_load(&c->stop))
        if (c->sending)
            send_step(c);
        else
            receive_step(c);
    if (c->done)
        uv_async_send(c->over);
    return NULL;
}

int carrier_start(struct carrier *c)
{
    c->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (c->wake < 0)
        return VI_EIO;
    c->moved = c->filled = vi_clock_boottime();
    atomic_init(&c->stop, false);
    if (!vi_thread_start(&c->thread, run, c))
        return 0;
    close(c->wake);
    return VI_ENOMEM;
}

static void wake(struct carrier *c)
{
    uint64_t one = 1;
    (void)!write(c->wake, &one, sizeof one);
}

void carrier_end(struct carrier *c)
{
    atomic_store(&c->stop, true);
    wake(c);
    pthread_join(c->thread, NULL);
    close(c->wake);
}

void carrier_limit(struct carrier *c, uint64_t bandwidth)
{
    if (atomic_exchange_explicit(&c->bandwidth, bandwidth, memory_order_relaxed) != bandwidth)
        wake(c);
}

void carrier_figures(const struct carrier *c, bool connected, struct bulk_figures *f)
{
    uint64_t waiting = connected ? connection_waiting(c->tcp) : 0;

    f->sent = f->bytes = atomic_load_explicit(&c->bytes, memory_order_relaxed);
    f->delivered = waiting < f->bytes ? f->bytes - waiting : 0;
    f->round_trip = connected ? connection_round_trip(c->tcp) : 0;
}
