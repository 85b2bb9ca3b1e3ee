/* Has another member carry out a call of the control socket, and fetches its result: see wire.h. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/remote/wire.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/images/images.h"

#define CALLS_MOST    32 /* at a time; each further one has a client or an operation that waits */
#define RESTARTS_MOST 3  /* of the other host, during a call that changes nothing */
#define WAIT_FIRST    (10 * VI_MSEC) /* until a host that works is asked again */
#define WAIT_MOST     (500 * VI_MSEC)
#define SILENCE_MOST  (10 * VI_SEC) /* with CALL_LONGEST, below OUTCOME_KEPT */
#define QUESTION_MAX  (REMOTE_PARAMS_MAX + CALL_BODY_MAX)

struct remote_call {
    LIST_ENTRY(remote_call) link;
    struct daemon *d;
    struct rpc_call *call;
    struct vi_id host;
    bool changes;
    bool is_queued;
    bool is_patient; /* with a host that is silent for some seconds */
    bool has_begun;  /* there, so further questions need not carry the call */
    unsigned restarts;
    struct remote_question q;
    vi_time due; /* VI_NEVER: it is queued, or a question is under way */
    vi_time wait, heard;
    uint8_t *result; /* q.offset bytes of it have come */
    uint32_t total;
    uint8_t params[];
};

static void begin_oldest(struct remote *all)
{
    struct remote_call *r, *oldest = NULL;
    if (all->n_calls == CALLS_MOST)
        return;

    LIST_FOREACH (r, &all->calls, link)
        oldest = r->is_queued ? r : oldest;
    if (!oldest)
        return;

    oldest->is_queued = false;
    oldest->due = 0;
    oldest->heard = daemon_now();
    all->n_calls++;
}

static void end(struct remote_call *r)
{
    LIST_REMOVE(r, link);
    r->d->remote->n_calls -= !r->is_queued;
    begin_oldest(r->d->remote);
    free(r->result);
    free(r);
}

static void give_up(struct remote_call *r, int err, const char *what)
{
    bool may_be_done = r->changes && !vi_id_is_zero(&r->q.run);
    enum vi_reason reason = may_be_done           ? VI_IN_DOUBT
                            : err == VI_ETIMEDOUT ? VI_HOST_SILENT
                                                  : VI_BY_CODE;

    rpc_error_for(r->call, reason, err, "%s %s%s", net_member_name(r->d, &r->host), what,
                  may_be_done ? "; the command may have been carried out there" : "");
    end(r);
}

static void pass_on(struct remote_call *r, const struct remote_answer *a)
{
    size_t used;
    if (a->state == REMOTE_FAILED)
        rpc_pass_error(r->call, -(int)a->code, r->result, r->total);
    else if (vi_wire_walk(r->result, r->total, VI_WIRE_DEPTH, UINT32_MAX, &used) ||
             used != r->total)
        rpc_error(r->call, VI_EPROTO, "the answer of %s can't be read",
                  net_member_name(r->d, &r->host));
    else
        rpc_pass(r->call, r->result, r->total);
    end(r);
}

static void take_piece(struct remote_call *r, const struct remote_answer *a)
{
    if (!r->result) {
        r->total = a->total;
        r->result = malloc((size_t)a->total + 1);
    }
    if (!r->result || a->total != r->total || a->n > r->total - r->q.offset ||
        (!a->n && r->q.offset < r->total)) {
        give_up(r, VI_EPROTO, "gives an answer that can't be taken");
        return;
    }

    memcpy(r->result + r->q.offset, a->piece, a->n);
    r->q.offset += (uint32_t)a->n;
    if (r->q.offset == r->total)
        pass_on(r, a);
}

/* Returns the question's length. QUESTION_MAX has space for the largest. */
static int encode_question(const struct remote_call *r, uint8_t *out)
{
    struct remote_question q = r->q;

    q.takes_long = true;
    if (r->has_begun || vi_id_is_zero(&q.run)) {
        q.method[0] = '\0';
        q.n_params = 0;
    }
    return encode_as(remote_question, &q, out, QUESTION_MAX);
}

/* Notes what the first answer says of the other host's process. */
static void learn_run(struct remote_call *r, const struct remote_answer *a)
{
    const struct rpc_caller *by = rpc_caller(r->call);

    r->q.run = a->run;
    snprintf(r->q.user, sizeof r->q.user, "%s", by ? by->user : "");
    snprintf(r->q.address, sizeof r->q.address, "%s", by ? by->address : "");
}

static void begin_anew(struct remote_call *r)
{
    free(r->result);
    r->result = NULL;
    r->has_begun = false;
    r->q.offset = 0;
    r->q.run = (struct vi_id){0};
    r->q.user[0] = r->q.address[0] = '\0';
}

static void take_answer(struct remote_call *r, const struct remote_answer *a)
{
    if (a->state == REMOTE_OTHER_RUN && vi_id_is_zero(&r->q.run) && !vi_id_is_zero(&a->run)) {
        learn_run(r, a);
        return;
    }

    r->has_begun = true;
    if (a->state == REMOTE_OTHER_RUN && !r->changes && r->restarts++ < RESTARTS_MOST) {
        begin_anew(r);
    } else if (a->state == REMOTE_OTHER_RUN) {
        give_up(r, VI_EIO, "has restarted Violin meanwhile");
    } else if (a->state == REMOTE_FORGOTTEN) {
        give_up(r, VI_EIO, "has forgotten the answer");
    } else if (a->state == REMOTE_WORKS) {
        r->wait = vi_backoff_next(r->wait, WAIT_FIRST, WAIT_MOST);
        r->due += r->wait;
    } else {
        take_piece(r, a);
    }
}

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct remote_call *r = arg;
    struct remote_answer a;
    r->due = daemon_now();
    if (err == VI_ETIMEDOUT && r->is_patient && r->due - r->heard < SILENCE_MOST)
        return;

    /* A host refuses those that it hasn't heard of yet, as just after its start. */
    bool may_hear_soon = net_is_listed(r->d, &r->host) || abroad_has_host(r->d, NULL, &r->host);
    if (err == VI_EREFUSED && may_hear_soon && r->is_patient &&
        r->due - r->heard < SILENCE_MOST - WAIT_MOST) {
        r->due += WAIT_MOST;
        return;
    }

    if (err == VI_ETIMEDOUT) {
        give_up(r, err, "doesn't answer");
    } else if (err == VI_EUNSUPPORTED) {
        give_up(r, VI_EVERSION, CALL_UNKNOWN);
    } else if (err == VI_EREFUSED) {
        give_up(r, VI_EAUTH, "takes no commands from this domain");
    } else if (err || remote_answer_decode(&a, body, len)) {
        give_up(r, VI_EPROTO, "gives an answer that can't be taken");
    } else {
        r->heard = r->due;
        take_answer(r, &a);
    }
}

static void ask(struct remote_call *r, vi_time now)
{
    uint8_t b[QUESTION_MAX];
    size_t len = (size_t)encode_question(r, b);
    bool asked = !calls_ask(r->d->calls, now, &r->host, CALL_REMOTE, b, len, on_answer, r);
    r->due = asked ? VI_NEVER : now + WAIT_FIRST;
}

void remote_calls_turn(struct daemon *d, vi_time now)
{
    struct remote_call *next;
    for (struct remote_call *r = LIST_FIRST(&d->remote->calls); r; r = next) {
        next = LIST_NEXT(r, link);
        if (r->due > now)
            continue;

        /* An order that is asked for again much later may have been forgotten, and done twice. */
        if (rpc_is_awaited(r->call) && now - r->heard < SILENCE_MOST + WAIT_MOST)
            ask(r, now);
        else
            give_up(r, VI_ETIMEDOUT, "doesn't answer");
    }
}

vi_time remote_deadline(const struct daemon *d)
{
    const struct remote_call *r;
    vi_time first = VI_NEVER;
    LIST_FOREACH (r, &d->remote->calls, link)
        if (r->due < first && !d->stopping)
            first = r->due;
    return remote_follow_is_due(d) ? 0 : first;
}

void remote_end_calls(struct daemon *d)
{
    while (d->remote && !LIST_EMPTY(&d->remote->calls))
        give_up(LIST_FIRST(&d->remote->calls), VI_ECANCELED, "isn't asked any more");
}

static bool only_checks(const struct rpc_entry *e, const uint8_t *params, size_t len)
{
    struct vi_reader map;

    vi_reader_init(&map, params, len);
    return rpc_takes(e, "check") && vi_field_number(map, "check") == 1;
}

/* A restore and `guest apply` let the guest's host fetch what they have added here. */
static void permit_fetch(struct daemon *d, const struct vi_id *host, const uint8_t *params,
                         size_t len)
{
    char text[IMAGE_HASH_TEXT];
    uint8_t hash[IMAGE_HASH];
    struct vi_reader map;

    vi_reader_init(&map, params, len);
    if (!image_hash_parse(hash, vi_field_text(map, "image", text, sizeof text)) &&
        net_is_member(d, host) && remote_member_operates(d, &d->me.id))
        image_permit(d, host, hash);
}

void remote_forward(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                    const struct rpc_entry *e, const uint8_t *params, size_t len)
{
    struct remote_call *r;

    VI_ASSERT(len <= REMOTE_PARAMS_MAX);
    if (!(r = malloc(sizeof *r + len))) {
        rpc_error(call, VI_ENOMEM, "%s is out of memory", d->me.name);
        return;
    }

    *r = (struct remote_call){.d = d,
                              .call = call,
                              .host = *host,
                              .changes = e->access & RPC_CHANGES && !only_checks(e, params, len),
                              .is_patient = !(e->access & RPC_GLANCE),
                              .is_queued = true,
                              .due = VI_NEVER};
    vi_rng_id(&d->rng, &r->q.id);
    snprintf(r->q.method, sizeof r->q.method, "%s", e->name);
    r->q.params = memcpy(r->params, params, len);
    r->q.n_params = len;
    LIST_INSERT_HEAD(&d->remote->calls, r, link);
    begin_oldest(d->remote);
    if (e->method == images_do_image_fetch)
        permit_fetch(d, host, params, len);
}

void remote_run(struct daemon *d, const struct rpc_caller *by, const struct vi_id *host,
                const struct rpc_entry *e, const uint8_t *params, size_t len, rpc_done *done,
                void *arg)
{
    struct rpc_call *call;

    if (vi_id_equal(host, &d->me.id)) {
        rpc_run_for(by, e, d, params, len, done, arg);
    } else if ((call = rpc_call_new(done, arg))) {
        rpc_attribute(call, d, by, e, (struct vi_reader){params, params + len, 0}, host);
        remote_forward(d, call, host, e, params, len);
    }
}

int remote_host_by_name(struct daemon *d, struct rpc_call *call, const char *name, struct vi_id *id)
{
    if (net_member_by_name(d, NULL, name, id) == VI_ENOTFOUND && abroad_by_name(d, name, id))
        return 0;
    return net_member_by_name(d, call, name, id);
}

void remote_do_use(struct daemon *d, struct rpc_call *call)
{
    struct vi_id host;
    if (remote_host_by_name(d, call, rpc_text(call, "host"), &host))
        return;

    rpc_use(call, &host, vi_id_equal(&host, &d->me.id) ? NULL : remote_forward);
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "host", net_member_name(d, &host));
    put_bool(w, "here", vi_id_equal(&host, &d->me.id));
    rpc_end(call);
}
