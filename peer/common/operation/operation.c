/* What all operations share. See operation.h and internal.h. */
#include "peer/common/operation/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fields.h"
#include "peer/base/text.h"

#define BUSY_MAX VI_MIN /* of a host that has too many questions to answer another */

static void done_at_once(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_done(o);
}

static const struct operation_kind kinds[] = {
    {"migrate", "guest", .accepted = op_migration, .recover = op_recover_migration},
    {"handover.cancel", "guest", .accepted = op_migration_cancelled,
     .recover = op_recover_migration},
    {"env.move", "name", .accepted = op_env_move, .recover = op_recover_env_move},
    {"guest.start", "guest", .accepted = op_start, .recover = op_recover_migration},
    {"guest.stop", "guest", .accepted = op_stop, .recover = op_recover_stop},
    {"guest.reboot", "guest", .accepted = op_reboot, .recover = op_recover_reboot,
     .prepare = op_note_domain},
    {"guest.remove", "guest", .accepted = op_remove, .recover = op_recover_removal},
    {"guest.set", "guest", .accepted = done_at_once, .recover = op_repeat},
    {"guest.eject", "guest", .accepted = done_at_once, .recover = op_repeat},
    {"env.make", "name", .accepted = op_job, .recover = op_recover_making},
    {"env.start", "name", .accepted = op_job, .recover = op_recover_env_start, .fleeting = true,
     .prepare = op_take_over},
    {"env.stop", "name", .accepted = op_job, .recover = op_recover_env_stop, .fleeting = true},
    {"env.shrink", "name", .accepted = op_job, .recover = op_abandon, .fleeting = true},
    {"env.resize", "env", .accepted = op_job, .recover = op_recover_resize, .fleeting = true},
    {"env.remove", "name", .accepted = op_job, .recover = op_recover_env_removal, .fleeting = true,
     .prepare = op_await_lan},
    {"env.look", "name", .accepted = op_job, .recover = op_repeat, .fleeting = true,
     .unlisted = true},
    {"env.protect", "name", .accepted = op_protect, .recover = op_repeat},
    {"env.recover", "name", .accepted = done_at_once, .recover = op_repeat},
    {"env.rehearse", "name", .accepted = op_rehearse},
    {"guest.snapshot", "guest", .accepted = done_at_once, .recover = op_recover_snapshot},
    {"guest.snapshot.remove", "guest", .accepted = done_at_once,
     .recover = op_recover_snapshot_removal},
    {"guest.rollback", "guest", .accepted = done_at_once, .recover = op_abandon},
    {"env.snapshot", "env", .accepted = done_at_once, .recover = op_recover_snapshot},
    {"env.snapshot.remove", "env", .accepted = done_at_once,
     .recover = op_recover_snapshot_removal},
    {"env.rollback", "env", .accepted = done_at_once, .recover = op_abandon},
    {"env.replicate", "env", .accepted = op_replicate, .recover = op_repeat, .fleeting = true},
    {"env.replicate.remove", "env", .accepted = op_replicas_remove,
     .recover = op_recover_replicas_removal},
    {"drain", "host", .accepted = op_drain, .recover = op_repeat},
    {"clear", "host", .accepted = op_clear, .fleeting = true},
    {"wake", "host", .accepted = op_wake, .recover = op_repeat, .fleeting = true},
    {"reachability", "peer", .accepted = op_reach, .unlisted = true},
    {"image.fetch", "image", .accepted = op_image_fetch, .recover = op_repeat},
    {"image.add", "name", .accepted = op_image_add, .fleeting = true, .alone = true},
    {"disk.create", "name", .accepted = op_disk_create, .recover = op_recover_disk_create},
    {"disk.move", "disk", .accepted = op_disk_move, .recover = op_repeat},
    {"disk.verify", "disk", .accepted = op_disk_verify, .recover = op_recover_verify},
    {"disk.attach", "disk", .accepted = done_at_once, .recover = op_recover_attach},
    {"disk.detach", "disk", .accepted = done_at_once, .recover = op_recover_detach},
    {"disk.grow", "disk", .accepted = done_at_once, .recover = op_repeat}};

const struct operation_kind *operation_kind_of(const char *method)
{
    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++)
        if (!strcmp(kinds[i].method, method))
            return &kinds[i];
    return NULL;
}

const struct operation_kind *operation_attached_kind(const char *method)
{
    static const struct operation_kind attached[] = {
        {.method = "guest.backup"}, {.method = "guest.restore"}, {.method = "guest.clone"}};

    for (unsigned i = 0; i < ARRAY_SIZE(attached); i++)
        if (!strcmp(attached[i].method, method))
            return &attached[i];
    return NULL;
}

/* ---- values ---- */

static void drop(struct operation_value *v)
{
    free(v->bytes);
    *v = (struct operation_value){0};
}

bool op_keep(struct operation *o, struct operation_value *v, struct vi_reader from)
{
    size_t len = (size_t)(from.end - from.p);

    drop(v);
    if (!(v->bytes = malloc(len + 1))) {
        op_fail(o, VI_ENOMEM, "out of memory");
        return false;
    }
    memcpy(v->bytes, from.p, len);
    v->len = len;
    return true;
}

struct vi_reader op_read(const struct operation_value *v)
{
    struct vi_reader r;
    vi_reader_init(&r, v->bytes ? v->bytes : (const uint8_t *)"", v->len);
    return r;
}

/* ---- calls ---- */

static void fill(struct operation_call *c, const char *host, const char *method, const char *key,
                 const char *text)
{
    struct vi_writer w;

    *c = (struct operation_call){.method = method};
    snprintf(c->host, sizeof c->host, "%s", host);
    vi_writer_init(&w, c->params, sizeof c->params);
    vi_write_map(&w, text[0] != '\0');
    if (text[0]) {
        vi_write_str(&w, key);
        vi_write_strn(&w, text, strnlen(text, OPERATION_NAME));
    }
    c->len = w.len;
}

void op_ask(struct operation *o, operation_step *then, const char *method, const char *key,
            const char *text)
{
    fill(&o->next, o->host, method, key, text);
    o->then = then;
    o->rest = 0;
}

void op_cancels_by(struct operation *o, const char *method, const char *key, const char *text)
{
    fill(&o->cancel, o->host, method, key, text);
}

void op_add_flag(struct operation *o, const char *key)
{
    struct operation_call *c = &o->next;
    struct vi_writer w;

    vi_writer_init(&w, c->params + c->len, sizeof c->params - c->len);
    vi_write_str(&w, key);
    vi_write_uint(&w, 1);
    c->len += w.len;
    c->params[0]++; /* a small map's first byte has its count */
}

void op_again(struct operation *o, vi_time rest)
{
    o->rest = rest;
}

void op_soon(struct operation *o)
{
    op_again(o, vi_poll_rest(o->answered - o->began, OP_SOON));
}

static void fail_with(struct operation *o, const struct operation_answer *a)
{
    drop(&o->progress);
    op_fail(o, a->err, "%s", a->why);
    o->reason = a->reason;
}

void op_on_ordered(struct operation *o, const struct operation_answer *a)
{
    if (a->reason == VI_BUSY && a->now - o->began < BUSY_MAX) {
        op_again(o, OP_SOON);
        return;
    }

    o->in_doubt = false;
    o->milestones++;
    if (a->err)
        fail_with(o, a);
    else if (op_keep(o, &o->accepted, a->is) && op_shows(o, a))
        o->kind->accepted(o, a);
}

void op_order(struct operation *o, vi_time rest)
{
    op_ask(o, op_on_ordered, o->kind->method, "", "");
    o->next.is_order = true;
    o->in_doubt = true;
    o->milestones++;
    o->cancel.method = NULL;
    o->rest = rest;
}

const uint8_t *operation_params(const struct operation *o, const struct operation_call *c,
                                size_t *len)
{
    *len = c->is_order ? o->params.len : c->len;
    return c->is_order ? o->params.bytes : c->params;
}

/* ---- progress and end ---- */

void op_done(struct operation *o)
{
    o->over = true;
    o->milestones++;
    o->cancel.method = NULL;
}

void op_fail(struct operation *o, int err, const char *fmt, ...)
{
    VI_FORMAT_ARGUMENTS(o->why, sizeof o->why, fmt);
    o->err = err;
    op_done(o);
}

bool op_shows_within(struct operation *o, const struct operation_answer *a, vi_time patience)
{
    if (!a->err) {
        o->lost_since = 0;
        snprintf(o->shown, sizeof o->shown, "%s", o->next.method);
        return op_keep(o, &o->progress, a->is);
    }

    if (!o->lost_since)
        o->lost_since = a->now;
    if (a->now - o->lost_since < patience)
        op_again(o, VI_SEC);
    else
        fail_with(o, a);
    return false;
}

bool op_shows(struct operation *o, const struct operation_answer *a)
{
    return op_shows_within(o, a, a->err == VI_EFULL || a->err == VI_EAGAIN ? BUSY_MAX : 0);
}

void op_counts(struct operation *o, double done, double of)
{
    if (of > 0)
        o->part = done < of ? done / of : 1;
}

/* ---- its life ---- */

void operation_begin(struct operation *o, vi_time now, const struct operation_kind *kind,
                     const char *host, const void *params, size_t len)
{
    struct vi_reader map;

    *o = (struct operation){.kind = kind, .began = now, .answered = now, .part = -1};
    snprintf(o->host, sizeof o->host, "%s", host);
    vi_reader_init(&map, params, len);
    vi_field_text(map, kind->subject, o->subject, sizeof o->subject);
    op_order(o, 0);
    if (op_keep(o, &o->params, map) && kind->prepare)
        kind->prepare(o);
}

void operation_answered(struct operation *o, vi_time now, int err, const void *bytes, size_t len)
{
    struct vi_failure failure;

    vi_failure_unpack(&failure, err, bytes, err ? len : 0);
    struct operation_answer a = {
        .now = now, .err = err, .reason = failure.reason, .why = failure.sentence};
    vi_reader_init(&a.is, bytes, err ? 0 : len);
    o->answered = now;
    o->version++;
    if (!op_bears(o, &a))
        o->then(o, &a);
    if (o->over)
        drop(&o->params); /* they may have secrets */
}

/* After an interruption, the first order may have had its effect. */
static bool waits_to_order(const struct operation *o)
{
    return !o->over && o->then == op_on_ordered && !o->interruptions;
}

bool operation_withdraw(struct operation *o, vi_time now)
{
    if (op_may_delete_again(o)) {
        o->cancelled = true; /* it still looks at what the first order has done */
        o->milestones++;
        return true;
    }
    if (!waits_to_order(o))
        return false;

    const char *why = "an operator has cancelled it";
    o->cancelled = true;
    operation_answered(o, now, VI_ECANCELED, why, strlen(why));
    return true;
}

void operation_free(struct operation *o)
{
    drop(&o->params);
    drop(&o->accepted);
    drop(&o->progress);
    drop(&o->kept);
}

static const char *state_of(const struct operation *o)
{
    if (!o->over)
        return "running";
    if (!o->err)
        return "done";
    return o->cancelled ? "cancelled" : "failed";
}

static void write_text(struct vi_writer *w, const char *key, const char *text)
{
    if (!text[0])
        return;
    vi_write_str(w, key);
    vi_write_str(w, text);
}

void operation_write(const struct operation *o, struct vi_writer *w, bool with_progress)
{
    write_text(w, "kind", o->kind->method);
    write_text(w, "subject", o->name[0] ? o->name : o->subject);
    write_text(w, "state", state_of(o));
    write_text(w, "note", o->note);
    put_uint(w, "version", o->version);
    put_bool(w, "cancellable", o->cancel.method || waits_to_order(o) || op_may_delete_again(o));

    if (o->part >= 0 && !o->over) {
        put_uint(w, "done_pct", (uint64_t)(100 * o->part));
    }
    if (o->err) {
        vi_write_str(w, "error");
        vi_write_error(w, o->cancelled ? VI_ECANCELED : o->err,
                       o->cancelled ? VI_BY_CODE : o->reason, o->why);
    }
    if (with_progress && o->progress.bytes) {
        write_text(w, "step", o->shown);
        vi_write_str(w, "progress");
        vi_write_encoded(w, o->progress.bytes, o->progress.len);
    }
}
