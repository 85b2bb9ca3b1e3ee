/* What the thread of any stream does with its connection and its descriptor. */
#include "overlay/bulk/carrier_internal.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"

/* A Unix socket takes more long before poll() says so, so the thread also looks by itself. */
#define LOOK_MS       5000
#define RESUME_WITHIN (20 * VI_SEC)
#define RESUME_AT_END (5 * VI_SEC) /* a guest whose memory has all been read stands still */

void carrier_finish(struct carrier *c, int err, const char *why)
{
    if (c->done)
        return;
    c->err = err;
    snprintf(c->why, sizeof c->why, "%s", why);
    c->done = true;
}

void carrier_break(struct carrier *c, const char *why, enum carrier_break how)
{
    if (c->done || c->broken)
        return;
    if (stream_form(c->stream) != STREAM_RESUMABLE) {
        carrier_finish(c, VI_EIO, why);
    } else if (c->resuming && how == CARRIER_RESET && c->sending) {
        c->done = true; /* the receiver has refused to go on; `why` stays that of the break */
    } else {
        snprintf(c->why, sizeof c->why, "%s", why);
        c->err = VI_EIO;
        c->gives_up = how == CARRIER_SILENT
                          ? VI_NEVER
                          : vi_clock_boottime() + (c->ended ? RESUME_AT_END : RESUME_WITHIN);
        c->broken = true;
    }
}

/* ---- waiting ---- */

void carrier_moved(struct carrier *c)
{
    c->moved = vi_clock_boottime();
}

void carrier_count(struct carrier *c, uint64_t bytes)
{
    atomic_fetch_add_explicit(&c->bytes, bytes, memory_order_relaxed);
    if (bytes)
        atomic_store_explicit(&c->carried_at, vi_clock_boottime(), memory_order_relaxed);
}

bool carrier_may_send(struct carrier *c)
{
    uint64_t bandwidth = atomic_load_explicit(&c->bandwidth, memory_order_relaxed);
    vi_time now;
    if (!bandwidth) {
        c->tokens = 0; /* a limit that comes later doesn't count what was sent before */
        c->filled = c->moved;
        return true;
    }

    /* After a pause at most 250 ms' worth may be sent at once. */
    now = vi_clock_boottime();
    c->tokens += (double)(now - c->filled) / 1e6 * (double)bandwidth * 1024;
    c->filled = now;
    if (c->tokens > (double)bandwidth * 1024 / 4)
        c->tokens = (double)bandwidth * 1024 / 4;
    return c->tokens > 0;
}

int carrier_until_tokens(const struct carrier *c)
{
    double bandwidth = (double)atomic_load_explicit(&c->bandwidth, memory_order_relaxed),
           ms = bandwidth > 0 ? -c->tokens / (bandwidth * 1.024) : 0;
    return ms < 1000 ? (int)ms + 1 : 1000;
}

short carrier_wait(struct carrier *c, short tcp, short fd, int ms)
{
    struct pollfd p[] = {{.fd = c->wake, .events = POLLIN},
                         {.fd = tcp ? c->tcp : -1, .events = tcp},
                         {.fd = fd ? c->fd : -1, .events = fd}};
    vi_time silent = vi_clock_boottime() - c->moved, most = c->silence ? c->silence : BULK_SILENCE;
    uint64_t n;
    if (silent > most) {
        carrier_finish(c, VI_ETIMEDOUT,
                       c->silence ? "nothing moved for too long" : "nothing moved for a minute");
        return 0;
    }
    if (ms < 0)
        ms = (int)((most - silent) / VI_MSEC) + 1;
    if (ms > LOOK_MS)
        ms = LOOK_MS;
    if (poll(p, 3, ms) <= 0)
        return 0;
    if (p[0].revents)
        (void)!read(c->wake, &n, sizeof n); /* the caller looks for what has changed */
    return p[1].revents;
}

/* ---- the connection ---- */

/* The notes of a packed stream come and go although nothing moves. */
static void connection_moved(struct carrier *c)
{
    if (!c->packed)
        carrier_moved(c);
}

bool carrier_send(struct carrier *c)
{
    size_t len;
    const uint8_t *p = stream_pending(c->stream, &len);
    ssize_t n = send(c->tcp, p, len, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n > 0) {
        stream_sent(c->stream, (size_t)n);
        connection_moved(c);
    } else if (n < 0 && errno == EAGAIN) {
        return false;
    } else if (n < 0 && errno != EINTR) {
        carrier_break(c, strerror(errno), CARRIER_RESET);
    }
    return true;
}

static bool receive(struct carrier *c, int flags)
{
    size_t len;
    uint8_t *p = stream_room(c->stream, &len);
    ssize_t n = recv(c->tcp, p, len, flags);
    if (n > 0) {
        stream_came(c->stream, (size_t)n);
        connection_moved(c);
    } else if (n == 0) {
        carrier_break(c, "the other side closed the connection", CARRIER_RESET);
    } else if (errno == EAGAIN) {
        return false;
    } else if (errno != EINTR) {
        carrier_break(c, strerror(errno), CARRIER_RESET);
    }
    return true;
}

bool carrier_receive(struct carrier *c)
{
    return receive(c, MSG_DONTWAIT);
}

bool carrier_receive_patiently(struct carrier *c)
{
    return receive(c, c->patient ? 0 : MSG_DONTWAIT);
}

bool carrier_has_pending(const struct carrier *c)
{
    size_t len;
    return stream_pending(c->stream, &len) != NULL;
}

/* ---- the descriptor ---- */

bool carrier_write(struct carrier *c)
{
    ssize_t n = send(c->fd, c->data, c->len, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n > 0) {
        c->data += n;
        c->len -= (size_t)n;
        carrier_moved(c);
    } else if (n < 0 && errno == EAGAIN) {
        return false;
    } else if (n < 0 && errno != EINTR) {
        carrier_finish(c, VI_EIO, "the local end of the stream failed");
    }
    return true;
}
