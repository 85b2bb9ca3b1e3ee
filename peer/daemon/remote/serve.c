/* Carries out a call of the control socket for another member, or for a guest's home: see wire.h.
 */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/remote/wire.h"

_Static_assert(REMOTE_RESULT_MAX >= RPC_RESULT_MAX, "every result can be fetched");
_Static_assert(REMOTE_PIECE >= VI_FAILURE_PACKED, "a refusal is one piece");

static void on_result(void *arg, int err, const void *bytes, size_t len)
{
    outcome_end(arg, daemon_now(), err, bytes, len);
}

static void refuse(struct remote_answer *a, int err)
{
    /* Only remote_narrow() looks for something, and that is a visitor. */
    struct vi_failure f = {err, err == VI_ENOTFOUND ? VI_GUEST_NOT_HERE : VI_BY_CODE, ""};

    snprintf(f.sentence, sizeof f.sentence, "%.799s", (char *)a->piece);
    a->state = REMOTE_FAILED;
    a->code = (unsigned)-err;
    a->total = a->n = (unsigned)vi_failure_pack(&f, (char *)a->piece);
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

/* err: of an earlier judgement, whose sentence is in *a. NULL: *a has the refusal. */
static struct outcome *begin(struct daemon *d, const struct rpc_entry *e, const struct vi_id *from,
                             const struct remote_question *q, int err, struct remote_answer *a)
{
    char *why = (char *)a->piece;
    struct outcome *o = NULL;
    const struct rpc_caller by = caller_of(d, from, q);
    const struct vi_reader params = {q->params, q->params + q->n_params, 0};
    if (!err)
        err = judge(d, from, e, q, why, sizeof a->piece);
    if (!err && !(o = outcome_begin(&d->remote->outcomes, daemon_now(), from, &q->id,
                                    e->access & RPC_CHANGES)))
        err = vi_fail(VI_EFULL, why, sizeof a->piece,
                      "%s has too many commands of other hosts: try again later", d->me.name);
    if (err) {
        daemon_fault(d, "remote.refused");
        audit_end(e ? audit_begin(d, &by, e, params, NULL) : NULL, err, why);
        refuse(a, err);
        /* A question that comes again must get the same refusal, and leave no second record. */
        if ((o = outcome_begin(&d->remote->outcomes, daemon_now(), from, &q->id, false)))
            outcome_end(o, daemon_now(), err, why, a->n);
        return NULL;
    }

    if (e->access & RPC_CHANGES) /* hooks may wait for this event */
        daemon_tell(d, EVENT_OF_MEMBER, by.host, "%s orders `%s` here", by.host, e->name);
    rpc_run_for(&by, e, d, q->params, q->n_params, on_result, o);
    return o;
}

static void tell(const struct outcome *o, uint32_t offset, struct remote_answer *a)
{
    size_t left = offset < o->len ? o->len - offset : 0;
    a->state = !o->over ? REMOTE_WORKS : o->err ? REMOTE_FAILED : REMOTE_DONE;
    a->code = (unsigned)-o->err;
    a->total = (uint32_t)o->len;
    a->n = left < REMOTE_PIECE ? (unsigned)left : REMOTE_PIECE;
    if (a->n)
        memcpy(a->piece, o->bytes + offset, a->n);
}

int remote_answer_peer(struct daemon *d, const struct rpc_entry *table, const struct vi_id *from,
                       const uint8_t *body, size_t len, uint8_t *out)
{
    struct remote_answer a = {.state = REMOTE_OTHER_RUN, .run = d->remote->run, .audits = true};
    struct remote_question q;
    struct outcome *o;
    if (decode_as(remote_question, &q, body, len))
        return VI_EPROTO;
    if (d->stopping)
        return CALL_LATER;
    if (!vi_id_equal(&q.run, &a.run))
        return encode_as(remote_answer, &a, out, CALL_BODY_MAX);

    a.state = REMOTE_FORGOTTEN;
    o = outcome_find(&d->remote->outcomes, daemon_now(), from, &q.id);
    if (!o && q.method[0]) {
        const struct rpc_entry *e = rpc_find(table, q.method, strlen(q.method));
        bool foreign = !net_is_member(d, from);
        int err = foreign ? remote_narrow(d, from, &q, (char *)a.piece, sizeof a.piece) : 0;
        if (err == CALL_LATER)
            return err;

        if (foreign && !e)
            e = rpc_find(remote_recall_methods, q.method, strlen(q.method));
        o = begin(d, e, from, &q, err, &a);
    }
    if (o)
        tell(o, q.offset, &a);
    return encode_as(remote_answer, &a, out, CALL_BODY_MAX);
}
