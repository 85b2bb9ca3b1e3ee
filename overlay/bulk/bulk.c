/* Bulk streams. See bulk.h.
 *
 * Here the event loop makes the connection and the handshake. As soon as the stream is open, a
 * thread of its own takes over (carrier.c). It tells the loop when it has ended, and the loop ends
 * it if the stream is given up.
 *
 * A stream fails if there is no connection, if the handshake is invalid, if it is refused, after a
 * long silence, or if the connection or a descriptor ends too early. */
#include "overlay/bulk/bulk.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "overlay/bulk/internal.h"
#include "overlay/session/netaddr.h"
#include "peer/base/err.h"
#include "peer/base/file.h"

int bulk_pair(int fd[2])
{
    /* What Debian's kernels allow at most. With more, a guest's last pages would wait for longer
     * behind what was sent before them. */
    int most = 212992;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fd) < 0)
        return VI_EIO;
    for (unsigned i = 0; i < 2; i++)
        (void)setsockopt(fd[i], SOL_SOCKET, SO_SNDBUF, &most, sizeof most);
    return 0;
}

/* ---- ending ---- */

static void on_handle_closed(uv_handle_t *h)
{
    struct bulk *b = h->data;
    struct bulk_server *s = b->server ? b->server : b->awaits;
    if (--b->handles > 0)
        return;
    if (b->done)
        b->done(b->arg, b->err, b->why, bulk_bytes(b));
    if (s) {
        LIST_REMOVE(b, link);
        bulk_server_left(s);
    }
    stream_free(b->stream);
    free(b);
}

static void close_over(struct bulk *b)
{
    uv_close((uv_handle_t *)&b->over, on_handle_closed);
    close(b->carrier.over);
}

/* why NULL: the thread has ended by itself, and says how. */
void bulk_finish(struct bulk *b, int err, const char *why)
{
    if (b->finished)
        return;
    b->finished = true;
    if (b->carried) {
        carrier_end(&b->carrier);
        close(b->carrier.tcp);
        close_over(b);
    } else {
        uv_close((uv_handle_t *)&b->tcp, on_handle_closed);
    }
    uv_close((uv_handle_t *)&b->timer, on_handle_closed);
    b->err = why ? err : b->carrier.err;
    snprintf(b->why, sizeof b->why, "%s", why ? why : b->carrier.why);
    file_close_once(&b->fd);
}

/* ---- the thread of an open stream ---- */

static void on_over(uv_poll_t *poll, int status, int events)
{
    struct bulk *b = poll->data;
    eventfd_t times;
    (void)status, (void)events;

    (void)eventfd_read(b->carrier.over, &times);
    if (b->carrier.done)
        bulk_finish(b, 0, NULL);
    else if (b->carrier.broken && b->broken)
        b->broken(b->arg);
}

/* With uv_async, libuv 1.44 spins until the sending thread runs again. That has a lower priority,
 * so on the same CPU it would add milliseconds to a guest's downtime. */
static bool open_over(struct bulk *b)
{
    int fd = b->carrier.over = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

    if (fd < 0)
        return false;
    if (uv_poll_init(b->tcp.loop, &b->over, fd)) {
        close(fd);
        return false;
    }

    b->handles++;
    b->over.data = b;
    (void)uv_poll_start(&b->over, UV_READABLE, on_over);
    return true;
}

static void on_rate_timer(uv_timer_t *t)
{
    struct bulk *b = t->data;
    if (!buffers_follow(&b->buffers, b->carrier.tcp, vi_clock_boottime()))
        uv_timer_stop(t);
}

void bulk_follow_rate(struct bulk *b)
{
    b->buffers = (struct buffers){0};
    uv_timer_start(&b->timer, on_rate_timer, 0, BUFFERS_LOOK / VI_MSEC);
}

int bulk_copy_socket(const struct bulk *b)
{
    uv_os_fd_t fd;
    return uv_fileno((const uv_handle_t *)&b->tcp, &fd) ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

/* Gives the stream to a thread. The loop has nothing left to write: the other side couldn't have
 * answered if it hadn't got everything. */
static void carry(struct bulk *b)
{
    struct carrier *c = &b->carrier;
    if (!open_over(b)) {
        bulk_finish(b, VI_EIO, "the event loop can't be told of the stream's end");
        return;
    }
    c->stream = b->stream;
    c->tcp = bulk_copy_socket(b);
    c->fd = b->fd;
    c->sending = b->sending;
    if (c->tcp >= 0 && !carrier_start(c)) {
        b->carried = true;
        uv_close((uv_handle_t *)&b->tcp, on_handle_closed);
        bulk_follow_rate(b);
        return;
    }
    file_close(c->tcp);
    close_over(b);
    bulk_finish(b, VI_ENOMEM, "no thread can be started for the stream");
}

/* ---- the handshake ---- */

struct out {
    uv_write_t req;
    uint8_t bytes[]; /* a copy, because the stream moves its own buffer when it encrypts more */
};

static void flush(struct bulk *b);

static void on_written(uv_write_t *req, int status)
{
    struct bulk *b = req->handle->data;
    free(req);
    b->writing = false;
    if (b->finished || b->carried)
        return;
    if (status < 0)
        bulk_finish(b, VI_EIO, uv_strerror(status));
    else
        flush(b);
}

static void flush(struct bulk *b)
{
    size_t len;
    const uint8_t *p = stream_pending(b->stream, &len);
    struct out *o;
    uv_buf_t buf;
    int err;
    if (!p || b->writing || !b->connected)
        return;
    o = malloc(sizeof *o + len);
    if (!o) {
        bulk_finish(b, VI_ENOMEM, "out of memory");
        return;
    }
    memcpy(o->bytes, p, len);
    stream_sent(b->stream, len);
    buf = uv_buf_init((char *)o->bytes, (unsigned)len);
    b->writing = true;
    err = uv_write(&o->req, (uv_stream_t *)&b->tcp, &buf, 1, on_written);
    if (err < 0) {
        b->writing = false;
        free(o);
        bulk_finish(b, VI_EIO, uv_strerror(err));
    }
}

static void opened(struct bulk *b, const struct stream_event *ev)
{
    if (bulk_resumed(b, ev))
        return;
    b->open = true;
    memcpy(b->token, stream_token(b->stream), sizeof b->token);
    if (!b->sending) {
        b->from = ev->peer;
        b->fd = b->server->accept(b->server->arg, &ev->peer, ev->data, ev->len, &b->done, &b->arg);
    }
    if (b->finished) { /* who accepted it has given it up meanwhile */
        file_close_once(&b->fd);
        return;
    }
    if (b->fd < 0)
        bulk_finish(b, VI_EREFUSED, "no such stream is expected");
    else
        carry(b);
}

static void on_alloc(uv_handle_t *h, size_t n, uv_buf_t *buf)
{
    struct bulk *b = h->data;
    (void)n;
    *buf = uv_buf_init((char *)b->in, sizeof b->in);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    struct bulk *b = s->data;
    struct stream_event ev;
    size_t len;
    (void)buf;
    if (b->finished || n == 0)
        return;
    if (n < 0) {
        bulk_finish(b, VI_EIO,
                    n == UV_EOF ? "the other side closed the connection" : uv_strerror((int)n));
        return;
    }
    if (b->peeking && !bulk_server_peek(b, (size_t)n))
        return;
    memcpy(stream_room(b->stream, &len), b->in, (size_t)n);
    stream_came(b->stream, (size_t)n);
    stream_next(b->stream, &ev);
    if (ev.kind == STREAM_OPEN) /* what has come after that is the thread's */
        opened(b, &ev);
    else if (ev.kind != STREAM_NONE)
        bulk_finish(b, ev.err, vi_strerror(ev.err));
    else
        flush(b);
}

static void on_timer(uv_timer_t *t)
{
    struct bulk *b = t->data;
    if (!b->finished && vi_clock_boottime() - b->began > b->open_within)
        bulk_finish(b, VI_ETIMEDOUT, "no answer to the handshake");
}

struct bulk *bulk_make(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                       const uint8_t *x, const struct vi_id *peer, const void *purpose, size_t len)
{
    struct bulk *b = calloc(1, sizeof *b);
    if (!b)
        return NULL;
    b->fd = -1;
    b->began = vi_clock_boottime();
    b->open_within = BULK_HANDSHAKE;
    b->stream = stream_new(cfg, rng, x, peer, purpose, len, b->began);
    if (!b->stream) {
        free(b);
        return NULL;
    }
    uv_tcp_init(loop, &b->tcp);
    uv_timer_init(loop, &b->timer);
    b->tcp.data = b->timer.data = b;
    b->handles = 2;
    uv_timer_start(&b->timer, on_timer, 50, 50);
    return b;
}

static void on_hello_written(uv_write_t *req, int status)
{
    (void)status; /* an error shows at the next write, or by the silence */
    free(req);
}

static void write_hello(struct bulk *b)
{
    struct out *o = malloc(sizeof *o + BULK_HELLO);
    uv_buf_t buf;
    int err = UV_ENOMEM;
    if (o) {
        memcpy(o->bytes, b->hello, BULK_HELLO);
        buf = uv_buf_init((char *)o->bytes, BULK_HELLO);
        err = uv_write(&o->req, (uv_stream_t *)&b->tcp, &buf, 1, on_hello_written);
    }
    if (err < 0) {
        free(o);
        bulk_finish(b, VI_EIO, uv_strerror(err));
    }
}

void bulk_connected(struct bulk *b)
{
    b->connected = true;
    uv_tcp_nodelay(&b->tcp, 1);
    if (b->has_hello)
        write_hello(b);
    if (b->finished)
        return;
    uv_read_start((uv_stream_t *)&b->tcp, on_alloc, on_read);
    flush(b);
}

static void on_connect(uv_connect_t *req, int status)
{
    struct bulk *b = req->data;
    if (b->finished)
        return;
    if (status < 0)
        bulk_finish(b, b->continues && status == UV_ECONNREFUSED ? VI_EREFUSED : VI_EIO,
                    uv_strerror(status));
    else
        bulk_connected(b);
}

/* Opens the socket before it is connected, so that both ends keep to this size. */
static void set_segment(struct bulk *b, const struct mesh_addr *to, unsigned segment)
{
    int size = (int)segment, fd = socket(to->family == 6 ? AF_INET6 : AF_INET,
                                         SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 &&
        (setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &size, sizeof size) || uv_tcp_open(&b->tcp, fd)))
        close(fd); /* libuv opens one itself */
}

void bulk_connect(struct bulk *b, const struct mesh_addr *to, unsigned segment)
{
    struct sockaddr_storage ss;
    int err;
    netaddr_to_sockaddr(to, &ss);
    b->connect.data = b;
    if (segment)
        set_segment(b, to, segment);
    err = to->family == 4 || to->family == 6
              ? uv_tcp_connect(&b->connect, &b->tcp, (struct sockaddr *)&ss, on_connect)
              : UV_EADDRNOTAVAIL;
    if (err < 0)
        bulk_finish(b, VI_EIO, uv_strerror(err));
}

struct bulk *bulk_make_sender(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                              const uint8_t x[CERT_KEY], const struct vi_id *peer,
                              const void *purpose, size_t len, int fd, uint64_t bandwidth,
                              bulk_done *done, void *arg)
{
    struct bulk *b = bulk_make(loop, cfg, rng, x, peer, purpose, len);
    if (!b) {
        close(fd);
        return NULL;
    }
    b->sending = true;
    b->fd = fd;
    atomic_init(&b->carrier.bandwidth, bandwidth);
    b->done = done;
    b->arg = arg;
    return b;
}

struct bulk *bulk_send(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                       const struct mesh_addr *to, unsigned segment, const uint8_t x[CERT_KEY],
                       const struct vi_id *peer, const void *purpose, size_t len, int fd,
                       uint64_t bandwidth, bulk_done *done, void *arg)
{
    struct bulk *b =
        bulk_make_sender(loop, cfg, rng, x, peer, purpose, len, fd, bandwidth, done, arg);
    if (b && !b->finished)
        bulk_connect(b, to, segment);
    return b;
}

struct bulk *bulk_send_through(uv_loop_t *loop, const struct mesh_config *cfg, struct vi_rng *rng,
                               const struct mesh_addr *relay, unsigned segment,
                               const uint8_t token[BULK_TOKEN], const uint8_t x[CERT_KEY],
                               const struct vi_id *peer, const void *purpose, size_t len, int fd,
                               uint64_t bandwidth, bulk_done *done, void *arg)
{
    struct bulk *b =
        bulk_make_sender(loop, cfg, rng, x, peer, purpose, len, fd, bandwidth, done, arg);
    if (!b || b->finished)
        return b;
    bulk_hello_write(b->hello, BULK_JOIN, token);
    b->has_hello = true;
    bulk_connect(b, relay, segment);
    return b;
}

void bulk_pack(struct bulk *b, const struct pack_options *o, void (*broken)(void *arg))
{
    b->carrier.pack = *o;
    b->broken = broken;
    stream_wish(b->stream, broken ? STREAM_RESUMABLE : STREAM_PACKED);
}

void bulk_allow_silence(struct bulk *b, vi_time span)
{
    b->carrier.silence = span;
}

void bulk_open_within(struct bulk *b, vi_time span)
{
    b->open_within = span;
}

bool bulk_opened(const struct bulk *b)
{
    return b->open;
}

void bulk_cancel(struct bulk *b)
{
    bulk_finish(b, VI_ECANCELED, "given up");
}

uint64_t bulk_bytes(const struct bulk *b)
{
    return atomic_load_explicit(&b->carrier.bytes, memory_order_relaxed);
}

void bulk_figures(const struct bulk *b, struct bulk_figures *f)
{
    carrier_figures(&b->carrier, b->carried && !b->finished, f);
}

vi_time bulk_carried_at(const struct bulk *b)
{
    return atomic_load_explicit(&b->carrier.carried_at, memory_order_relaxed);
}

void bulk_limit(struct bulk *b, uint64_t bandwidth)
{
    if (b->carried && !b->finished)
        carrier_limit(&b->carrier, bandwidth);
    else
        atomic_store(&b->carrier.bandwidth, bandwidth);
}
