/* What a method does with its call: it answers, fails, or changes the caller's connection. */
#include "peer/daemon/core/rpc_server.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/base/text.h"
#include "peer/daemon/core/audit.h"

#define ANSWER_MAX (RPC_RESULT_MAX + 16)

static void call_free(struct rpc_call *call)
{
    if (call->client) {
        LIST_REMOVE(call, link);
        call->client->n_calls--;
    }
    if (call->w.data)
        munmap(call->w.data, ANSWER_MAX);
    free(call->own_params);
    free(call->state);
    free(call->request);
    free(call);
}

struct vi_reader rpc_params(const struct rpc_call *call)
{
    return call->params;
}

void *rpc_state(struct rpc_call *call, size_t size)
{
    VI_ASSERT(!call->state);
    void *state = call->state = calloc(1, size);
    if (!state)
        rpc_error(call, VI_ENOMEM, "out of memory");
    return state;
}

struct vi_writer *rpc_begin(struct rpc_call *call)
{
    void *bytes =
        mmap(NULL, ANSWER_MAX, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (bytes == MAP_FAILED)
        call->w.err = VI_ENOMEM;
    else
        vi_writer_init(&call->w, bytes, ANSWER_MAX);

    vi_write_array(&call->w, 4);
    vi_write_uint(&call->w, 1);
    vi_write_uint(&call->w, call->id);
    vi_write_nil(&call->w);
    call->result_at = call->w.len;
    return &call->w;
}

struct vi_writer *rpc_begin_map(struct rpc_call *call)
{
    vi_open_map(rpc_begin(call));
    return &call->w;
}

struct vi_writer *rpc_begin_array(struct rpc_call *call)
{
    vi_open_array(rpc_begin(call));
    return &call->w;
}

void rpc_end(struct rpc_call *call)
{
    struct vi_writer *w = &call->w;
    if (w->depth == 1)
        rpc_write_changed(&call->before, w);
    if (w->depth)
        vi_close(w);
    if (!w->data) {
        rpc_error(call, VI_ENOMEM, "out of memory");
        return;
    }
    if (w->err || w->depth) {
        rpc_error(call, VI_EFULL, "the answer is too large to be sent");
        return;
    }

    if (call->done)
        call->done(call->done_arg, 0, w->data + call->result_at, w->len - call->result_at);
    if (call->client)
        rpc_client_send(call->client, w->data, w->len);
    audit_end(call->audit, 0, "");
    call_free(call);
}

int rpc_end_and_take(struct rpc_call *call)
{
    struct client *c = call->client;
    uv_os_fd_t fd;
    int taken = -1;

    rpc_end(call);
    if (!c || c->closing)
        return -1;
    if (!uv_stream_get_write_queue_size((uv_stream_t *)&c->pipe) &&
        !uv_fileno((uv_handle_t *)&c->pipe, &fd))
        taken = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    rpc_client_close(c);
    return taken;
}

void rpc_send_error(struct client *c, uint32_t id, const struct vi_failure *f)
{
    uint8_t bytes[1024];
    struct vi_writer w;
    vi_writer_init(&w, bytes, sizeof bytes);
    vi_write_array(&w, 4);
    vi_write_uint(&w, 1);
    vi_write_uint(&w, id);
    vi_write_error(&w, f->code, f->reason, f->sentence);
    vi_write_nil(&w);
    rpc_client_send(c, bytes, w.len);
}

static void fail(struct rpc_call *call, const struct vi_failure *f)
{
    char packed[VI_FAILURE_PACKED];
    int code = f->code;

    if (call->done)
        call->done(call->done_arg, code < 0 ? code : VI_EIO, packed, vi_failure_pack(f, packed));
    if (call->client && rpc_retries_later(call, f))
        code = VI_EAGAIN; /* the audit log limits such repetitions */
    else if (call->client && !rpc_is_followed(call, f))
        rpc_send_error(call->client, call->id, f);
    audit_end(call->audit, code, f->sentence);
    call_free(call);
}

void rpc_error(struct rpc_call *call, int code, const char *fmt, ...)
{
    struct vi_failure f = {.code = code};

    VI_FORMAT_ARGUMENTS(f.sentence, sizeof f.sentence, fmt);
    fail(call, &f);
}

void rpc_error_for(struct rpc_call *call, enum vi_reason reason, int code, const char *fmt, ...)
{
    struct vi_failure f = {.code = code, .reason = reason};

    VI_FORMAT_ARGUMENTS(f.sentence, sizeof f.sentence, fmt);
    fail(call, &f);
}

void rpc_pass_error(struct rpc_call *call, int code, const void *bytes, size_t len)
{
    struct vi_failure f;

    vi_failure_unpack(&f, code, bytes, len);
    fail(call, &f);
}

void rpc_pass(struct rpc_call *call, const void *result, size_t len)
{
    vi_write_encoded(rpc_begin(call), result, len);
    rpc_end(call);
}

bool rpc_is_awaited(const struct rpc_call *call)
{
    return call->client || call->done;
}

void rpc_use(struct rpc_call *call, const struct vi_id *host, rpc_forward *forward)
{
    if (!call->client)
        return;

    call->client->route = (struct rpc_route){forward, *host};
    call->client->chooses_hosts = true;
}

const struct vi_id *rpc_used_host(const struct rpc_call *call)
{
    return call->route.forward ? &call->route.host : NULL;
}

bool rpc_may_change(const struct rpc_call *call)
{
    return call->client && call->client->may_change;
}

const struct rpc_caller *rpc_caller(const struct rpc_call *call)
{
    return call->caller.user[0] || call->caller.host[0] ? &call->caller : NULL;
}

struct rpc_caller rpc_hand_caller_on(struct rpc_call *call)
{
    free(call->audit);
    call->audit = NULL;
    return call->caller;
}

void rpc_set_subject(struct rpc_call *call, const char *subject)
{
    audit_set_subject(call->audit, subject);
}

void rpc_attribute(struct rpc_call *call, struct daemon *d, const struct rpc_caller *by,
                   const struct rpc_entry *e, struct vi_reader params, const struct vi_id *target)
{
    if (by) {
        call->caller = *by;
        call->audit = audit_begin(d, by, e, params, target);
    }
}

void *rpc_session(const struct rpc_call *call)
{
    return call->client->session;
}

const struct rpc_entry *rpc_entry_of(const struct rpc_call *call)
{
    return call->entry;
}

void rpc_identify(struct rpc_call *call, const struct rpc_caller *by)
{
    call->client->caller = *by;
    audit_end(call->audit, 0, "");
    rpc_attribute(call, call->client->rpc->d, by, call->entry, call->params, NULL);
}

void rpc_follow(struct rpc_call *call)
{
    if (call->client && !call->client->follows) {
        call->client->follows = true;
        call->client->rpc->n_followers++;
    }
}

bool rpc_has_followers(const struct rpc *r)
{
    return r->n_followers > 0;
}

unsigned rpc_clients(const struct rpc *r)
{
    return r->n_clients;
}

void rpc_send_notification(struct client *c, const char *method, const void *params, size_t len)
{
    uint8_t *bytes = malloc(len + 64);
    struct vi_writer w;
    if (!bytes) {
        rpc_client_close(c); /* it would not know that it has missed one */
        return;
    }

    vi_writer_init(&w, bytes, 64);
    vi_write_array(&w, 3);
    vi_write_uint(&w, 2);
    vi_write_str(&w, method);
    memcpy(bytes + w.len, params, len);
    rpc_client_send(c, bytes, w.len + len);
    free(bytes);
}

void rpc_notify(struct rpc *r, const char *method, const void *params, size_t len)
{
    for (struct client *c = TAILQ_FIRST(&r->clients), *next; c; c = next) {
        next = TAILQ_NEXT(c, link);
        if (c->follows)
            rpc_send_notification(c, method, params, len);
    }
}
