/* Sends a saved guest to another host, and stores one that arrives. Hosts exchange the plain
 * stream, so root parses no file of another host, and the stream is checked when it is restored. */
#include <fcntl.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/root/saved/internal.h"
#include "peer/root/saved/stamp.h"

/* Returns a task that owns the stream, or NULL if it has answered with an error instead. */
static struct saved_task *begin(struct saved_guests *s, const struct vi_id *uuid, int stream,
                                hv_done *done, void *arg)
{
    struct saved_task *t = saved_task_new(s, uuid, HV_REPLY(DONE, done, done, arg));

    if (!t) {
        file_close(stream);
        return NULL;
    }
    (void)fcntl(stream, F_SETFL, fcntl(stream, F_GETFL) & ~O_NONBLOCK);
    t->stream = stream;
    return t;
}

/* ---- the source ---- */

void saved_describe(struct saved_guests *s, const struct vi_id *uuid, hv_describe_done *done,
                    void *arg)
{
    struct saved_task *t = saved_task_new(s, uuid, HV_REPLY(DESCRIBE, describe, done, arg));

    if (t)
        saved_task_work(t, saved_check_file, saved_task_end_with_work);
}

static int check_and_send(struct saved_task *t)
{
    int err = saved_check_file(t);

    return err ? err : saved_send_file(t);
}

void saved_send(struct saved_guests *s, const struct vi_id *uuid, int stream, hv_done *done,
                void *arg)
{
    struct saved_task *t = begin(s, uuid, stream, done, arg);

    if (t)
        saved_task_work(t, check_and_send, saved_task_end_with_work);
}

/* ---- the destination ---- */

static void sealed(struct saved_task *t)
{
    if (!t->err)
        saved_entry_complete(t);
    saved_task_end_with_work(t);
}

static void stored(struct saved_task *t)
{
    if (!t->err) {
        sealed(t);
        return;
    }
    t->failure = vi_fail(t->err, t->failure_why, sizeof t->failure_why, "%s", t->why);
    saved_remove_and_end(t);
}

static int store(struct saved_task *t)
{
    int err = saved_file_write(t->file, &t->source, &t->seal, t->why);

    return err ? err : saved_commit_file(t);
}

void saved_store(struct saved_guests *s, const struct hv_description *d,
                 const struct hv_saved *saved, int stream, hv_done *done, void *arg)
{
    struct saved_task *t = begin(s, &d->uuid, stream, done, arg);
    const struct saved_entry *e = saved_entry_of(s, &d->uuid);

    if (!t)
        return;
    t->head =
        (struct saved_head){*d, saved->memory_kb, saved->extra_kb, saved->cpu, saved->tsc_khz};
    t->seal.incoming = true;
    t->source = (struct saved_source){.stream = stream, .exactly = saved->stream_bytes};

    if (!saved->stream_bytes)
        saved_task_end(t, VI_EINVAL, "its stream is empty");
    else if (e)
        saved_task_end(t, e->is_partial ? VI_EAGAIN : VI_EEXIST,
                       "this host has a file with its memory already");
    else if ((t->err = saved_begin_file(t)) != 0)
        saved_task_end_with_work(t);
    else
        saved_task_work(t, store, stored);
}

static int own(struct saved_task *t)
{
    int err = saved_open_file(t);

    if (err || !t->seal.incoming)
        return err;

    t->seal.incoming = false;
    err = saved_stamp(t->s->disks, &t->head.description, STAMP_RELEASED, &t->seal.disks, t->why);
    return err ? err : saved_file_seal(t->file, &t->seal, NULL, t->why);
}

void saved_own(struct saved_guests *s, const struct vi_id *uuid, hv_done *done, void *arg)
{
    struct saved_task *t = saved_task_new(s, uuid, HV_REPLY(DONE, done, done, arg));

    if (t)
        saved_task_work(t, own, sealed);
}
