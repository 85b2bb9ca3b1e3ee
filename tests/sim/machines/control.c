/* Connections to a daemon's control socket, in memory. The client has a real socket that is never
 * connected, so that its descriptor is its own. See terminal.h. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "tests/sim/machines/terminal.h"

#define HOP       (VI_MSEC / 10)
#define FDS       1024
#define READ_MOST 65536

struct bytes {
    char *p;
    size_t len;
};

struct connection {
    struct machine *m;
    uv_stream_t *server; /* NULL: not accepted yet, or closed */
    uv_alloc_cb alloc;
    uv_read_cb read;
    struct bytes to_server, to_client;
    struct task *reader; /* waits for bytes, or NULL */
    bool server_gone, client_gone;
    unsigned visits; /* of serve() that are due */
};

static struct listener {
    uv_stream_t *stream; /* NULL: the machine's daemon doesn't listen */
    uv_connection_cb on_connection;
} listeners[MACHINES_MAX];

static struct connection *of_fd[FDS];
static struct connection *accepting; /* while on_connection() runs */
static struct connection **served;   /* those with a `server` */
static unsigned n_served;
static int pair[2]; /* whose ends belong to this user */

static void append(struct bytes *b, const void *data, size_t len)
{
    b->p = must_have(realloc(b->p, b->len + len + 1));
    memcpy(b->p + b->len, data, len);
    b->len += len;
}

static size_t take(struct bytes *b, void *out, size_t cap)
{
    size_t n = b->len < cap ? b->len : cap;

    if (n) {
        b->len -= n;
        memcpy(out, b->p, n);
        memmove(b->p, b->p + n, b->len);
    }
    return n;
}

static void free_if_unused(struct connection *c)
{
    if (!c->server_gone || !c->client_gone || c->visits)
        return;

    free(c->to_server.p);
    free(c->to_client.p);
    free(c);
}

static void wake_reader(struct connection *c)
{
    task_wake(c->reader, HOP);
    c->reader = NULL;
}

static void accept_if_new(struct connection *c)
{
    const struct listener *l = &listeners[c->m->n];

    if (c->server || c->server_gone || !l->stream)
        return;
    accepting = c;
    l->on_connection(l->stream, 0);
    accepting = NULL;
}

static void pass_to_server(struct connection *c)
{
    uv_buf_t buf = {0};

    while (c->server && c->to_server.len) {
        c->alloc((uv_handle_t *)c->server, READ_MOST, &buf);
        c->read(c->server, (ssize_t)take(&c->to_server, buf.base, buf.len), &buf);
    }
    if (c->server && c->client_gone)
        c->read(c->server, UV_EOF, &buf);
}

/* Runs in the daemon's process. */
static void serve(void *connection, bool process_ends)
{
    struct connection *c = connection;

    if (!process_ends) {
        accept_if_new(c);
        pass_to_server(c);
    }
    if (!c->server) {
        c->server_gone = true;
        wake_reader(c);
    }
    c->visits--;
    free_if_unused(c);
}

static void visit_server(struct connection *c)
{
    if (c->server_gone)
        return;

    c->visits++;
    machine_later(c->m, HOP, serve, c);
}

/* ---- the client's end ---- */

static struct connection *connection_of(int fd)
{
    return fd >= 0 && fd < FDS ? of_fd[fd] : NULL;
}

bool control_connects(int fd, const struct sockaddr *to, int *result)
{
    if (!task_here() || to->sa_family != AF_UNIX)
        return false;

    const char *path = ((const struct sockaddr_un *)to)->sun_path;
    assert(fd >= 0 && fd < FDS && !of_fd[fd]);
    for (struct machine *m = machines_now->m; m < machines_now->m + machines_now->n; m++)
        if (machine_is_up(m) && !strcmp(m->p->cfg.socket, path)) {
            of_fd[fd] = zeroed(1, sizeof **of_fd);
            of_fd[fd]->m = m;
            visit_server(of_fd[fd]);
            *result = 0;
            return true;
        }

    errno = ECONNREFUSED;
    *result = -1;
    return true;
}

void control_client_closes(int fd)
{
    struct connection *c = connection_of(fd);
    if (!c)
        return;

    of_fd[fd] = NULL;
    c->client_gone = true;
    visit_server(c);
    free_if_unused(c);
}

STAND_IN(bool, file_send_all, int fd, const void *data, size_t len)
{
    struct connection *c = connection_of(fd);
    if (!c)
        return __real_file_send_all(fd, data, len);

    append(&c->to_server, data, len);
    visit_server(c);
    return !c->server_gone;
}

STAND_IN(ssize_t, read, int fd, void *out, size_t cap)
{
    struct connection *c = connection_of(fd);
    if (!c)
        return __real_read(fd, out, cap);

    while (!c->to_client.len && !c->server_gone) {
        c->reader = task_here();
        task_wait();
    }
    return (ssize_t)take(&c->to_client, out, cap);
}

/* ---- the daemon's end ---- */

static struct connection **place_of(const void *handle)
{
    for (unsigned i = 0; i < n_served; i++)
        if (served[i]->server == handle)
            return &served[i];
    return NULL;
}

void control_daemon_closes(const void *handle)
{
    struct listener *l = &listeners[process_here()->m->n];
    struct connection **place = place_of(handle);

    if (l->stream == handle)
        l->stream = NULL;
    if (!place)
        return;

    struct connection *c = *place;
    *place = served[--n_served];
    c->server = NULL;
    c->server_gone = true;
    wake_reader(c);
    free_if_unused(c);
}

STAND_IN(int, uv_pipe_init, uv_loop_t *loop, uv_pipe_t *h, int ipc)
{
    (void)ipc;
    return uv_async_init(loop, (uv_async_t *)h, NULL); /* any handle that can be closed */
}

/* The daemon sets the rights of this file. */
STAND_IN(int, uv_pipe_bind, uv_pipe_t *h, const char *path)
{
    (void)h;
    return fclose(must_have(fopen(path, "w")));
}

STAND_IN(int, uv_listen, uv_stream_t *s, int backlog, uv_connection_cb cb)
{
    (void)backlog;
    listeners[process_here()->m->n] = (struct listener){s, cb};
    return 0;
}

STAND_IN(int, uv_accept, uv_stream_t *s, uv_stream_t *client)
{
    (void)s;
    accepting->server = client;
    *APPEND(served, n_served) = accepting;
    return 0;
}

/* The daemon only asks the descriptor who the client is. */
STAND_IN(int, uv_fileno, const uv_handle_t *h, uv_os_fd_t *fd)
{
    (void)h;
    if (!pair[0] && socketpair(AF_UNIX, SOCK_STREAM, 0, pair))
        abort();
    *fd = pair[0];
    return 0;
}

STAND_IN(int, uv_read_start, uv_stream_t *s, uv_alloc_cb alloc, uv_read_cb on_read)
{
    struct connection *c = *place_of(s);

    c->alloc = alloc;
    c->read = on_read;
    return 0;
}

STAND_IN(size_t, uv_stream_get_write_queue_size, const uv_stream_t *s)
{
    (void)s;
    return 0;
}

STAND_IN(int, uv_write, uv_write_t *req, uv_stream_t *s, const uv_buf_t bufs[], unsigned n,
         uv_write_cb cb)
{
    struct connection *c = *place_of(s);

    for (unsigned i = 0; i < n && !process_here()->dead; i++)
        append(&c->to_client, bufs[i].base, bufs[i].len);
    wake_reader(c);
    req->handle = s;
    cb(req, 0);
    return 0;
}
