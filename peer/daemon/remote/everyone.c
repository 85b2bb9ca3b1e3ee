/* Has all living members run one method, a few at a time, and puts their results together. */
#include "peer/daemon/remote/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/fields.h"

/* Clients that may only read can ask for these, and must leave room for other calls. */
#define ROUNDS_MOST 4
#define AT_ONCE     6
#define DEPTH_MOST  (VI_WIRE_DEPTH - 3) /* of a result, which becomes a part of the answer */

struct told {
    struct round *round;
    uint8_t *result; /* a map */
    size_t len;
};

struct round {
    struct daemon *d;
    struct rpc_call *call;
    const struct rpc_entry *method;
    void (*head)(struct vi_writer *w);
    struct packed_params params;
    struct roll roll;
    unsigned asked, open;
    bool is_asking; /* a result may come before remote_run() returns */
    struct told told[ROLL_MAX];
};

static void write_host(struct vi_writer *w, const struct roll_host *h, const struct told *t)
{
    struct vi_reader fields = {t->result, t->result + t->len, 0};

    (void)vi_read_map(&fields, UINT32_MAX);
    vi_open_map(w);
    put_text(w, "host", h->name);
    put_id(w, "id", &h->id);
    vi_write_encoded(w, fields.p, (size_t)(fields.end - fields.p));
    vi_close(w);
}

static void answer_client(struct round *r)
{
    struct vi_writer *w = rpc_begin_map(r->call);
    if (r->head)
        r->head(w);

    put_array(w, "hosts");
    for (unsigned i = 0; i < r->roll.n; i++) {
        if (r->roll.host[i].answered)
            write_host(w, &r->roll.host[i], &r->told[i]);
        free(r->told[i].result);
    }
    vi_close(w);

    roll_write_missing(w, &r->roll);
    r->d->remote->n_rounds--;
    rpc_end(r->call);
}

static rpc_done take_result;

static void ask_next_hosts(struct round *r)
{
    r->is_asking = true;
    while (r->open < AT_ONCE && r->asked < r->roll.n && !r->d->stopping) {
        unsigned i = r->asked++;

        r->open++;
        r->told[i].round = r;
        remote_run(r->d, NULL, &r->roll.host[i].id, r->method, r->params.bytes, r->params.len,
                   take_result, &r->told[i]);
    }
    r->is_asking = false;

    if (!r->open)
        answer_client(r);
}

static void take_result(void *arg, int err, const void *bytes, size_t len)
{
    struct told *t = arg;
    struct round *r = t->round;
    struct vi_reader result;

    vi_reader_init(&result, bytes, len);
    bool is_good = !err && vi_read_peek(&result) == VI_WIRE_MAP &&
                   !vi_wire_walk(bytes, len, DEPTH_MOST, UINT32_MAX, &t->len);
    if (is_good && (t->result = malloc(t->len))) {
        memcpy(t->result, bytes, t->len);
        r->roll.host[t - r->told].answered = true;
    }

    r->open--;
    if (!r->is_asking)
        ask_next_hosts(r);
}

void remote_ask_everyone(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e,
                         const struct param *params, void (*head)(struct vi_writer *w))
{
    VI_ASSERT(!(e->access & RPC_CHANGES));
    if (d->remote->n_rounds == ROUNDS_MOST) {
        rpc_busy(call);
        return;
    }

    struct round *r = rpc_state(call, sizeof *r);
    if (!r)
        return;

    *r = (struct round){
        .d = d, .call = call, .method = e, .head = head, .params = params_pack(params)};
    roll_add(&r->roll, &d->me.id, d->me.name);
    roll_add_others(&r->roll, d);
    d->remote->n_rounds++;
    ask_next_hosts(r);
}
