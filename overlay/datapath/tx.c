/* Encrypts frames, one in each datagram, and sends datagrams of one size to one peer with one
 * call. */
#include <errno.h>
#include <netinet/udp.h>
#include <poll.h>
#include <string.h>

#include "overlay/datapath/internal.h"
#include "peer/base/bytes.h"

#define BUSY_WAIT    2 /* ms to wait for room in the socket's buffer */
#define AES_MESSAGES (UINT64_C(1) << 32)

/* ---- a batch ---- */

static bool no_room(int e)
{
    return e == EAGAIN || e == EWOULDBLOCK || e == ENOBUFS;
}

static int socket_of(const struct worker *w, struct way way)
{
    return way.socket ? way.socket : w->udp_fd[way.lane];
}

static ssize_t send_once(int fd, const struct msghdr *m)
{
    ssize_t n = sendmsg(fd, m, MSG_DONTWAIT);
    if (n < 0 && no_room(errno)) {
        struct pollfd p = {.fd = fd, .events = POLLOUT};
        if (poll(&p, 1, BUSY_WAIT) == 1)
            n = sendmsg(fd, m, MSG_DONTWAIT);
    }
    if (n < 0 && (errno == ECONNREFUSED || errno == EHOSTUNREACH))
        /* this was the ICMP error of an earlier packet */
        n = sendmsg(fd, m, MSG_DONTWAIT);
    return n;
}

/* The same for a single datagram, which also leaves if we have lost the address that it should
 * leave from. */
static ssize_t send_one(int fd, struct msghdr *m)
{
    ssize_t n = send_once(fd, m);
    if (n < 0 && uplink_gone(errno) && m->msg_controllen) {
        m->msg_controllen = 0;
        n = send_once(fd, m);
    }
    return n;
}

/* Handles the error of n datagrams of this size that the system refused to send. */
static void not_sent(struct worker *w, struct path *p, unsigned n, size_t size, int e)
{
    if (e == EMSGSIZE) {
        count(&w->n.tx_too_big, n);
        path_refused(w, p, size);
    } else
        count(no_room(e) ? &w->n.tx_busy : &w->n.tx_errors, n);
}

static struct msghdr message_to(const struct route *r, struct iovec *iov)
{
    struct msghdr m = {.msg_name = (void *)(uintptr_t)&r->to,
                       .msg_namelen = r->to_len,
                       .msg_iov = iov,
                       .msg_iovlen = 1,
                       .msg_control = (void *)(uintptr_t)r->leave,
                       .msg_controllen = r->leave_len};
    return m;
}

static void send_singly(struct worker *w, const struct send_batch *b)
{
    for (unsigned i = 0; i < b->n; i++) {
        size_t at = i * b->size, len = i + 1 < b->n ? b->size : b->bytes - at;
        struct iovec iov = {(void *)(uintptr_t)(b->buf + at), len};
        struct msghdr m = message_to(b->to, &iov);
        if (send_one(socket_of(w, b->way), &m) < 0) {
            not_sent(w, b->to->s->path, 1, len, errno);
            if (no_room(errno)) {
                count(&w->n.tx_busy, b->n - i - 1);
                return;
            }
        }
    }
}

/* The second best way, when there is no UDP_SEGMENT. */
static void send_many(struct worker *w, const struct send_batch *b)
{
    struct mmsghdr m[SEND_SEGMENTS];
    struct iovec iov[SEND_SEGMENTS];
    for (unsigned i = 0; i < b->n; i++) {
        size_t at = i * b->size;
        iov[i] = (struct iovec){(void *)(uintptr_t)(b->buf + at),
                                i + 1 < b->n ? b->size : b->bytes - at};
        m[i] = (struct mmsghdr){.msg_hdr = message_to(b->to, &iov[i])};
    }
    int n = sendmmsg(socket_of(w, b->way), m, b->n, MSG_DONTWAIT);
    if (n == (int)b->n)
        return;
    unsigned sent = n > 0 ? (unsigned)n : 0;
    for (unsigned i = sent; i < b->n; i++) { /* send each one separately, to see which one fails */
        struct msghdr one = message_to(b->to, &iov[i]);
        if (send_one(socket_of(w, b->way), &one) >= 0)
            continue;
        not_sent(w, b->to->s->path, 1, iov[i].iov_len, errno);
        if (no_room(errno)) {
            count(&w->n.tx_busy, b->n - i - 1);
            return;
        }
    }
}

static void send_segments(struct worker *w, const struct send_batch *b)
{
    _Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(uint16_t)) + UPLINK_LEAVES] = {0};
    struct iovec iov = {(void *)(uintptr_t)b->buf, b->bytes};
    struct msghdr m = message_to(b->to, &iov);
    struct cmsghdr *c;
    uint16_t size = (uint16_t)b->size;
    memcpy(control + CMSG_SPACE(sizeof size), b->to->leave, b->to->leave_len);
    m.msg_control = control;
    m.msg_controllen = CMSG_SPACE(sizeof size) + b->to->leave_len;
    c = CMSG_FIRSTHDR(&m);
    c->cmsg_level = SOL_UDP;
    c->cmsg_type = UDP_SEGMENT;
    c->cmsg_len = CMSG_LEN(sizeof size);
    memcpy(CMSG_DATA(c), &size, sizeof size);
    if (send_once(socket_of(w, b->way), &m) >= 0) {
        count(&w->n.tx_gso, 1);
        return;
    }
    if (no_room(errno)) {
        count(&w->n.tx_busy, b->n);
        return;
    }
    /* The datagrams are too large for the path (older kernels say EINVAL), this host has lost the
     * address that they leave from, its firewall forbids them, or this device can't segment.
     * Sending them one by one tells which. */
    if (errno != EMSGSIZE && errno != EINVAL && errno != ENETUNREACH && errno != EHOSTUNREACH &&
        errno != EPERM) {
        count(&w->n.tx_gso_refused, 1);
        path_gso_failed(w, b->to->s->path);
    }
    send_singly(w, b);
}

/* Sends through a relay: each datagram goes inside another one. */
static void send_via(struct worker *w, const struct send_batch *b)
{
    for (unsigned i = 0; i < b->n; i++) {
        size_t at = i * b->size, len = i + 1 < b->n ? b->size : b->bytes - at;
        int e = via_send(w, b->to, b->buf + at, len);
        if (e)
            not_sent(w, b->to->s->path, 1, len, e);
    }
}

static void flush(struct worker *w, struct send_batch *b)
{
    if (b->n == 0)
        return;
    count(&w->n.tx_packets, b->n);
    count(&w->n.tx_spread, b->way.socket ? b->n : 0);
    if (b->to->addr.family == MESH_VIA)
        send_via(w, b);
    else if (b->n == 1)
        send_singly(w, b);
    else if (atomic_load_explicit(&b->to->s->path->gso, memory_order_relaxed))
        send_segments(w, b);
    else
        send_many(w, b);
    path_used(w, b->to->s->path);
    b->n = 0;
    b->bytes = 0;
    b->closed = false;
}

void tx_flush_light(struct worker *w)
{
    flush(w, &w->send[LIGHT]);
}

void tx_flush(struct worker *w)
{
    tx_flush_light(w); /* light frames go first, even if only the other batch is full */
    flush(w, &w->send[HEAVY]);
}

/* ---- one datagram ---- */

static unsigned lane_of(const struct worker *w, const struct session *s, unsigned lane)
{
    return lane < w->d->lanes && s->tx[w->index * w->d->lanes + lane] ? lane : HEAVY;
}

static struct tx_queue *queue_of(const struct worker *w, const struct session *s, unsigned lane)
{
    return s->tx[w->index * w->d->lanes + lane];
}

static bool may_seal(const struct tx_queue *t, enum noise_cipher c)
{
    return t && (c != NOISE_AESGCM || t->counter < AES_MESSAGES);
}

static bool seal(struct worker *w, const struct route *r, unsigned lane, const uint8_t *plain,
                 uint8_t *datagram, size_t len)
{
    struct tx_queue *t = queue_of(w, r->s, lane);
    struct mesh_header h = {.type = MESH_DATA,
                            .queue = (uint16_t)(w->index * w->d->lanes + lane + 1),
                            .receiver = r->s->keys.remote,
                            .counter = t->counter++};
    mesh_header_write(datagram, &h);
    if (aead_seal_from(&t->key, h.counter, datagram, MESH_HEADER, plain, datagram + MESH_HEADER,
                       len)) {
        count(&w->n.tx_errors, 1);
        return false;
    }
    count(&t->sent, 1);
    return true;
}

/* Makes room for the next datagram to r, and returns where its plaintext of `len` bytes may be
 * written. Then call add() with that place, or with another that has it. */
static uint8_t *room(struct worker *w, const struct route *r, size_t len)
{
    struct send_batch *b = &w->send[w->way.lane];
    size_t size = len + MESH_OVERHEAD;
    if (b->n && (b->to != r || b->way.socket != w->way.socket || b->closed || size > b->size ||
                 b->n == SEND_SEGMENTS || b->bytes + size > SEND_BYTES))
        tx_flush(w);
    return b->buf + b->bytes + MESH_HEADER;
}

static void add(struct worker *w, const struct route *r, const uint8_t *plain, size_t len)
{
    struct send_batch *b = &w->send[w->way.lane];
    size_t size = len + MESH_OVERHEAD;
    if (!seal(w, r, w->way.lane, plain, b->buf + b->bytes, len))
        return;
    if (b->n == 0) {
        b->to = r;
        b->way = w->way;
        b->size = size;
    }
    b->closed = size < b->size;
    b->bytes += size;
    b->n++;
}

int tx_own(struct worker *w, const struct route *r, unsigned port, uint8_t *datagram, size_t len)
{
    struct iovec iov = {datagram, len + MESH_OVERHEAD};
    struct msghdr m = message_to(r, &iov);
    unsigned lane = lane_of(w, r->s, LIGHT);
    if (!may_seal(queue_of(w, r->s, lane), r->s->keys.cipher))
        return EKEYEXPIRED;
    if (!seal(w, r, lane, datagram + MESH_HEADER, datagram, len))
        return EIO;
    if (r->addr.family == MESH_VIA)
        return via_send(w, r, datagram, len + MESH_OVERHEAD);
    return send_one(
               socket_of(w, (struct way){.lane = lane, .socket = w->d->outlets.port[port].light}),
               &m) < 0
               ? errno
               : 0;
}

/* ---- frames ---- */

static void fragments(struct worker *w, const struct route *r, uint16_t number, uint8_t flags,
                      const uint8_t *frame, size_t len, size_t datagram)
{
    size_t most = datagram - DATAPATH_OVERHEAD - FRAGMENT, parts = (len + most - 1) / most, each;
    if (parts > REASSEMBLY_PARTS || len > DATAPATH_FRAME_MAX) {
        count(&w->n.too_long, 1);
        return;
    }
    each = (len + parts - 1) / parts;
    w->fragment++;
    for (size_t at = 0; at < len; at += each) {
        size_t n = len - at < each ? len - at : each;
        uint8_t *p = room(w, r, INNER + FRAGMENT + n);
        put_be(p, 2, number);
        p[2] = flags | FLAG_FRAGMENT;
        put_be(p + 3, 2, w->fragment);
        put_be(p + 5, 2, at);
        put_be(p + 7, 2, len);
        memcpy(p + INNER + FRAGMENT, frame + at, n);
        add(w, r, p, INNER + FRAGMENT + n);
    }
}

static void whole_frame(struct worker *w, const struct route *r, uint16_t number, uint8_t flags,
                        const uint8_t *frame, size_t len, size_t datagram)
{
    uint8_t *p;
    if (len + DATAPATH_OVERHEAD > datagram) {
        fragments(w, r, number, flags, frame, len, datagram);
        return;
    }
    p = room(w, r, INNER + len);
    put_be(p, 2, number);
    p[2] = flags;
    memcpy(p + INNER, frame, len);
    add(w, r, p, INNER + len);
}

static void superframe(struct worker *w, const struct route *r, uint16_t number, uint8_t flags,
                       uint8_t *frame, size_t len, const struct vnet_frame *f, size_t datagram)
{
    struct gso_split s;
    size_t n, fit = datagram - DATAPATH_OVERHEAD;
    count(&w->n.tx_superframes, 1);
    gso_split_begin(&s, frame, len, f, fit);
    while ((n = gso_split_size(&s))) {
        uint8_t *p;
        if (n > fit) {
            gso_split_next(&s, w->segment);
            fragments(w, r, number, flags, w->segment, n, datagram);
            continue;
        }
        p = room(w, r, INNER + n);
        if (w->way.may_spoil)
            p = gso_split_in_place(&s, frame) - INNER;
        else
            gso_split_next(&s, p + INNER);
        put_be(p, 2, number);
        p[2] = flags;
        add(w, r, p, INNER + n);
    }
}

void tx_frame(struct worker *w, const struct switch_env_table *t, unsigned peer, struct way way,
              uint8_t flags, uint8_t *frame, size_t len, const struct vnet_frame *super)
{
    const struct route *r = route_to(w->keyring, &t->peers[peer], w->now);
    size_t datagram;
    w->way = way;
    if (r)
        w->way.lane = lane_of(w, r->s, way.lane);
    if (!r || !may_seal(queue_of(w, r->s, w->way.lane), r->s->keys.cipher)) {
        count(&w->n.tx_no_session, 1);
        count(&seen_counters(w, t)->tx_no_session, 1);
        return;
    }
    if (t->number[peer] == 0) {
        count(&w->n.tx_no_number, 1);
        count(&seen_counters(w, t)->tx_no_number, 1);
        return;
    }
    datagram = atomic_load_explicit(&r->s->path->bytes, memory_order_relaxed);
    if (r->addr.family == MESH_VIA && datagram > VIA_MOST)
        datagram = VIA_MOST;
    if (way.socket)
        flags |= FLAG_SPREAD;
    if (super)
        superframe(w, r, t->number[peer], flags, frame, len, super, datagram);
    else
        whole_frame(w, r, t->number[peer], flags, frame, len, datagram);
}
