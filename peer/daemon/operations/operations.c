/* Keeps the operations, and makes their calls. See operations.h. */
#include "peer/daemon/operations/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/core/audit.h"

#define KEPT_FOR   (60 * VI_MIN)
#define SETTLE_MAX (10 * VI_SEC) /* until a peer that has started has heard the others */
/* At most, between two looks at work that nobody waits for. */
#define UNATTENDED_REST (2 * VI_SEC)

int operations_open(struct daemon *d, const struct rpc_entry *methods)
{
    if (!(d->operations = calloc(1, sizeof *d->operations)))
        return VI_ENOMEM;

    d->operations->methods = methods;
    TAILQ_INIT(&d->operations->active);
    TAILQ_INIT(&d->operations->ended);
    return 0;
}

static void release(struct operations *all, struct running *r)
{
    TAILQ_REMOVE(&all->ended, r, link);
    all->n_ended--;
    operation_free(&r->op);
    free(r);
}

static void forget(struct operations *all, struct running *r)
{
    operations_unstore(r);
    release(all, r);
}

static void retire(struct operations *all, struct running *r)
{
    TAILQ_REMOVE(&all->active, r, link);
    TAILQ_INSERT_TAIL(&all->ended, r, link);
    all->n_active--;
    all->n_ended++;
    if (r->attached && r->command >= 0)
        close(r->command);
    if (r->refused)
        forget(all, r);
}

void operations_new_id(struct daemon *d, char id[OPERATION_ID])
{
    uint32_t own;

    vi_rng_bytes(&d->rng, &own, sizeof own);
    snprintf(id, OPERATION_ID, "%.*s%08x", HOST_DIGITS, ID_TEXT_OF(&d->me.id), own);
}

struct running *operations_add(struct daemon *d, unsigned most)
{
    struct operations *all = d->operations;
    struct running *r = all->n_active < most ? calloc(1, sizeof *r) : NULL;
    if (!r)
        return NULL;

    if (all->n_active + all->n_ended == OPERATIONS_MAX)
        forget(all, TAILQ_FIRST(&all->ended));
    operations_new_id(d, r->id);
    vi_rng_id(&d->rng, &r->stored.key);
    r->d = d;
    TAILQ_INSERT_TAIL(&all->active, r, link);
    all->n_active++;
    return r;
}

void operations_call(struct running *r, const struct operation_call *c, rpc_done *done)
{
    struct daemon *d = r->d;
    const struct rpc_entry *e = rpc_find(d->operations->methods, c->method);
    struct vi_id host = d->me.id;
    struct rpc_call *call;
    size_t len;
    const uint8_t *params = operation_params(&r->op, c, &len);
    const struct rpc_caller *by = c == &r->op.cancel ? rpc_caller(r->canceller) : &r->caller;

    /* Not VI_ENOTFOUND, which would pass for that host's answer. */
    if (c->host[0] && vi_id_parse(&host, c->host) && net_member_by_name(d, NULL, c->host, &host)) {
        if ((call = rpc_call_new(done, r)))
            rpc_error_for(call, VI_HOST_SILENT, VI_ETIMEDOUT, "%s doesn't answer", c->host);
    } else {
        remote_run(d, by, &host, e, params, len, done, r);
    }
}

/* The order's own record only says that it was accepted. */
static void audit_failure(const struct running *r)
{
    const struct operation *o = &r->op;
    bool has_failed = o->over && o->err && o->err != VI_ECANCELED && o->accepted.bytes;

    if (has_failed && !o->kind->unlisted && !r->d->stopping)
        audit_outcome(r->d, &r->caller, o->kind->method, o->subject, o->err, o->why);
}

double operations_since(const struct running *r)
{
    return (double)(vi_clock_wall() - daemon_now() + r->op.began) / VI_SEC;
}

/* An owner's order has the guest's UUID, which tells an operator nothing. */
static void learn_name(struct running *r, const void *answer, size_t len)
{
    struct vi_reader guest;

    vi_reader_init(&guest, answer, len);
    if (!vi_id_is_zero(&r->env) && !r->op.name[0] && vi_field_is(guest, "uuid", r->op.subject))
        vi_field_text(guest, vi_has_field(guest, "name") ? "name" : "guest", r->op.name,
                      sizeof r->op.name);
}

static void on_answer(void *arg, int err, const void *bytes, size_t len)
{
    struct running *r = arg;

    /* The stop itself may have caused the error, so the next start finds out what is true. */
    if (err && r->d->stopping)
        return;

    r->calling = false;
    r->op.since = operations_since(r);
    if (!err)
        learn_name(r, bytes, len);
    operation_answered(&r->op, daemon_now(), err, bytes, len);
    audit_failure(r);
    operations_tell(r, daemon_now());
}

static bool is_queued(const struct running *r)
{
    const struct running *earlier = TAILQ_FIRST(&r->d->operations->active);

    for (; r->op.kind->alone && earlier != r; earlier = TAILQ_NEXT(earlier, link))
        if (earlier->op.kind == r->op.kind && !earlier->op.over)
            return true;
    return false;
}

static vi_time due(const struct running *r)
{
    bool attended = r->starter || !LIST_EMPTY(&r->waiters);
    vi_time rest = r->op.rest;
    vi_time unattended = vi_poll_rest(r->op.answered - r->op.began, UNATTENDED_REST);

    if (r->op.over || r->attached || r->calling || r->canceller || is_queued(r))
        return VI_NEVER;
    if (r->resumed && !r->d->operations->settled)
        return VI_NEVER;
    if (rest && rest < unattended && !attended)
        rest = unattended;
    return r->op.answered + rest;
}

static void note_absence(void *any, const struct absent_host *h, const struct env *e)
{
    (void)h;
    (void)e;
    *(bool *)any = true;
}

/* Until then, it would deny work that it is about to resume, and take living hosts for absent. */
static bool has_settled(struct daemon *d, vi_time now)
{
    bool any_absent = false;

    if (!host_recovered(d))
        return now - d->started > OPERATION_OUTAGE_MAX;
    return now - d->started > SETTLE_MAX ||
           (!envs_absent(d, note_absence, &any_absent) && !any_absent);
}

bool operations_have_settled(struct daemon *d, vi_time now)
{
    if (!d->operations->settled)
        d->operations->settled = has_settled(d, now);
    return d->operations->settled;
}

void operations_turn(struct daemon *d, vi_time now)
{
    struct operations *all = d->operations;
    struct running *r, *next;

    for (r = TAILQ_FIRST(&all->active); r; r = next) {
        if (r->attached)
            operations_watch_command(r);
        if (r->resumed)
            (void)operations_have_settled(d, now);
        if (due(r) <= now) {
            operations_store(r);
            r->calling = true;
            r->called_at = now;
            operations_call(r, &r->op.next, on_answer);
        }
        operations_tell(r, now);
        operations_announce(r, now);
        next = TAILQ_NEXT(r, link);
        if (r->op.over && !r->canceller)
            retire(all, r);
    }

    /* One in each turn, because it costs a write. */
    if ((r = TAILQ_FIRST(&all->ended)) && now - r->op.answered > KEPT_FOR)
        forget(all, r);
}

vi_time operations_deadline(const struct daemon *d)
{
    const struct running *r;
    vi_time first = VI_NEVER;

    TAILQ_FOREACH (r, &d->operations->active, link)
        if (!d->stopping && due(r) < first)
            first = due(r);
    return first;
}

void operations_free(struct daemon *d)
{
    struct operations *all = d->operations;
    struct running *r;

    while (all && (r = TAILQ_FIRST(&all->active))) {
        while (!LIST_EMPTY(&r->waiters)) {
            struct waiter *w = LIST_FIRST(&r->waiters);
            LIST_REMOVE(w, link);
            rpc_error(w->call, VI_ECANCELED, "the peer is stopping");
        }
        if (r->starter)
            rpc_error(r->starter, VI_ECANCELED, "the peer is stopping");
        retire(all, r);
    }
    while (all && (r = TAILQ_FIRST(&all->ended)))
        release(all, r);
    free(all);
}
