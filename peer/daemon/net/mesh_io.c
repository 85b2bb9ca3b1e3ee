/* Reads datagrams into the mesh core, and carries out what the core decides. */
#include "peer/daemon/net/mesh_io.h"

#include <errno.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "overlay/overlay.h"

/* Datagrams that are read per turn, so that a flood can't keep the loop from its timers: of hosts
 * without a session, and of the others. */
#define FIRST_MOST 32
#define DRAIN_MOST 2048
#define MESSAGES   8     /* read at once */
#define MESSAGE    65536 /* bytes: the kernel joins datagrams up to this size */
#define DATAGRAM   2048

struct mesh_io {
    uv_poll_t poll, poll_first;
    unsigned handles;
    struct mesh *core;
    struct mesh_io_hooks hooks;
    int fd, first;
    bool muted;
    uint8_t buf[MESSAGES][MESSAGE]; /* few datagrams are joined, so most of it takes up no memory */
};

void mesh_io_datagram(struct mesh_io *m, const struct mesh_addr *from, const void *data, size_t len)
{
    struct mesh_event ev = {.kind = MESH_EV_DATAGRAM};
    const uint8_t *b = data;
    if (len == TWIN_DATAGRAM && b[0] == TWIN_PACKET) {
        m->hooks.twin(m->hooks.arg, from, b, len);
        return;
    }
    if (m->muted)
        return;
    if (len == ECHO_DATAGRAM && b[0] == ECHO_PACKET) {
        m->hooks.echo(m->hooks.arg, b + 1);
        return;
    }
    ev.datagram.from = *from;
    ev.datagram.data = data;
    ev.datagram.len = len;
    mesh_step(m->core, vi_clock_boottime(), &ev);
}

void mesh_io_joined(struct mesh_io *m)
{
    int on = 1;
    (void)setsockopt(m->fd, SOL_UDP, UDP_GRO, &on, sizeof on);
    (void)setsockopt(m->first, SOL_UDP, UDP_GRO, &on, sizeof on);
}

/* Takes what the kernel has joined apart. Some of it may be for the data path: udp.h says why.
 * Returns the number of datagrams. */
static unsigned take_message(struct mesh_io *m, struct msghdr *h, const uint8_t *b, size_t len)
{
    size_t size = datapath_joined_size(h, len);
    struct mesh_addr from;
    unsigned n = 0;
    netaddr_from_sockaddr(&from, h->msg_name);
    uplink_arrived(h, from.at);
    for (size_t at = 0; at < len; at += size, n++) {
        size_t one = len - at < size ? len - at : size;
        if (b[at] == MESH_DATA)
            m->hooks.data(m->hooks.arg, b + at, one);
        else if (one <= DATAGRAM)
            mesh_io_datagram(m, &from, b + at, one);
    }
    return n + !len;
}

/* Reads up to `most` messages. Returns how many datagrams came, 0 if nothing waits any more. */
static unsigned receive(struct mesh_io *m, int fd, unsigned most)
{
    struct mmsghdr msgs[MESSAGES];
    struct iovec iov[MESSAGES];
    struct sockaddr_storage from[MESSAGES];
    _Alignas(struct cmsghdr) uint8_t control[MESSAGES][UPLINK_CONTROL];
    unsigned datagrams = 0;
    int n;
    memset(msgs, 0, sizeof msgs);
    for (unsigned i = 0; i < most; i++) {
        iov[i] = (struct iovec){m->buf[i], MESSAGE};
        msgs[i].msg_hdr = (struct msghdr){.msg_iov = &iov[i],
                                          .msg_iovlen = 1,
                                          .msg_name = &from[i],
                                          .msg_namelen = sizeof from[i],
                                          .msg_control = control[i],
                                          .msg_controllen = sizeof control[i]};
    }
    n = recvmmsg(fd, msgs, most, MSG_DONTWAIT, NULL);
    for (int i = 0; i < n; i++)
        datagrams += take_message(m, &msgs[i].msg_hdr, m->buf[i], msgs[i].msg_len);
    /* The socket reports the ICMP error of an earlier send here, once. The next read works
     * again. */
    return datagrams + (n < 0 && (errno == ECONNREFUSED || errno == EHOSTUNREACH));
}

void mesh_io_drain(struct mesh_io *m)
{
    unsigned n = 1;
    for (unsigned all = 0; n && all < DRAIN_MOST; all += n)
        n = receive(m, m->fd, MESSAGES);
}

static void on_readable(uv_poll_t *p, int status, int events)
{
    (void)status;
    (void)events;
    mesh_io_drain(p->data);
}

/* Only a few per turn: see mesh_io_open(). */
static void on_first(uv_poll_t *p, int status, int events)
{
    struct mesh_io *m = p->data;
    unsigned n = 1;
    (void)status;
    (void)events;
    for (unsigned all = 0; n && all < FIRST_MOST; all += n)
        n = receive(m, m->first, 1);
}

struct mesh_io *mesh_io_open(uv_loop_t *loop, int fd, int first, const struct mesh_config *cfg,
                             struct vi_rng *rng, const struct mesh_io_hooks *hooks)
{
    struct mesh_io *m = calloc(1, sizeof *m);
    if (!m)
        return NULL;
    m->fd = fd;
    m->first = first;
    m->hooks = *hooks;
    m->core = mesh_new(cfg, rng, vi_clock_boottime());
    if (!m->core || uv_poll_init(loop, &m->poll, fd) < 0) {
        mesh_free(m->core);
        free(m);
        return NULL;
    }
    m->poll.data = m->poll_first.data = m;
    m->handles = 1;
    uv_poll_start(&m->poll, UV_READABLE, on_readable);
    if (uv_poll_init(loop, &m->poll_first, first) < 0) {
        mesh_io_close(m);
        return NULL;
    }
    m->handles = 2;
    uv_poll_start(&m->poll_first, UV_READABLE, on_first);
    return m;
}

static void on_closed(uv_handle_t *h)
{
    struct mesh_io *m = h->data;
    if (--m->handles)
        return;
    mesh_free(m->core);
    free(m);
}

void mesh_io_close(struct mesh_io *m)
{
    if (!m)
        return;
    if (m->handles > 1)
        uv_close((uv_handle_t *)&m->poll_first, on_closed);
    uv_close((uv_handle_t *)&m->poll, on_closed);
}

struct mesh *mesh_io_core(struct mesh_io *m)
{
    return m->core;
}

void mesh_io_mute(struct mesh_io *m)
{
    m->muted = true;
}

static void send_datagram(struct mesh_io *m, const struct mesh_effect *fx)
{
    /* The sender of a first message may have forged its address. Answers to addresses that nobody
     * has stay in the send buffer until the kernel gives up looking for them, so they must not fill
     * the one that serves the members. */
    bool answer = fx->len && (fx->data[0] == MESH_COOKIE || fx->data[0] == MESH_RESPONSE);
    if (m->muted)
        return;
    /* A datagram that the kernel has no room for is lost, as on any network. The cores repeat
     * it. */
    (void)uplink_send(answer ? m->first : m->fd, &fx->addr, fx->data, fx->len);
}

void mesh_io_echo(struct mesh_io *m, const struct mesh_addr *to, const uint8_t nonce[ECHO_NONCE])
{
    if (!m->muted)
        (void)echo_send(m->fd, to, nonce);
}

static void perform(struct mesh_io *m, const struct mesh_effect *fx)
{
    switch (fx->kind) {
    case MESH_FX_DATAGRAM: send_datagram(m, fx); break;
    case MESH_FX_DELIVER:
        m->hooks.deliver(m->hooks.arg, &fx->peer, fx->channel, fx->data, fx->len);
        break;
    case MESH_FX_PEER_UP: m->hooks.up(m->hooks.arg, &fx->peer, &fx->cert, &fx->addr); break;
    case MESH_FX_PEER_DOWN: m->hooks.down(m->hooks.arg, &fx->peer, fx->why, fx->err); break;
    case MESH_FX_KEYS: m->hooks.keys(m->hooks.arg, &fx->keys); break;
    case MESH_FX_ADMISSION_REQUEST: m->hooks.admission(m->hooks.arg, fx); break;
    case MESH_FX_DATA: m->hooks.data(m->hooks.arg, fx->data, fx->len); break;
    case MESH_FX_ADMISSION_ANSWER: /* a running peer never joins */ break;
    }
}

void mesh_io_pump(struct mesh_io *m, vi_time now)
{
    const struct mesh_effect *fx;
    struct mesh_effect copy;
    static uint8_t bytes[DATAGRAM]; /* a copy, because a hook may step the core again */
    if (mesh_deadline(m->core) <= now) {
        struct mesh_event tick = {.kind = MESH_EV_TICK};
        mesh_step(m->core, now, &tick);
    }
    while ((fx = mesh_effect(m->core))) {
        copy = *fx;
        if (fx->data && fx->len <= sizeof bytes) {
            memcpy(bytes, fx->data, fx->len);
            copy.data = bytes;
        }
        perform(m, &copy);
    }
}

vi_time mesh_io_deadline(const struct mesh_io *m)
{
    return mesh_deadline(m->core);
}

int mesh_io_send(struct mesh_io *m, const struct vi_id *to, unsigned channel, const void *data,
                 size_t len)
{
    struct mesh_event ev = {.kind = MESH_EV_SEND};
    ev.send.peer = *to;
    ev.send.channel = (uint8_t)channel;
    ev.send.data = data;
    ev.send.len = len;
    return mesh_step(m->core, vi_clock_boottime(), &ev);
}

int mesh_io_connect(struct mesh_io *m, const struct vi_id *peer, const uint8_t *x,
                    const struct mesh_addr *addr)
{
    struct mesh_event ev = {.kind = MESH_EV_CONNECT};
    ev.connect.peer = *peer;
    ev.connect.x = x;
    if (addr)
        ev.connect.addr = *addr;
    return mesh_step(m->core, vi_clock_boottime(), &ev);
}

void mesh_io_release(struct mesh_io *m, const struct vi_id *peer)
{
    struct mesh_event ev = {.kind = MESH_EV_CLOSE, .close = {*peer, .is_welcome = true}};

    mesh_step(m->core, vi_clock_boottime(), &ev);
}

void mesh_io_forget(struct mesh_io *m, const struct vi_id *peer)
{
    struct mesh_event ev = {.kind = MESH_EV_CLOSE};
    ev.close.peer = *peer;
    mesh_step(m->core, vi_clock_boottime(), &ev);
}
