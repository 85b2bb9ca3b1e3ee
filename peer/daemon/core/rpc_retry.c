/* Dispatches a request again while its answer is "try again", so that its client needs no loop. */
#include "peer/daemon/core/rpc_server.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"

#define RETRY_EVERY_MS 250
#define BUSY_FOR       (20 * VI_SEC)

struct retry {
    TAILQ_ENTRY(retry) link;
    struct client *client;
    const char *method;
    uint32_t id;
    vi_time until; /* 0: the client hasn't asked for it */
    bool busy;
    size_t len;
    uint8_t params[];
};

void rpc_retry_next(struct rpc_call *call, vi_time span)
{
    if (call->client)
        call->client->retry_until = vi_clock_boottime() + span;
}

void rpc_keep_for_retry(struct rpc_call *call, const char *method, struct vi_reader params,
                        vi_time until)
{
    size_t len = (size_t)(params.end - params.p);
    if (!(call->retry = malloc(sizeof *call->retry + len)))
        return;

    *call->retry = (struct retry){
        .client = call->client, .method = method, .id = call->id, .until = until, .len = len};
    memcpy(call->retry->params, params.p, len);
}

/* Those that are refused again join the queue behind the due ones. */
static void on_retry(uv_timer_t *timer)
{
    struct rpc *r = timer->data;
    struct vi_reader params;
    struct retry *t;
    unsigned due = 0;

    TAILQ_FOREACH (t, &r->retries, link)
        due++;
    while (due-- && (t = TAILQ_FIRST(&r->retries))) {
        TAILQ_REMOVE(&r->retries, t, link);
        t->client->n_calls--;
        vi_reader_init(&params, t->params, t->len);
        rpc_dispatch(t->client, t->method, strlen(t->method), t->id, &params, t->until);
        free(t);
    }
}

bool rpc_retries_later(struct rpc_call *call, int code)
{
    if (!call->retry || (code != VI_EAGAIN && !call->retry->busy) ||
        vi_clock_boottime() >= call->retry->until)
        return false;

    struct rpc *r = call->client->rpc;
    TAILQ_INSERT_TAIL(&r->retries, call->retry, link);
    call->retry = NULL;
    call->client->n_calls++;
    if (!uv_is_active((uv_handle_t *)&r->retry_timer))
        uv_timer_start(&r->retry_timer, on_retry, RETRY_EVERY_MS, 0);
    return true;
}

void rpc_busy(struct rpc_call *call)
{
    if (call->retry) {
        call->retry->busy = true;
        if (!call->retry->until)
            call->retry->until = vi_clock_boottime() + BUSY_FOR;
    }
    rpc_error(call, VI_EFULL, "too many such questions are under way; try again in a moment");
}

void rpc_retries_drop(const struct client *c)
{
    for (struct retry *t = TAILQ_FIRST(&c->rpc->retries), *next; t; t = next) {
        next = TAILQ_NEXT(t, link);
        if (t->client == c) {
            TAILQ_REMOVE(&c->rpc->retries, t, link);
            free(t);
        }
    }
}
