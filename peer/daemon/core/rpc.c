/* The control socket's server: connections, framing and rights.
 *
 * A request's way is on_connection(), on_read(), rpc_dispatch() once it is complete, the gate, the
 * method, and rpc_end(). If a client leaves while a method is at work, its call stays, with client
 * NULL, and is freed when the method answers. */
#include "peer/daemon/core/rpc_server.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/system/accounts.h"
#include "peer/base/assert.h"
#include "peer/base/clock.h"
#include "peer/base/err.h"
#include "peer/base/fail.h"
#include "peer/base/fields.h"
#include "peer/base/log.h"
#include "peer/base/system/local.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/core/rpc_params.h"
#include "peer/daemon/core/rpc_check.h"

#define CALLS_PER_CLIENT 64
#define REQUEST_VALUES   4096
#define WARN_EVERY       VI_MIN /* a client may repeat its mistake every second */

struct outgoing {
    uv_write_t req;
    char bytes[];
};

static void maybe_free(struct rpc *r)
{
    if (r->closing && r->open_handles == 0)
        free(r);
}

/* ---- clients ---- */

static void client_closed(uv_handle_t *h)
{
    struct client *c = h->data;
    struct rpc *r = c->rpc;
    free(c->in);
    free(c);
    r->open_handles--;
    maybe_free(r);
}

void rpc_client_close(struct client *c)
{
    struct rpc_call *call;
    if (c->closing)
        return;
    c->closing = true;
    while ((call = LIST_FIRST(&c->calls))) {
        LIST_REMOVE(call, link);
        call->client = NULL;
    }
    rpc_requests_drop(c);
    TAILQ_REMOVE(&c->rpc->clients, c, link);
    c->rpc->n_clients--;
    if (c->follows)
        c->rpc->n_followers--;
    uv_close((uv_handle_t *)&c->pipe, client_closed);
}

static void on_written(uv_write_t *req, int status)
{
    struct client *c = req->handle->data;
    free(req);
    if (status < 0)
        rpc_client_close(c);
}

void rpc_client_send(struct client *c, const uint8_t *bytes, size_t len)
{
    uv_stream_t *stream = (uv_stream_t *)&c->pipe;
    bool has_room = !c->closing && uv_stream_get_write_queue_size(stream) <= RPC_BACKLOG_MAX;
    struct outgoing *o = has_room ? malloc(sizeof *o + len) : NULL;
    if (!o) {
        rpc_client_close(c);
        return;
    }

    uv_buf_t buf = uv_buf_init(memcpy(o->bytes, bytes, len), (unsigned)len);
    if (uv_write(&o->req, stream, &buf, 1, on_written) < 0) {
        free(o);
        rpc_client_close(c);
    }
}

/* ---- requests ---- */

static void send_error(struct client *c, uint32_t id, int code, const char *text)
{
    struct vi_failure f = {.code = code};

    snprintf(f.sentence, sizeof f.sentence, "%s", text);
    rpc_send_error(c, id, &f);
}

static const struct rpc_entry *find_entry(const struct rpc_entry *table, const char *name,
                                          size_t len)
{
    for (const struct rpc_entry *e = table; e->name; e++)
        if (strlen(e->name) == len && !memcmp(e->name, name, len))
            return e;
    return NULL;
}

static rpc_gate *the_gate, *the_check;

void rpc_calls_pass(rpc_gate *gate)
{
    the_gate = gate;
}

void rpc_calls_are_checked_by(rpc_gate *check)
{
    the_check = check;
}

bool rpc_keep_params(struct rpc_call *call)
{
    size_t len = (size_t)(call->params.end - call->params.p);
    if (!(call->own_params = malloc(2 * len + 1))) { /* the second half is for rpc_text() */
        rpc_error(call, VI_ENOMEM, "out of memory");
        return false;
    }

    call->params.p = memcpy(call->own_params, call->params.p, len);
    call->params.end = call->params.p + len;
    return true;
}

void rpc_pass_to(struct rpc_call *call, struct daemon *d,
                 void (*method)(struct daemon *d, struct rpc_call *call))
{
    uint8_t *params = call->own_params; /* the method may read them after its answer */

    call->own_params = NULL;
    method(d, call);
    free(params);
}

void rpc_checked(struct rpc_call *call, struct daemon *d)
{
    if (!rpc_params_check(call))
        return;

    /* An owner's methods name their subjects otherwise, and call the operator's. */
    if (!call->client || !call->client->rpc->guard)
        rpc_note_before(&call->before, d, call->entry->name, call->params);
    rpc_pass_to(call, d, call->entry->method);
}

void rpc_go_on(struct rpc_call *call, struct daemon *d)
{
    if (!the_check || !the_check(d, call, call->entry))
        rpc_checked(call, d);
}

static void begin(struct rpc_call *call, const struct rpc_entry *e, struct daemon *d)
{
    call->entry = e;
    if (!rpc_keep_params(call))
        return;

    const struct rpc_guard *guard = call->client ? call->client->rpc->guard : NULL;
    if (guard ? guard->allows(d, call, e) : !the_gate || !the_gate(d, call, e))
        rpc_go_on(call, d);
}

struct rpc_call *rpc_call_new(rpc_done *done, void *done_arg)
{
    struct rpc_call *call = malloc(sizeof *call);
    if (call)
        *call = (struct rpc_call){.done = done, .done_arg = done_arg};
    else
        done(done_arg, VI_ENOMEM, "out of memory", strlen("out of memory"));
    return call;
}

void rpc_run(const struct rpc_entry *e, struct daemon *d, const uint8_t *params, size_t len,
             rpc_done *done, void *done_arg)
{
    rpc_run_for(NULL, e, d, params, len, done, done_arg);
}

void rpc_run_for(const struct rpc_caller *by, const struct rpc_entry *e, struct daemon *d,
                 const uint8_t *params, size_t len, rpc_done *done, void *done_arg)
{
    struct rpc_call *call = rpc_call_new(done, done_arg);
    char why[RPC_PARAMS_WHY] = "the parameters can't be read";
    size_t used;
    if (!call)
        return;

    vi_reader_init(&call->params, params, len);
    /* A parameter that this version doesn't know must not be ignored. */
    bool bad = vi_wire_walk(params, len, VI_WIRE_DEPTH, REQUEST_VALUES, &used) ||
               rpc_params_find(&call->params, e, why) != RPC_PARAMS_GOOD;
    rpc_attribute(call, d, by, e, call->params, NULL);
    if (bad)
        rpc_error(call, VI_EINVAL, "%s", why);
    else
        begin(call, e, d);
}

/* Moves params to the map that the method reads, or answers with an error and returns false. */
static bool find_params(struct client *c, const struct rpc_entry *e, uint32_t id,
                        struct vi_reader *params)
{
    struct rpc *r = c->rpc;
    char why[RPC_PARAMS_WHY];
    switch (rpc_params_find(params, e, why)) {
    case RPC_PARAMS_GOOD: return true;
    case RPC_PARAMS_IGNORED:
        if (vi_clock_boottime() >= r->warn_at) {
            vi_log(VI_LOG_WARN, "socket", "a client's parameter is ignored: %s", why);
            r->warn_at = vi_clock_boottime() + WARN_EVERY;
        }
        return true;
    default: send_error(c, id, VI_EINVAL, why); return false;
    }
}

void rpc_dispatch(struct client *c, const char *method, size_t mlen, uint32_t id,
                  struct vi_reader *params, const struct rpc_course *course)
{
    const struct rpc_entry *e = find_entry(c->rpc->table, method, mlen);
    const struct vi_reader whole = *params;
    struct rpc_call *call;
    if (!e && c->rpc->guard) {
        char name[32];
        snprintf(name, sizeof name, "%.*s", (int)mlen, method);
        const struct rpc_entry lacking = {name, .takes = NULL};
        audit_end(audit_begin(c->rpc->d, &c->caller, &lacking, whole, NULL), VI_EAUTH,
                  "it is not for owners");
        send_error(c, id, VI_EAUTH, "an owner may not do that");
        return;
    }
    if (!e) {
        char text[128];
        snprintf(text, sizeof text, "`%.*s` is not a method of this peer", (int)mlen, method);
        send_error(c, id, VI_ENOTFOUND, text);
        return;
    }
    if (e->access & RPC_CHANGES && !c->may_change && !c->rpc->guard) {
        send_error(c, id, VI_EAUTH, "only root may do that");
        audit_end(audit_begin(c->rpc->d, &c->caller, e, whole, NULL), VI_EAUTH, "it needs root");
        return;
    }
    if (c->n_calls >= CALLS_PER_CLIENT) {
        send_error(c, id, VI_EFULL,
                   "too many open calls on this connection; wait for an answer first");
        return;
    }
    if (!find_params(c, e, id, params))
        return;
    call = calloc(1, sizeof *call);
    if (!call) {
        send_error(c, id, VI_ENOMEM, "out of memory");
        return;
    }
    call->client = c;
    call->id = id;
    call->params = *params;
    LIST_INSERT_HEAD(&c->calls, call, link);
    c->n_calls++;
    call->route = course->is_led ? course->route : c->route;
    rpc_keep_request(call, e->name, whole, course);

    const struct rpc_route route = call->route;
    bool routed = route.forward && !(e->access & RPC_UNROUTED);
    rpc_attribute(call, c->rpc->d, &c->caller, e, *params, routed ? &route.host : NULL);
    if (routed)
        route.forward(c->rpc->d, call, &route.host, e, whole.p, (size_t)(whole.end - whole.p));
    else
        begin(call, e, c->rpc->d);
}

/* Takes one complete message. VI_EPROTO: this client doesn't speak the protocol. */
static int take_message(struct client *c, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    uint64_t kind, id = 0;
    uint32_t n;
    const char *method;
    size_t mlen;
    vi_reader_init(&r, data, len);
    if (vi_read_peek(&r) != VI_WIRE_ARRAY)
        return VI_EPROTO;
    n = vi_read_array(&r, 4);
    kind = vi_read_uint(&r, 2);
    if (r.err || !((kind == 0 && n == 4) || (kind == 2 && n == 3)))
        return VI_EPROTO;
    if (kind == 0)
        id = vi_read_uint(&r, UINT32_MAX);
    /* libraries for older msgpack have one type for texts and bytes */
    method = vi_read_peek(&r) == VI_WIRE_BIN ? (const char *)vi_read_bin(&r, 64, &mlen)
                                             : vi_read_str(&r, 64, &mlen);
    if (r.err)
        return VI_EPROTO;
    if (kind == 0) {
        const struct rpc_course course = c->next;
        c->next = (struct rpc_course){0};
        rpc_dispatch(c, method, mlen, (uint32_t)id, &r, &course);
    } else if (mlen == 6 && !memcmp(method, "follow", mlen)) {
        rpc_take_subject(c, r);
    } else if (c->may_change && mlen == 6 && !memcmp(method, "caller", mlen)) {
        audit_take_login(&c->caller, r);
    }
    return 0;
}

static void take_bytes(struct client *c)
{
    size_t at = 0, used;
    while (at < c->in_len && !c->closing) {
        int err = vi_wire_walk(c->in + at, c->in_len - at, VI_WIRE_DEPTH, REQUEST_VALUES, &used);
        if (err == VI_EAGAIN && c->in_len - at < RPC_REQUEST_MAX)
            break;
        if (!err)
            err = take_message(c, c->in + at, used);
        if (err) {
            send_error(c, 0, VI_EPROTO,
                       err == VI_EAGAIN || err == VI_EFULL ? "the request is too large"
                                                           : "not a msgpack-RPC request");
            /* The error is written before the connection closes. What follows in the stream can't
             * be understood any more. */
            uv_read_stop((uv_stream_t *)&c->pipe);
            c->in_len = 0;
            if (!c->closing)
                rpc_client_close(c);
            return;
        }
        at += used;
    }
    if (c->closing)
        return;
    memmove(c->in, c->in + at, c->in_len - at);
    c->in_len -= at;
    if (c->in_len == 0) { /* idle connections keep no buffers */
        free(c->in);
        c->in = NULL;
        c->in_cap = 0;
    }
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *buf)
{
    struct client *c = h->data;
    (void)suggested;
    if (c->in_cap - c->in_len < 2048) {
        size_t cap = c->in_cap ? c->in_cap * 2 : 4096;
        uint8_t *p = cap <= RPC_REQUEST_MAX * 2 ? realloc(c->in, cap) : NULL;
        if (!p) {
            *buf = uv_buf_init(NULL, 0);
            return;
        }
        c->in = p;
        c->in_cap = cap;
    }
    *buf = uv_buf_init((char *)c->in + c->in_len, (unsigned)(c->in_cap - c->in_len));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    struct client *c = s->data;
    (void)buf;
    if (n < 0) {
        rpc_client_close(c);
        return;
    }
    if (n == 0)
        return;
    c->in_len += (size_t)n;
    TAILQ_REMOVE(&c->rpc->clients, c, link);
    TAILQ_INSERT_TAIL(&c->rpc->clients, c, link);
    take_bytes(c);
}

/* ---- rights ---- */

/* What the client may do. 0: nothing, 1: read, 2: read and change. */
static int rights(struct rpc *r, int fd)
{
    struct ucred cred;
    socklen_t len = sizeof cred;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len) < 0)
        return 0;
    if (r->guard)
        return r->guard->admits(r->d, cred.uid);
    if (cred.uid == 0 || cred.uid == geteuid())
        return 2;
    return r->has_gid && (cred.gid == r->gid || account_in_group(cred.uid, r->gid)) ? 1 : 0;
}

/* Closes one connection if there are too many: the one that was silent for longest, preferably one
 * that neither waits for an answer nor follows events. */
static void make_room(struct rpc *r)
{
    struct client *c;
    if (r->n_clients < RPC_CLIENTS_MAX)
        return;
    TAILQ_FOREACH (c, &r->clients, link) {
        if (c->n_calls == 0 && !c->follows) {
            rpc_client_close(c);
            return;
        }
    }
    rpc_client_close(TAILQ_FIRST(&r->clients));
}

static void on_connection(uv_stream_t *s, int status)
{
    struct rpc *r = s->data;
    struct client *c;
    uv_os_fd_t fd;
    int may;
    if (status < 0)
        return;
    make_room(r);
    c = calloc(1, sizeof *c + (r->guard ? r->guard->session_size : 0));
    if (!c)
        return;
    c->rpc = r;
    LIST_INIT(&c->calls);
    uv_pipe_init(r->loop, &c->pipe, 0);
    c->pipe.data = c;
    r->open_handles++;
    TAILQ_INSERT_TAIL(&r->clients, c, link);
    r->n_clients++;
    if (uv_accept(s, (uv_stream_t *)&c->pipe) < 0 || uv_fileno((uv_handle_t *)&c->pipe, &fd) < 0) {
        rpc_client_close(c);
        return;
    }
    may = rights(r, fd);
    if (may == 0) {
        send_error(c, 0, VI_EAUTH,
                   r->guard ? "you are neither root nor `owner-user`"
                            : "you are neither root nor in the peer's group");
        rpc_client_close(c);
        return;
    }
    c->may_change = may == 2;
    c->caller = audit_identify(fd);
    if (uv_read_start((uv_stream_t *)&c->pipe, on_alloc, on_read) < 0)
        rpc_client_close(c);
}

/* ---- opening and closing ---- */

static void handle_closed(uv_handle_t *h)
{
    struct rpc *r = h->data;
    r->open_handles--;
    maybe_free(r);
}

struct rpc *rpc_open(uv_loop_t *loop, const char *path, const char *group,
                     const struct rpc_entry *table, struct daemon *d, char *why, size_t why_cap)
{
    struct rpc *r;
    struct group *g;
    int err;
    if (strlen(path) >= sizeof r->path)
        return vi_fail(NULL, why, why_cap,
                       "control socket %s: the path is longer than %zu bytes; set `socket`", path,
                       sizeof r->path - 1);
    /* If nobody listens, a peer that was killed has left the file, and it is replaced. */
    int other = local_connect(path, SOCK_STREAM);
    if (other >= 0) {
        close(other);
        snprintf(why, why_cap, "control socket %s: another peer is running; stop it first", path);
        return NULL;
    }
    r = calloc(1, sizeof *r);
    if (!r)
        return vi_fail(NULL, why, why_cap, "out of memory");
    r->loop = loop;
    r->table = table;
    r->d = d;
    TAILQ_INIT(&r->clients);
    snprintf(r->path, sizeof r->path, "%s", path);
    g = group ? getgrnam(group) : NULL;
    if (g) {
        r->gid = g->gr_gid;
        r->has_gid = true;
    }
    uv_pipe_init(loop, &r->listener, 0);
    r->listener.data = r;
    r->open_handles++;
    unlink(path);
    err = uv_pipe_bind(&r->listener, path);
    if (!err)
        err = uv_listen((uv_stream_t *)&r->listener, 1024, on_connection);
    if (err) {
        snprintf(why, why_cap,
                 "control socket %s: %s; set `socket` or give the folder to the peer's user", path,
                 uv_strerror(err));
        r->closing = true;
        uv_close((uv_handle_t *)&r->listener, handle_closed);
        return NULL;
    }
    TAILQ_INIT(&r->retries);
    TAILQ_INIT(&r->set_aside);
    uv_timer_init(loop, &r->retry_timer);
    r->retry_timer.data = r;
    r->open_handles++;
    if (chmod(path, 0660) < 0 || (r->has_gid && chown(path, (uid_t)-1, r->gid) < 0))
        vi_log(VI_LOG_WARN, "socket", "%s: %s; only the peer's own user can use it", path,
               strerror(errno));
    return r;
}

struct rpc *rpc_open_guarded(uv_loop_t *loop, const char *path, const struct rpc_guard *guard,
                             const struct rpc_entry *table, struct daemon *d, char *why,
                             size_t why_cap)
{
    struct rpc *r = rpc_open(loop, path, NULL, table, d, why, why_cap);
    if (r) {
        r->guard = guard;
        (void)chmod(path, 0666); /* this process can't give it to another user */
    }
    return r;
}

void rpc_close(struct rpc *r)
{
    struct client *c;
    if (!r)
        return;
    r->closing = true;
    while ((c = TAILQ_FIRST(&r->clients)))
        rpc_client_close(c);
    unlink(r->path);
    uv_close((uv_handle_t *)&r->retry_timer, handle_closed);
    uv_close((uv_handle_t *)&r->listener, handle_closed);
}
