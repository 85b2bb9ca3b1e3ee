/* Carries out a call of the control socket for another member, or for a guest's home: see wire.h.
 */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/remote/wire.h"

_Static_assert(REMOTE_RESULT_MAX >= RPC_RESULT_MAX, "every result can be fetched");
_Static_assert(REMOTE_PARAMS_MAX >= 2 * RPC_REQUEST_MAX, "every call can be passed on");
_Static_assert(REMOTE_PIECE >= VI_FAILURE_PACKED, "a refusal is one piece");

static void on_result(void *arg, int err, const void *bytes, size_t len)
{
    outcome_end(arg, daemon_now(), err, bytes, len);
}

bool remote_member_operates(const struct daemon *d, const struct vi_id *member)
{
    struct gossip_member m;
    return gossip_member_find(d->gossip, member, &m) && remote_may_operate(d, m.key);
}

/* Returns 0, or an error with a sentence in why. e: NULL if no method has that name. */
static int judge(struct daemon *d, const struct vi_id *from, const struct rpc_entry *e,
                 const struct remote_question *q, char *why, size_t cap)
{
    if (!e)
        return vi_fail(VI_EUNSUPPORTED, why, cap, "%s " CALL_UNKNOWN, d->me.name);
    if (!net_is_member(d, from))
        return 0; /* remote_narrow() has judged it */
    if (e->access & RPC_LOCAL)
        return vi_fail(VI_EREFUSED, why, cap, "%s does this only for a command that is used on it",
                       d->me.name);
    if (e->access & RPC_CHANGES && !remote_member_operates(d, from)) {
        remote_say_no_right(net_member_name(d, from), why, cap);
        return VI_EAUTH;
    }
    return e->access & RPC_CHANGES ? remote_judge_withheld(d, from, q, why, cap) : 0;
}

static struct rpc_caller caller_of(struct daemon *d, const struct vi_id *from,
                                   const struct remote_question *q)
{
    struct rpc_caller by;

    snprintf(by.user, sizeof by.user, "%s", q->user);
    snprintf(by.address, sizeof by.address, "%s", q->address);
    snprintf(by.host, sizeof by.host, "%s", net_member_name(d, from));
    return by;
}

static int encode_piece(const struct outcome *o, const struct remote_question *q,
                        struct remote_answer *a, uint8_t *out)
{
    size_t left = q->offset < o->len ? o->len - q->offset : 0;

    a->state = !o->over ? REMOTE_WORKS : o->err ? REMOTE_FAILED : REMOTE_DONE;
    a->code = (unsigned)-o->err;
    a->total = (uint32_t)o->len;
    a->n = left < REMOTE_PIECE ? left : REMOTE_PIECE;
    if (a->n)
        a->piece = o->bytes + q->offset;
    return encode_as(remote_answer, a, out, CALL_LONG_MAX);
}

static int refuse(struct daemon *d, const struct vi_id *from, const struct remote_question *q,
                  struct vi_failure *f, struct remote_answer *a, uint8_t *out)
{
    uint8_t packed[VI_FAILURE_PACKED];

    /* Only remote_narrow() looks for something, and that is a visitor. */
    f->reason = f->code == VI_ENOTFOUND ? VI_GUEST_NOT_HERE : VI_BY_CODE;

    const struct outcome refusal = {
        .over = true, .err = f->code, .bytes = packed, .len = vi_failure_pack(f, (char *)packed)};

    /* A question that comes again must get the same refusal, and leave no second record. */
    struct outcome *o = outcome_begin(&d->remote->outcomes, daemon_now(), from, &q->id, false);
    if (o)
        outcome_end(o, daemon_now(), refusal.err, refusal.bytes, refusal.len);
    return encode_piece(&refusal, q, a, out);
}

/* Judges a call that comes for the first time, begins it, and answers how far it is. */
static int begin_call(struct daemon *d, const struct rpc_entry *e, const struct vi_id *from,
                      struct remote_question *q, struct remote_answer *a, uint8_t *out)
{
    const struct rpc_caller by = caller_of(d, from, q);
    uint8_t narrowed[REMOTE_NARROWED];
    struct vi_failure f = {0};
    struct outcome *o = NULL;

    if (!net_is_member(d, from))
        f.code = remote_narrow(d, from, e, q, narrowed, f.sentence, sizeof f.sentence);
    if (f.code == CALL_LATER)
        return CALL_LATER;
    if (!f.code)
        f.code = judge(d, from, e, q, f.sentence, sizeof f.sentence);
    if (!f.code && !(o = outcome_begin(&d->remote->outcomes, daemon_now(), from, &q->id,
                                       e->access & RPC_CHANGES)))
        f.code = vi_fail(VI_EAGAIN, f.sentence, sizeof f.sentence,
                         "%s has too many commands of other hosts: try again later", d->me.name);
    if (f.code) {
        const struct vi_reader params = {q->params, q->params + q->n_params, 0};

        daemon_fault(d, "remote.refused");
        audit_end(e ? audit_begin(d, &by, e, params, NULL) : NULL, f.code, f.sentence);
        return refuse(d, from, q, &f, a, out);
    }

    if (e->access & RPC_CHANGES) /* hooks may wait for this event */
        daemon_tell(d, EVENT_OF_MEMBER, by.host, "%s orders `%s` here", by.host, e->name);
    rpc_run_for(&by, e, d, q->params, q->n_params, on_result, o);
    return encode_piece(o, q, a, out);
}

int remote_answer_peer(struct daemon *d, const struct rpc_entry *table,
                       const struct rpc_entry *for_members, const struct vi_id *from,
                       const uint8_t *body, size_t len, uint8_t *out)
{
    struct remote_answer a = {.run = d->remote->run, .audits = true, .takes_long = true};
    struct remote_question q;
    if (decode_as(remote_question, &q, body, len))
        return VI_EPROTO;
    if (d->stopping)
        return CALL_LATER;

    bool is_this_run = vi_id_equal(&q.run, &a.run);
    const struct outcome *o =
        is_this_run ? outcome_find(&d->remote->outcomes, daemon_now(), from, &q.id) : NULL;
    if (o)
        return encode_piece(o, &q, &a, out);
    if (is_this_run && q.method[0]) {
        const struct rpc_entry *e = rpc_find(table, q.method);
        if (!e)
            e = rpc_find(net_is_member(d, from) ? for_members : remote_recall_methods, q.method);
        return begin_call(d, e, from, &q, &a, out);
    }

    a.state = is_this_run ? REMOTE_FORGOTTEN : REMOTE_OTHER_RUN;
    return encode_as(remote_answer, &a, out, CALL_BODY_MAX);
}
