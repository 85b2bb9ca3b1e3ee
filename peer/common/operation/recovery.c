/* Brings an operation to its true end after a restart of its own host, or of the one where it acts.
 *
 * Steps that only watch are taken again. But the answer to the order may be lost, or the
 * host may have forgotten the work. Then the operation waits until that host knows its guests
 * again, and its kind's `recover` looks at what has happened. That step gets the answer of
 * `guest.show`, which means something only if the order names a guest. It finds the work done,
 * follows it, or repeats the order.
 *
 * An order is repeated only after a short outage, whether or not its command still waits. Even then
 * the operator may have done other things meanwhile. So an order that deletes or discards is
 * repeated only if the very object that it was given for is still there. A name doesn't prove that.
 */
#include "peer/common/operation/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/assert.h"

#define INTERRUPTIONS_MAX 3             /* the order itself may be what crashes the peer */
#define SETTLING_MAX      (10 * VI_SEC) /* until hosts know each other again */
#define VERSION_LEAP      (1U << 24)    /* beyond any version that a client has seen */
#define NO_GUEST          "-"

/* ---- the ends of a recovery ---- */

void op_abandon(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_fail(o, VI_EIO,
            "`%s%s%s` was interrupted by a restart or an outage, and isn't continued: see how far "
            "it has got, and repeat the command if you still want it",
            o->kind->method, o->subject[0] ? " " : "", o->subject);
}

void op_repeat(struct operation *o, const struct operation_answer *a)
{
    if (o->cancelled) {
        op_fail(o, VI_ECANCELED, "an operator has cancelled it");
    } else if (a->now >= o->repeat_until || !o->params.bytes) {
        op_abandon(o, a);
    } else if (o->abridged) {
        op_fail(o, VI_EAGAIN, "Violin was restarted before anything had changed: try again");
    } else {
        op_order(o, 0);
        if (o->kind->prepare)
            o->kind->prepare(o);
    }
}

bool op_reconstruct(struct operation *o, const char *method, struct vi_reader answer)
{
    struct vi_reader after = answer;

    vi_read_skip(&after);
    answer.end = after.p;
    snprintf(o->shown, sizeof o->shown, "%s", method);
    o->milestones++;
    return op_keep(o, &o->progress, answer) &&
           (o->accepted.bytes || op_keep(o, &o->accepted, answer));
}

bool op_reconstruct_from(struct operation *o, const char *method, const struct param *fields)
{
    uint8_t bytes[16 * OPERATION_TEXT];
    struct vi_writer w;

    vi_writer_init(&w, bytes, sizeof bytes);
    params_write(&w, fields);
    VI_ASSERT(!w.err);
    return op_reconstruct(o, method, op_read(&(struct operation_value){bytes, w.len}));
}

/* ---- looking ---- */

struct vi_items op_items(struct vi_reader array)
{
    struct vi_items items = {.rest = array};

    items.left = vi_read_array(&items.rest, UINT32_MAX);
    return items;
}

bool op_is_forced(const struct operation *o)
{
    struct vi_reader order = op_read(&o->params);

    return vi_field_number(order, "force") > 0 || vi_field_flag(order, "force");
}

bool op_sees(struct operation *o, const struct operation_answer *a)
{
    return !a->err || op_shows(o, a);
}

static void on_host(struct operation *o, const struct operation_answer *a)
{
    /* If only the network has failed, the host may still be working on the order. */
    bool works = vi_field_is(vi_field_map(a->is, "job"), "kind", o->kind->method) &&
                 o->kind->recover != op_recover_migration;

    /* The refusal of a repetition doesn't say whether the first order has had its effect. */
    bool awaits_job = o->kind->recover == op_repeat && o->refused_since &&
                      vi_has_field(a->is, "job") && a->now < o->repeat_until;

    if (a->err == VI_EAGAIN || a->err == VI_EFULL || works || awaits_job)
        op_look_again(o, a);
    else
        o->kind->recover(o, a);
}

bool op_may_delete_again(const struct operation *o)
{
    operation_step *step = o->kind->recover;
    bool deletes = step == op_recover_removal || step == op_recover_env_removal ||
                   step == op_recover_snapshot_removal || step == op_recover_resize;

    return deletes && !o->over && o->then == on_host;
}

static void ask_host(struct operation *o)
{
    const char *guest = op_param(o, "guest");

    op_ask(o, on_host, "guest.show", "guest", guest[0] ? guest : NO_GUEST);
}

void op_look_again(struct operation *o, const struct operation_answer *a)
{
    if (a->now >= o->look_until) {
        op_abandon(o, a);
        return;
    }
    ask_host(o);
    op_again(o, VI_SEC);
}

static void note_interruption(struct operation *o, bool may_repeat)
{
    o->interruptions++;
    o->milestones++;
    o->refused_since = 0;
    o->look_until = o->answered + 2 * OPERATION_OUTAGE_MAX;

    o->is_stale |= !may_repeat || o->interruptions > INTERRUPTIONS_MAX;
    o->repeat_until = o->is_stale ? 0 : o->answered + OPERATION_OUTAGE_MAX;
}

static void recover(struct operation *o)
{
    o->in_doubt = true;
    o->cancel.method = NULL;
    if (o->kind->recover)
        ask_host(o);
    else
        op_abandon(o, NULL);
}

/* ---- the other host has restarted ---- */

bool op_is_forgotten(struct operation *o, const struct operation_answer *a)
{
    if (a->err != VI_ENOTFOUND)
        return false;

    note_interruption(o, true);
    recover(o);
    return true;
}

/* The host may still be undoing the first try, or not know yet that the others are back. */
static bool refusal_may_pass(struct operation *o, const struct operation_answer *a)
{
    bool is_busy = a->err == VI_EAGAIN || a->err == VI_EFULL || a->err == VI_ETIMEDOUT ||
                   (a->err == VI_EEXIST && o->kind->fleeting);

    if (!o->refused_since)
        o->refused_since = a->now;
    return a->err != VI_EINVAL && a->now + 2 * VI_SEC < o->repeat_until &&
           (is_busy || a->now - o->refused_since < SETTLING_MAX);
}

static bool bears_refusal(struct operation *o, const struct operation_answer *a)
{
    if (!o->kind->recover)
        return false;

    if (a->reason == VI_IN_DOUBT) {
        note_interruption(o, true);
        recover(o);
        return true;
    }
    if (!o->interruptions || o->cancelled || !refusal_may_pass(o, a))
        return false;

    op_look_again(o, a);
    return true;
}

static void await_host(struct operation *o, const struct operation_answer *a)
{
    if (!o->silent_since)
        o->silent_since = a->now;
    o->milestones += !o->has_missed_host;
    o->has_missed_host = true;

    snprintf(o->note, sizeof o->note, "%.200s; waiting for it", a->why);
    if (a->now - o->silent_since < OPERATION_OUTAGE_MAX) {
        op_again(o, VI_SEC);
        return;
    }

    op_fail(o, a->err, "%.200s, so it isn't known how this has ended: see `violin members`",
            a->why);
    o->reason = VI_IN_DOUBT;
}

bool op_bears(struct operation *o, const struct operation_answer *a)
{
    bool asks_its_host = o->host[0] && !strcmp(o->next.host, o->host);
    bool has_ordered = o->accepted.bytes || o->interruptions;
    bool is_unanswered = a->reason == VI_HOST_SILENT || a->reason == VI_IN_DOUBT;

    if (o->next.is_order)
        return a->err && bears_refusal(o, a);
    if (asks_its_host && has_ordered && is_unanswered) {
        await_host(o, a);
        return true;
    }

    if (o->silent_since)
        o->note[0] = '\0';
    o->silent_since = 0;
    return false;
}

/* ---- this host has restarted ---- */

void operation_resume(struct operation *o, vi_time now, bool may_repeat)
{
    VI_ASSERT(!o->over);
    o->answered = now;
    o->version += VERSION_LEAP;
    note_interruption(o, may_repeat);

    if (!o->kind->accepted) {
        op_fail(o, VI_EIO, "Violin was restarted meanwhile: repeat the command");
    } else if (o->in_doubt || o->kind->fleeting) {
        recover(o);
    } else {
        o->next.method = o->kind->method;
        o->kind->accepted(
            o, &(struct operation_answer){.now = now, .why = "", .is = op_read(&o->accepted)});
    }
}
