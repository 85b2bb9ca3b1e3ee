/* The control socket's methods for operations. */
#include "peer/daemon/operations/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/core/rpc_fields.h"

#define WAIT_S    30
#define RETRY_S   20
#define OWNED_MAX 8 /* of one kind and owner: waiting starts hinder no stop */
/* Of one owner's starts, and of its stops. A batch system has one for each job. */
#define OWNED_JOBS_MAX 128
#define READERS_MAX    (OPERATIONS_MAX / 2) /* the rest is left to root */
#define SLOW_ANSWER    (20 * VI_SEC)

/* host: as in an operation's call. */
static const char *name_of(struct daemon *d, const char *host)
{
    struct vi_id id = d->me.id;

    return host[0] && vi_id_parse(&id, host) ? host : net_member_name(d, &id);
}

/* The core can't know this, because it only sees answers. */
static void write_whom_it_awaits(const struct running *r, struct vi_writer *w)
{
    struct daemon *d = r->d;
    const char *called = name_of(d, r->op.next.host);
    bool is_here = !strcmp(called, d->me.name);
    char note[OPERATION_TEXT];

    if (is_here && agent_client_is_late(host_agent(d)))
        snprintf(note, sizeof note, "waiting for the root process of %s, which doesn't answer",
                 called);
    else if (!is_here && r->calling && daemon_now() - r->called_at > SLOW_ANSWER)
        snprintf(note, sizeof note, "waiting for an answer from %s", called);
    else
        return;
    put_text(w, "note", note);
}

static void write_one(const struct running *r, struct vi_writer *w, bool with_progress)
{
    vi_open_map(w);
    put_text(w, "id", r->id);
    put_text(w, "host", name_of(r->d, r->op.host));
    put_number(w, "since", operations_since(r));
    operation_write(&r->op, w, with_progress);
    if (!r->op.over && !r->op.note[0])
        write_whom_it_awaits(r, w);
    vi_close(w);
}

/* With the fields of the order's own result. */
static void answer_starter(struct running *r)
{
    struct vi_reader result;
    vi_reader_init(&result, r->op.accepted.bytes, r->op.accepted.len);
    (void)vi_read_map(&result, UINT32_MAX);

    struct vi_writer *w = rpc_begin_map(r->starter);
    if (!result.err)
        vi_write_encoded(w, result.p, (size_t)(result.end - result.p));
    put_text(w, "operation", r->id);
    rpc_end(r->starter);
}

void operations_tell(struct running *r, vi_time now)
{
    bool has_answer = r->starter && (r->op.accepted.bytes || r->op.over);

    /* A client that has gone may ask for the failure later. */
    if (has_answer && rpc_is_awaited(r->starter)) {
        r->told = !r->op.accepted.bytes;
        r->refused = r->told && !r->op.cancelled && !r->op.interruptions;
    }
    if (r->refused)
        operations_unstore(r);
    else
        operations_store(r);

    if (has_answer) {
        if (r->op.accepted.bytes)
            answer_starter(r);
        else
            rpc_error_for(r->starter, r->op.reason, r->op.err, "%s", r->op.why);
        r->starter = NULL;
    }

    for (struct waiter *w = LIST_FIRST(&r->waiters), *next; w; w = next) {
        bool news = (r->op.over || r->op.version > w->after) && !r->canceller;
        next = LIST_NEXT(w, link);
        if (!news && now < w->until && rpc_is_awaited(w->call))
            continue;

        LIST_REMOVE(w, link);
        write_one(r, rpc_begin(w->call), true);
        rpc_end(w->call);
    }
}

void operations_do_retry(struct daemon *d, struct rpc_call *call)
{
    (void)d;

    rpc_retry_next(call, (vi_time)rpc_number_or(call, "timeout_s", RETRY_S) * VI_SEC);
    rpc_answer_nothing(call);
}

/* ---- start ---- */

static bool has_issued(const struct vi_id *host, const char *id)
{
    return !strncmp(ID_TEXT_OF(host), id, HOST_DIGITS);
}

bool operations_is_id_of(const struct vi_id *host, const char *id)
{
    size_t digits = strspn(id, "0123456789abcdef");

    return digits == OPERATION_ID - 1 && !id[digits] && has_issued(host, id);
}

void operations_do_id(struct daemon *d, struct rpc_call *call)
{
    char id[OPERATION_ID];

    operations_new_id(d, id);
    put_text(rpc_begin_map(call), "operation", id);
    rpc_end(call);
}

/* A client that has lost its connection sends the same call again. False: the id is free. */
static bool rejoin(struct daemon *d, struct rpc_call *call, const struct operation_kind *kind,
                   const char *id)
{
    struct running *r = operations_find(d, id);
    if (!r)
        return false;

    if (r->op.kind != kind) {
        rpc_error(call, VI_EINVAL, "`%s` is the id of another operation", id);
        return true;
    }
    if (r->told) { /* the client knows that it has failed, and tries again */
        r->refused = true;
        operations_unstore(r);
        return false;
    }

    if (r->starter)
        rpc_error(r->starter, VI_ECANCELED, "another connection waits for this answer now");
    (void)rpc_hand_caller_on(call);
    r->starter = call;
    operations_tell(r, daemon_now());
    return true;
}

/* Sets the reader to just that map. False: the call has its error. */
static bool read_params(struct rpc_call *call, struct vi_reader *map)
{
    if (!rpc_param(call, "params", map))
        vi_reader_init(map, "\x80", 1);

    struct vi_reader after = *map;
    vi_read_skip(&after);
    map->end = after.p;
    if (after.err || vi_read_peek(map) != VI_WIRE_MAP)
        return rpc_refuse(call, VI_EINVAL, "`params` must be a map");
    return true;
}

void operations_do_start(struct daemon *d, struct rpc_call *call)
{
    const char *method = rpc_text(call, "method");
    bool disks = rpc_flag(call, "disks");
    const char *id = rpc_text(call, "id");
    char host[VI_ID_TEXT] = "";
    const struct operation_kind *kind;
    struct vi_reader params;
    struct running *r;
    if (!read_params(call, &params))
        return;

    if (!(kind = operation_kind_of(method))) {
        rpc_error(call, VI_EINVAL, "`%s` begins no operation: call it directly", method);
        return;
    }
    if (rpc_find(d->operations->methods, method)->access & RPC_CHANGES && !rpc_may_change(call)) {
        rpc_error(call, VI_EAUTH, "only root may do that");
        return;
    }
    if (id[0] && !operations_is_id_of(&d->me.id, id)) {
        rpc_error(call, VI_EINVAL, "`%s` is not an id that `operation.id` of this host has given",
                  id);
        return;
    }
    if (id[0] && rejoin(d, call, kind, id))
        return;
    if (!(r = operations_add(d, rpc_may_change(call) ? OPERATIONS_MAX : READERS_MAX))) {
        rpc_error(call, VI_EAGAIN, "this host has too many operations under way: try again later");
        return;
    }

    if (id[0])
        snprintf(r->id, sizeof r->id, "%s", id);
    if (rpc_used_host(call))
        vi_id_format(rpc_used_host(call), host);
    operation_begin(&r->op, daemon_now(), kind, host, params.p, (size_t)(params.end - params.p));
    r->op.with_disks = disks;
    r->starter = call;
    r->caller = rpc_hand_caller_on(call);
}

void operations_start_owned(struct daemon *d, const struct owned_operation *o, rpc_done *done,
                            void *arg)
{
    struct rpc_call *call = rpc_call_new(done, arg);
    struct running *r;
    unsigned n = 0;
    if (!call)
        return;

    TAILQ_FOREACH (r, &d->operations->active, link)
        n += vi_id_equal(&r->env, &o->env) && r->op.kind == operation_kind_of(o->method);

    bool is_of_job = !strcmp(o->method, "env.start") || !strcmp(o->method, "env.stop");
    /* Starts may wait for days, and must leave places for the stops that end their wait. */
    unsigned most = !strcmp(o->method, "env.start") ? READERS_MAX - OWNED_JOBS_MAX : READERS_MAX;
    if (n >= (is_of_job ? OWNED_JOBS_MAX : OWNED_MAX) || !(r = operations_add(d, most))) {
        rpc_error(call, VI_EAGAIN, "too many operations are under way");
        return;
    }

    operation_begin(&r->op, daemon_now(), operation_kind_of(o->method),
                    o->host ? ID_TEXT_OF(o->host) : "", o->params, o->len);
    r->env = o->env;
    r->caller = *o->by;
    r->starter = call;
}

/* ---- list ---- */

/* By its own id, or by that of its work. */
static bool is_meant(const struct running *r, const char *id)
{
    return !r->refused && (!strcmp(r->id, id) || !strcmp(r->op.work, id));
}

struct running *operations_find(struct daemon *d, const char *id)
{
    struct running *r;

    TAILQ_FOREACH (r, &d->operations->active, link)
        if (is_meant(r, id))
            return r;
    TAILQ_FOREACH (r, &d->operations->ended, link)
        if (is_meant(r, id))
            return r;
    return NULL;
}

bool operations_is_owned(struct daemon *d, const char *id, const struct vi_id *env)
{
    const struct running *r = operations_find(d, id);
    return r && !strcmp(r->id, id) && vi_id_equal(&r->env, env);
}

/* Those of the policy, of a drain or of another host get an id when somebody can first see it. */
static void follow_migrations(struct daemon *d)
{
    struct handover_view v;
    struct running *r;
    char id[VI_ID_TEXT];

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);)
        if (!v.over && v.role == HANDOVER_SOURCE && !operations_find(d, vi_id_format(&v.id, id)) &&
            (r = operations_add(d, READERS_MAX)))
            operation_follow_migration(&r->op, v.since, v.guest->name, id);
}

void operations_do_list(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_array(call);
    const struct running *r;

    follow_migrations(d);
    TAILQ_FOREACH (r, &d->operations->ended, link)
        if (!r->op.kind->unlisted && !r->refused)
            write_one(r, w, false);
    TAILQ_FOREACH (r, &d->operations->active, link)
        if (!r->op.kind->unlisted && !r->refused)
            write_one(r, w, false);
    rpc_end(call);
}

/* ---- wait and cancel ---- */

/* NULL: the call has its error, or has gone to the member that has the operation. */
static struct running *find_meant(struct daemon *d, struct rpc_call *call, const char *method)
{
    const char *id = rpc_text(call, "id");
    struct vi_reader params = rpc_params(call);
    struct gossip_member m;
    struct running *r;

    bool own = has_issued(&d->me.id, id);
    if (own && (r = operations_find(d, id)))
        return r;
    for (size_t pos = 0; !own && gossip_member_next(d->gossip, &pos, &m);)
        if (has_issued(&m.id, id)) {
            remote_forward(d, call, &m.id, rpc_find(d->operations->methods, method), params.p,
                           (size_t)(params.end - params.p));
            return NULL;
        }
    rpc_error(
        call, VI_ENOTFOUND,
        "there is no operation `%s`, or its host has forgotten it: see `violin operation list "
        "--all`",
        id);
    return NULL;
}

void operations_do_wait(struct daemon *d, struct rpc_call *call)
{
    uint64_t after = rpc_number_or(call, "after", UINT64_MAX);
    uint64_t timeout_s = rpc_number_or(call, "timeout_s", WAIT_S);
    struct running *r;
    struct waiter *w;
    if (!(r = find_meant(d, call, "operation.wait")) || !(w = rpc_state(call, sizeof *w)))
        return;

    *w = (struct waiter){
        .call = call, .after = after, .until = daemon_now() + (vi_time)timeout_s * VI_SEC};
    LIST_INSERT_HEAD(&r->waiters, w, link);
    operations_tell(r, daemon_now());
}

static void on_cancelled(void *arg, int err, const void *bytes, size_t len)
{
    struct running *r = arg;

    if (err)
        rpc_pass_error(r->canceller, err, bytes, len);
    else
        rpc_answer_nothing(r->canceller);
    r->op.cancelled |= !err;
    r->op.milestones++;
    r->canceller = NULL;
}

void operations_do_cancel(struct daemon *d, struct rpc_call *call)
{
    struct running *r = find_meant(d, call, "operation.cancel");
    if (!r)
        return;

    bool recovers = r->op.interruptions && !r->op.accepted.bytes && !r->op.cancel.method;
    /* An answer that is on its way would report the start that the cancellation undoes. */
    bool undoes_start = r->op.cancel.method && !strcmp(r->op.cancel.method, "guest.stop");

    if (r->op.cancelled ||
        (!r->calling && !r->canceller && operation_withdraw(&r->op, daemon_now()))) {
        rpc_answer_nothing(call);
    } else if (r->op.over) {
        rpc_error(call, VI_EEXPIRED, "the operation has ended already");
    } else if (r->canceller || (r->calling && (r->op.next.is_order || r->op.version == 1 ||
                                               recovers || undoes_start))) {
        rpc_error(call, VI_EAGAIN, "the operation waits for an answer: try again in a moment");
    } else if (!r->op.cancel.method) {
        rpc_error(call, VI_EEXPIRED, "the operation is past the point of no return");
    } else if (r->attached) {
        operations_cancel_command(r);
        rpc_answer_nothing(call);
    } else {
        r->canceller = call;
        operations_call(r, &r->op.cancel, on_cancelled);
    }
}
