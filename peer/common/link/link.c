/* Sends and receives messages over a SOCK_SEQPACKET pair. See link.h.
 *
 * A message is sent at once if none is waiting. Otherwise it waits in a list, with a duplicate of
 * its descriptor, until the socket takes more. The loss of the other side is noticed when reading.
 * A message that can't even wait shuts the socket down, so that on_lost is called from the loop. */
#include "peer/common/link/link.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"

#define READS_AT_ONCE 64 /* messages in a row before the loop gets to its other work */
#define VALUES_MAX    16384
#define CLOSED        "the other side closed the link"

struct packet {
    struct packet *next;
    int fd;
    size_t len;
    uint8_t data[];
};

struct link {
    uv_poll_t poll;
    int fd;
    link_on_message *on_message;
    link_on_lost *on_lost;
    void *arg;
    struct packet *first, **last;
    size_t queued_bytes;
    unsigned queued_fds;
    bool pushes_back, is_held;
    const char *failure;      /* why this side has shut the socket down; NULL: it hasn't */
    bool lost, closing, busy; /* busy: on_poll() is running */
    uint8_t in[LINK_MESSAGE_MAX];
};

/* ---- the form of a message ------------------------------------------------------------------- */

static void read_error(struct vi_reader *r, struct link_message *m)
{
    if (vi_read_peek(r) == VI_WIRE_NIL) {
        vi_read_nil(r);
        return;
    }
    if (vi_read_array(r, 2) != 2)
        r->err = VI_EPROTO;
    m->err = (int)vi_read_int(r, -1000, -1);
    vi_read_cstr(r, m->text, sizeof m->text);
}

int link_decode(struct link_message *m, const void *data, size_t len)
{
    struct vi_reader r, body;
    size_t used;
    memset(m, 0, sizeof *m);
    if (len > LINK_MESSAGE_MAX || vi_wire_walk(data, len, VI_WIRE_DEPTH, VALUES_MAX, &used) ||
        used != len)
        return VI_EPROTO;
    vi_reader_init(&r, data, len);
    uint32_t n = vi_read_array(&r, 4);
    uint64_t kind = vi_read_uint(&r, LINK_NOTIFICATION);
    m->kind = (enum link_kind)kind;
    if (r.err || n != (kind == LINK_NOTIFICATION ? 3 : 4))
        return VI_EPROTO;
    if (kind != LINK_NOTIFICATION)
        m->id = (uint32_t)vi_read_uint(&r, UINT32_MAX);
    if (kind == LINK_RESPONSE)
        read_error(&r, m);
    else
        vi_read_cstr(&r, m->method, sizeof m->method);
    body = r;
    vi_read_skip(&r);
    if (vi_read_end(&r))
        return VI_EPROTO;
    m->body = body;
    return 0;
}

void link_write_request(struct vi_writer *w, uint32_t id, const char *method)
{
    vi_write_array(w, 4);
    vi_write_uint(w, LINK_REQUEST);
    vi_write_uint(w, id);
    vi_write_str(w, method);
}

void link_write_response(struct vi_writer *w, uint32_t id, int err, const char *text)
{
    vi_write_array(w, 4);
    vi_write_uint(w, LINK_RESPONSE);
    vi_write_uint(w, id);
    if (!err) {
        vi_write_nil(w);
        return;
    }
    text = text ? text : "";
    vi_write_array(w, 2);
    vi_write_int(w, err);
    vi_write_strn(w, text, strnlen(text, LINK_TEXT_MAX - 1));
}

void link_write_notification(struct vi_writer *w, const char *method)
{
    vi_write_array(w, 3);
    vi_write_uint(w, LINK_NOTIFICATION);
    vi_write_str(w, method);
}

/* ---- the socket ------------------------------------------------------------------------------ */

static void on_poll(uv_poll_t *poll, int status, int events);

static bool reads(const struct link *l)
{
    return !l->failure && !l->is_held && !(l->pushes_back && l->first);
}

static void watch(struct link *l)
{
    int events = (reads(l) ? UV_READABLE : UV_DISCONNECT) | (l->first ? UV_WRITABLE : 0);
    if (!l->closing && !l->lost && uv_poll_start(&l->poll, events, on_poll))
        l->lost = true;
}

/* The other side must not take what follows a missing message for the whole story. */
static int fail(struct link *l, const char *why)
{
    l->failure = why;
    shutdown(l->fd, SHUT_RDWR);
    watch(l);
    return VI_EIO;
}

static void lose(struct link *l, const char *why)
{
    l->lost = true;
    uv_poll_stop(&l->poll);
    l->on_lost(l->arg, why);
}

/* Returns 0, VI_EAGAIN or VI_EIO. */
static int send_now(struct link *l, const void *data, size_t len, int fd)
{
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof(int))];
    } control;
    struct iovec iov = {.iov_base = (void *)(uintptr_t)data, .iov_len = len};
    struct msghdr msg = {.msg_iov = &iov, .msg_iovlen = 1};
    if (fd >= 0) {
        memset(&control, 0, sizeof control);
        control.head.cmsg_level = SOL_SOCKET;
        control.head.cmsg_type = SCM_RIGHTS;
        control.head.cmsg_len = CMSG_LEN(sizeof fd);
        memcpy(CMSG_DATA(&control.head), &fd, sizeof fd);
        msg.msg_control = &control;
        msg.msg_controllen = sizeof control.space;
    }
    for (;;) {
        if (sendmsg(l->fd, &msg, MSG_NOSIGNAL | MSG_DONTWAIT) >= 0)
            return 0;
        if (errno == EAGAIN || errno == EWOULDBLOCK || errno == ENOBUFS || errno == ETOOMANYREFS)
            return VI_EAGAIN;
        if (errno == EPIPE || errno == ECONNRESET)
            return VI_EIO; /* what the other side has sent before its end is still to be read */
        if (errno != EINTR)
            return fail(l, "a message can't be sent");
    }
}

static void drop_first(struct link *l)
{
    struct packet *p = l->first;
    l->first = p->next;
    if (!l->first)
        l->last = &l->first;
    file_close(p->fd);
    l->queued_fds -= p->fd >= 0;
    l->queued_bytes -= sizeof *p + p->len;
    free(p);
}

/* After an error the link is at its end, so nobody would read the rest. */
static void flush(struct link *l)
{
    while (l->first && send_now(l, l->first->data, l->first->len, l->first->fd) != VI_EAGAIN)
        drop_first(l);
}

static int enqueue(struct link *l, const void *data, size_t len, int fd)
{
    size_t size = sizeof(struct packet) + len;
    if (l->queued_bytes + size > LINK_QUEUE_BYTES || (fd >= 0 && l->queued_fds == LINK_QUEUE_FDS))
        return fail(l, "the other side doesn't read");

    struct packet *p = malloc(size);
    if (!p)
        return fail(l, "there is no memory for a message");
    *p = (struct packet){.fd = -1, .len = len};
    memcpy(p->data, data, len);
    if (fd >= 0 && (p->fd = fcntl(fd, F_DUPFD_CLOEXEC, 3)) < 0) {
        free(p);
        return fail(l, "there is no descriptor for a message");
    }

    *l->last = p;
    l->last = &p->next;
    l->queued_bytes += size;
    l->queued_fds += fd >= 0;
    watch(l);
    return 0;
}

int link_send(struct link *l, const void *data, size_t len, int fd)
{
    if (len == 0 || len > LINK_MESSAGE_MAX)
        return VI_EINVAL;
    if (l->lost || l->closing || l->failure)
        return VI_EIO;

    int err = l->first ? VI_EAGAIN : send_now(l, data, len, fd);
    return err == VI_EAGAIN ? enqueue(l, data, len, fd) : err;
}

void link_push_back(struct link *l)
{
    l->pushes_back = true;
    watch(l);
}

void link_hold(struct link *l, bool is_held)
{
    if (l->is_held == is_held)
        return;
    l->is_held = is_held;
    watch(l);
}

static int send_with(struct link *l, struct vi_writer *w, const struct codec *c, const void *body,
                     int fd)
{
    if (c)
        codec_write(w, c, body);
    else
        vi_write_str(w, body);

    if (w->err)
        return w->err;
    return l ? link_send(l, w->data, w->len, fd) : VI_EIO;
}

int link_notify(struct link *l, const char *method, const struct codec *c, const void *body, int fd)
{
    uint8_t bytes[LINK_MESSAGE_MAX];
    struct vi_writer w;
    vi_writer_init(&w, bytes, sizeof bytes);
    link_write_notification(&w, method);
    return send_with(l, &w, c, body, fd);
}

int link_respond(struct link *l, uint32_t id, int err, const char *text, const struct codec *c,
                 const void *body, int fd)
{
    uint8_t bytes[LINK_MESSAGE_MAX];
    struct vi_writer w;
    vi_writer_init(&w, bytes, sizeof bytes);
    link_write_response(&w, id, err, text);
    return send_with(l, &w, c, body, fd);
}

/* Returns the first descriptor of a packet, and closes further ones. */
static int take_fd(struct msghdr *msg)
{
    int fd = -1;
    for (struct cmsghdr *c = CMSG_FIRSTHDR(msg); c; c = CMSG_NXTHDR(msg, c)) {
        if (c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS)
            continue;
        size_t n = (c->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        for (size_t i = 0; i < n; i++) {
            int f;
            memcpy(&f, CMSG_DATA(c) + i * sizeof f, sizeof f);
            if (fd < 0)
                fd = f;
            else
                close(f);
        }
    }
    return fd;
}

/* Receives one packet. True if there may be another. */
static bool receive(struct link *l)
{
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(4 * sizeof(int))];
    } control;
    struct iovec iov = {.iov_base = l->in, .iov_len = sizeof l->in};
    struct msghdr msg = {.msg_iov = &iov,
                         .msg_iovlen = 1,
                         .msg_control = &control,
                         .msg_controllen = sizeof control.space};
    ssize_t n = recvmsg(l->fd, &msg, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (n < 0) {
        if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)
            return false;
        lose(l, strerror(errno));
        return false;
    }
    int fd = take_fd(&msg);
    if (n == 0) {
        file_close(fd);
        lose(l, CLOSED);
        return false;
    }
    struct link_message m;
    if (msg.msg_flags & (MSG_TRUNC | MSG_CTRUNC) || link_decode(&m, l->in, (size_t)n)) {
        file_close(fd);
        lose(l, "the other side sent an invalid message");
        return false;
    }
    l->on_message(l->arg, &m, &fd);
    file_close(fd);
    return !l->closing && !l->lost;
}

static void free_link(uv_handle_t *h)
{
    struct link *l = h->data;
    while (l->first)
        drop_first(l);
    close(l->fd);
    free(l);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
    struct link *l = poll->data;
    bool has_ended = status < 0 || events & UV_DISCONNECT;
    l->busy = true;
    if (events & UV_WRITABLE || has_ended)
        flush(l);
    for (int i = 0; i < READS_AT_ONCE && reads(l) && receive(l); i++)
        ;
    if (!l->closing && !l->lost && (l->failure || (has_ended && !reads(l))))
        lose(l, l->failure ? l->failure : CLOSED);
    l->busy = false;
    if (l->closing)
        uv_close((uv_handle_t *)&l->poll, free_link);
    else
        watch(l);
}

int link_pair(int fds[2])
{
    return socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) ? VI_EIO : 0;
}

struct link *link_open(uv_loop_t *loop, int fd, link_on_message *on_message, link_on_lost *on_lost,
                       void *arg)
{
    int type = 0;
    socklen_t size = sizeof type;
    struct link *l = NULL;
    if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) || type != SOCK_SEQPACKET)
        goto fail;
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    l = calloc(1, sizeof *l);
    if (!l || uv_poll_init(loop, &l->poll, fd))
        goto fail;
    l->fd = fd;
    l->poll.data = l;
    l->on_message = on_message;
    l->on_lost = on_lost;
    l->arg = arg;
    l->last = &l->first;
    watch(l);
    return l;
fail:
    free(l);
    file_close(fd);
    return NULL;
}

void link_close(struct link *l)
{
    if (!l || l->closing)
        return;
    l->closing = true;
    uv_poll_stop(&l->poll);
    if (!l->busy)
        uv_close((uv_handle_t *)&l->poll, free_link);
}
