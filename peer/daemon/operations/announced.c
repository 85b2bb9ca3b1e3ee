/* Tells the member where an operation acts of its id, so that `guest show` and refusals there can
 * name it. Nothing else depends on this, so a call that fails isn't repeated before its time. */
#include "peer/daemon/operations/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"

#define METHOD      "operation.announce"
#define FIRST_AFTER (500 * VI_MSEC) /* a shorter operation is hardly ever met */
#define RENEW_EVERY (5 * VI_SEC)
#define TERM        (3 * RENEW_EVERY)
#define CALLS_MOST  4 /* operations need the other places for calls to members */

/* ---- on the operation's host ---- */

static bool is_lasting_job(const struct operation *o)
{
    for (enum job_kind kind = 0; kind < JOB_LASTING_KINDS; kind++)
        if (!strcmp(job_name(kind), o->kind->method))
            return true;
    return false;
}

static bool is_due(const struct running *r, vi_time now)
{
    if (r->op.over)
        return r->announced != 0;
    if (r->announced)
        return now - r->announced >= RENEW_EVERY;
    return r->op.host[0] && now - r->op.began >= FIRST_AFTER && is_lasting_job(&r->op);
}

static void on_announced(void *operations, int err, const void *bytes, size_t len)
{
    (void)err, (void)bytes, (void)len;
    ((struct operations *)operations)->n_announcing--;
}

void operations_announce(struct running *r, vi_time now)
{
    struct operations *all = r->d->operations;
    struct vi_id host;
    if (!is_due(r, now) || all->n_announcing == CALLS_MOST)
        return;

    r->announced = r->op.over ? 0 : now;
    if (net_member_by_name(r->d, NULL, r->op.host, &host) || vi_id_equal(&host, &r->d->me.id))
        return;

    const struct packed_params p =
        PACKED(P_TEXT("id", r->id), P_TEXT("method", r->op.kind->method),
               P_TEXT("subject", r->op.subject), P_NUMBER("over", r->op.over));

    all->n_announcing++;
    remote_run(r->d, NULL, &host, rpc_find(all->methods, METHOD), p.bytes, p.len, on_announced,
               all);
}

/* ---- where it acts ---- */

/* Its own place, or else the one that lapses first. */
static struct announced *place_for(struct operations *all, const char *id)
{
    struct announced *first = all->announced;

    for (struct announced *a = all->announced; a < all->announced + ANNOUNCED_MAX; a++) {
        if (!strcmp(a->id, id))
            return a;
        if (a->until < first->until)
            first = a;
    }
    return first;
}

void operations_do_announce(struct daemon *d, struct rpc_call *call)
{
    bool over = rpc_flag(call, "over");
    const struct rpc_caller *by = rpc_caller(call);
    struct announced news = {.since = daemon_now()};
    struct vi_id host;
    if (!rpc_copy_text(call, "id", news.id, sizeof news.id) ||
        !rpc_copy_text(call, "method", news.method, sizeof news.method) ||
        !rpc_copy_text(call, "subject", news.subject, sizeof news.subject))
        return;

    if (!by || net_member_by_name(d, NULL, by->host, &host) ||
        !operations_is_id_of(&host, news.id)) {
        rpc_error(call, VI_EINVAL, "only the member that runs an operation announces it");
        return;
    }

    struct announced *a = place_for(d->operations, news.id);
    if (strcmp(a->id, news.id) != 0)
        *a = news;
    a->until = over ? 0 : daemon_now() + TERM;
    rpc_answer_nothing(call);
}

/* The oldest one is meant, since a later one has found it in its way. */
const char *operations_id_of(const struct daemon *d, const char *method, const char *subject)
{
    const struct operations *all = d->operations;
    vi_time now = daemon_now(), oldest = VI_NEVER;
    const struct running *r;
    const char *id = "";

    TAILQ_FOREACH (r, &all->active, link) {
        bool is_meant = !strcmp(r->op.kind->method, method) && !strcmp(r->op.subject, subject);

        if (is_meant && !r->op.over && r->op.began < oldest) {
            oldest = r->op.began;
            id = r->id;
        }
    }

    for (const struct announced *a = all->announced; a < all->announced + ANNOUNCED_MAX; a++) {
        bool is_meant = !strcmp(a->method, method) && !strcmp(a->subject, subject);

        if (is_meant && now < a->until && a->since < oldest) {
            oldest = a->since;
            id = a->id;
        }
    }
    return id;
}
