/* Dispatches a request again, so that its client needs no loop. See rpc_request.h. */
#include "peer/daemon/core/rpc_server.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/core/rpc_fields.h"

#define RETRY_EVERY_MS 250
#define BUSY_FOR       (20 * VI_SEC)

static rpc_follower *the_follower;

void rpc_keep_request(struct rpc_call *call, const char *method, struct vi_reader params,
                      const struct rpc_course *course)
{
    size_t len = (size_t)(params.end - params.p);
    if (!(call->request = malloc(sizeof *call->request + len)))
        return;

    *call->request = (struct rpc_request){.client = call->client,
                                          .method = method,
                                          .id = call->id,
                                          .course = *course,
                                          .tried = call->route,
                                          .len = len};
    memcpy(call->request->params, params.p, len);
}

/* The request is in no queue any more. */
static void dispatch_again(struct rpc_request *q)
{
    struct vi_reader params;

    q->client->n_calls--;
    vi_reader_init(&params, q->params, q->len);
    rpc_dispatch(q->client, q->method, strlen(q->method), q->id, &params, &q->course);
    free(q);
}

void rpc_requests_drop(const struct client *c)
{
    struct rpc_request *q, *next;

    for (q = TAILQ_FIRST(&c->rpc->retries); q; q = next) {
        next = TAILQ_NEXT(q, link);
        if (q->client == c) {
            TAILQ_REMOVE(&c->rpc->retries, q, link);
            free(q);
        }
    }

    /* The follower still has these, and frees them by ending them. */
    for (q = TAILQ_FIRST(&c->rpc->set_aside); q; q = next) {
        next = TAILQ_NEXT(q, link);
        if (q->client == c) {
            TAILQ_REMOVE(&c->rpc->set_aside, q, link);
            q->client = NULL;
        }
    }
}

/* ---- trying again ---- */

void rpc_retry_next(struct rpc_call *call, vi_time span)
{
    if (call->client)
        call->client->next.retry_until = vi_clock_boottime() + span;
}

/* Those that are refused again join the queue behind the due ones. */
static void on_retry(uv_timer_t *timer)
{
    struct rpc *r = timer->data;
    struct rpc_request *q;
    unsigned due = 0;

    TAILQ_FOREACH (q, &r->retries, link)
        due++;
    while (due-- && (q = TAILQ_FIRST(&r->retries))) {
        TAILQ_REMOVE(&r->retries, q, link);
        dispatch_again(q);
    }
}

static void queue_retry(struct rpc_request *q)
{
    struct rpc *r = q->client->rpc;

    TAILQ_INSERT_TAIL(&r->retries, q, link);
    if (!uv_is_active((uv_handle_t *)&r->retry_timer))
        uv_timer_start(&r->retry_timer, on_retry, RETRY_EVERY_MS, 0);
}

bool rpc_retries_later(struct rpc_call *call, const struct vi_failure *f)
{
    struct rpc_request *q = call->request;
    bool may_pass = f->code == VI_EAGAIN || f->reason == VI_BUSY;

    if (!q || !may_pass)
        return false;
    if (f->reason == VI_BUSY && !q->course.retry_until)
        q->course.retry_until = vi_clock_boottime() + BUSY_FOR;
    if (vi_clock_boottime() >= q->course.retry_until)
        return false;

    q->course.has_waited = true;
    call->request = NULL;
    call->client->n_calls++;
    queue_retry(q);
    return true;
}

void rpc_busy(struct rpc_call *call)
{
    rpc_error_for(call, VI_BUSY, VI_EFULL,
                  "too many such questions are under way; try again in a moment");
}

/* ---- following ---- */

void rpc_requests_are_followed_by(rpc_follower *follower)
{
    the_follower = follower;
}

void rpc_take_subject(struct client *c, struct vi_reader params)
{
    struct rpc_course *next = &c->next;

    c->chooses_hosts = true;
    next->is_disk = vi_has_field(params, "disk");
    vi_field_text(params, next->is_disk ? "disk" : "guest", next->subject, sizeof next->subject);
    next->is_announced = next->subject[0];
}

bool rpc_request_is_free(const struct rpc_request *q)
{
    return !q->client->chooses_hosts;
}

struct rpc_route rpc_request_latest_route(const struct rpc_request *q)
{
    return q->client->latest;
}

bool rpc_is_followed(struct rpc_call *call, const struct vi_failure *f)
{
    struct rpc_request *q = call->request;
    struct rpc *r = call->client->rpc;

    /* An owner's methods find the owner's guests themselves. */
    if (!q || !the_follower || r->guard)
        return false;

    q->failure = *f;
    if (!the_follower(r->d, q))
        return false;

    call->request = NULL;
    call->client->n_calls++;
    TAILQ_INSERT_TAIL(&r->set_aside, q, link);
    return true;
}

/* False: its client has gone, and it is freed. */
static bool take_up(struct rpc_request *q)
{
    if (!q->client) {
        free(q);
        return false;
    }
    TAILQ_REMOVE(&q->client->rpc->set_aside, q, link);
    return true;
}

void rpc_request_fail(struct rpc_request *q)
{
    if (!take_up(q))
        return;

    q->client->n_calls--;
    rpc_send_error(q->client, q->id, &q->failure);
    free(q);
}

void rpc_request_repeat(struct rpc_request *q)
{
    if (take_up(q))
        queue_retry(q);
}

static void announce_route(struct client *c, const char *name)
{
    const struct packed_params p = PACKED(P_TEXT("host", name), P_ID("host_id", &c->route.host),
                                          P_BOOL("here", !c->route.forward));

    rpc_send_notification(c, "followed", p.bytes, p.len);
}

void rpc_request_lead(struct rpc_request *q, struct rpc_route to, const char *name)
{
    struct client *c = q->client;

    q->course.is_led = true;
    q->course.route = to;
    if (c)
        c->latest = to;
    if (c && q->course.is_announced) {
        c->route = to;
        announce_route(c, name); /* which may close the connection */
    }
    if (take_up(q))
        dispatch_again(q);
}
