/* Saves a guest:
 *   1. It is described, and a partial file is made.
 *   2. It is suspended, and its stream is packed into that file.
 *   3. Its disks are synced and stamped, and the file gets its seal and its name.
 *   4. Its domain is destroyed. The disks are stamped again, since their back ends may have
 *      completed requests meanwhile, which the guest will repeat.
 * A failure before step 4 resumes the guest, and only then removes the partial file. So the next
 * agent knows by the file's name what to do with a suspended domain (watch.c). */
#include <fcntl.h>
#include <inttypes.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "peer/root/saved/internal.h"
#include "peer/root/saved/stamp.h"

#define BESIDE_BALLOON_KB 1024 /* a guest may have so much more than its target */

/* ---- failures ---- */

static void removed(struct saved_task *t)
{
    if (!t->err)
        saved_entry_drop(t->s, &t->uuid);
    if (t->failure)
        saved_task_end(t, t->failure, t->failure_why);
    else
        saved_task_end_with_work(t);
}

/* Unlike after a restore, the file's space is free before the answer. */
static int close_and_remove(struct saved_task *t)
{
    file_close_once(&t->file);
    return saved_remove_file(t);
}

void saved_remove_and_end(struct saved_task *t)
{
    saved_task_work(t, close_and_remove, removed);
}

static void resumed(struct saved_task *t)
{
    const bool is_suspended = t->hv_err && t->hv_err != VI_ESTATE && t->hv_err != VI_ENOTFOUND;

    if (!is_suspended) {
        saved_remove_and_end(t);
        return;
    }
    vi_log(VI_LOG_WARN, "saved", "domain %u can't be resumed: %s; this is tried again", t->domid,
           t->hv_why);
    saved_task_end(t, t->failure, t->failure_why);
}

void saved_undo(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;

    saved_task_asked(t, hv->ops->resume(hv, t->domid, &t->uuid, saved_task_answered, t), resumed);
}

/* Resuming a guest writes files, so the space comes back first. */
static int empty_file(struct saved_task *t)
{
    return ftruncate(t->file, 0) ? VI_EIO : 0;
}

/* A guest that the hypervisor has refused to suspend may be suspended by a migration. */
static void fail(struct saved_task *t, int err, const char *why)
{
    const bool is_refused =
        !t->seal.stream_bytes && (t->hv_err == VI_ESTATE || t->hv_err == VI_EAGAIN);

    t->failure = vi_fail(err, t->failure_why, sizeof t->failure_why, "%s", why);
    saved_task_work(t, empty_file, is_refused ? saved_remove_and_end : saved_undo);
}

/* ---- step 4 ---- */

static void stamped_again(struct saved_task *t)
{
    if (t->err) {
        vi_log(VI_LOG_WARN, "saved", "%s keeps the first stamp of its disks: %s",
               ID_TEXT_OF(&t->uuid), t->why);
    } else {
        saved_entry_complete(t);
        saved_task_measure(t, &t->s->saving);
    }
    saved_task_end(t, 0, "");
}

static int stamp_again(struct saved_task *t)
{
    struct saved_stamp stamp;
    int err = t->file < 0 ? saved_open_file(t) : 0;

    if (!err)
        err = saved_stamp(t->s->disks, &t->head.description, STAMP_RELEASED, &stamp, t->why);
    if (err || saved_stamp_holds(&t->seal.disks, &stamp))
        return err;

    t->seal.disks = stamp;
    return saved_file_seal(t->file, &t->seal, NULL, t->why);
}

/* The guest is saved in any case. A domain that is left is destroyed when a list shows it. */
static void destroyed(struct saved_task *t)
{
    if (!t->hv_err || t->hv_err == VI_ENOTFOUND) {
        saved_task_work(t, stamp_again, stamped_again);
        return;
    }
    vi_log(VI_LOG_WARN, "saved", "domain %u can't be destroyed: %s; this is tried again", t->domid,
           t->hv_why);
    saved_task_end(t, 0, "");
}

void saved_finish(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;

    saved_task_asked(t, hv->ops->destroy(hv, t->domid, &t->uuid, saved_task_answered, t),
                     destroyed);
}

/* ---- step 3 ---- */

static void committed(struct saved_task *t)
{
    if (t->err) {
        fail(t, t->err, t->why);
        return;
    }
    saved_entry_complete(t);
    saved_finish(t);
}

static int commit(struct saved_task *t)
{
    int err =
        saved_stamp(t->s->disks, &t->head.description, STAMP_SUSPENDED, &t->seal.disks, t->why);

    return err ? err : saved_commit_file(t);
}

static void listed(struct saved_task *t)
{
    if (t->hv_err)
        fail(t, t->hv_err, t->hv_why);
    else
        saved_task_work(t, commit, committed);
}

/* Its balloon wasn't brought to rest, so the guest may have grown since it was described. */
static void take_facts(struct saved_head *head, const struct hv_guest *g)
{
    struct hv_description *d = &head->description;
    char own[48];

    head->memory_kb = g->current_kb;
    head->extra_kb = g->extra_kb;
    head->cpu = g->cpu;
    head->tsc_khz = g->tsc_khz;
    if (g->current_kb > d->target_kb + BESIDE_BALLOON_KB) {
        d->target_kb = g->current_kb < d->max_kb ? g->current_kb : d->max_kb;
        d->wanted_kb = 0;
    }

    snprintf(own, sizeof own, HV_OPTION_OWN_KB "%" PRIu64 "\n", g->own_kb);
    hv_options_drop(d->options, HV_OPTION_OWN_KB);
    (void)hv_options_add(d->options, own); /* without it, boot_kb stands in */
}

static void on_list(void *task, int err, const struct hv_guest *guests, unsigned n)
{
    struct saved_task *t = task;
    const struct hv_guest *g = guests;

    while (!err && g < guests + n && (g->domid != t->domid || !vi_id_equal(&g->uuid, &t->uuid)))
        g++;
    if (err) {
        saved_task_answered(t, err, "");
    } else if (g == guests + n || g->state != HV_SUSPENDED) {
        saved_task_answered(t, VI_ESTATE, "it was destroyed or resumed while it was saved");
    } else if (!g->unread && g->n_disks != t->head.description.n_disks) {
        saved_task_answered(t, VI_EAGAIN, "a disk was attached or detached meanwhile; try again");
    } else {
        take_facts(&t->head, g);
        saved_task_answered(t, 0, "");
    }
}

/* ---- step 2 ---- */

/* Each side's failure ends the other, and the file's own tells more. */
static void written(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;

    file_close_once(&t->stream);
    if (t->err && (t->err != VI_ECANCELED || !t->hv_err))
        fail(t, t->err, t->why);
    else if (t->hv_err)
        fail(t, t->hv_err, t->hv_why);
    else
        saved_task_asked(t, hv->ops->list(hv, on_list, t), listed);
}

/* A writer that is blocked in the socket only notices when what it has sent is gone, too. */
static int write_file(struct saved_task *t)
{
    char unread[16384];
    int err = saved_file_write(t->file, &t->source, &t->seal, t->why);

    (void)shutdown(t->stream, SHUT_RDWR);
    while (err && recv(t->stream, unread, sizeof unread, MSG_DONTWAIT) > 0)
        ;
    return err;
}

static void suspend(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;
    int other_end = saved_task_connect(t);

    if (other_end < 0) {
        t->failure = vi_fail(VI_EIO, t->failure_why, sizeof t->failure_why,
                             "the root process has too many open files");
        saved_remove_and_end(t);
        return;
    }
    t->source.stream = t->stream;
    saved_task_work(t, write_file, written);
    saved_task_asked(
        t, hv->ops->suspend_to_file(hv, t->domid, &t->uuid, other_end, saved_task_answered, t),
        written);
}

/* ---- step 1 ---- */

static int check_disks(struct saved_task *t)
{
    const struct hv_description *d = &t->head.description;

    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks; k++)
        if (!k->readonly && k->kind != HV_DISK_MOVABLE && !hv_drive_is_empty(k))
            return vi_fail(VI_EUNSUPPORTED, t->why, sizeof t->why,
                           "its disk %s is on shared storage, where Violin can't see who else "
                           "writes to it",
                           k->vdev);
    return 0;
}

static void described(struct saved_task *t)
{
    if (t->hv_err)
        saved_task_end(t, t->hv_err, t->hv_why);
    else if (saved_entry_of(t->s, &t->uuid))
        saved_task_end(t, VI_EAGAIN, "it still has a file from an earlier save; try again");
    else if ((t->err = check_disks(t)) != 0 || (t->err = saved_begin_file(t)) != 0)
        saved_task_end_with_work(t);
    else
        suspend(t);
}

static void on_description(void *task, int err, const char *detail, const struct hv_description *d)
{
    struct saved_task *t = task;

    if (!err)
        t->head.description = *d;
    saved_task_answered(t, err, detail);
}

static void describe(struct saved_task *t)
{
    struct hypervisor *hv = t->s->hv;

    saved_task_asked(t, hv->ops->describe(hv, t->domid, &t->uuid, on_description, t), described);
}

void saved_save(struct saved_guests *s, uint32_t domid, const struct vi_id *uuid, hv_done *done,
                void *arg)
{
    struct saved_task *t = saved_task_new(s, uuid, HV_REPLY(DONE, done, done, arg));

    if (!t)
        return;
    t->domid = domid;
    saved_task_await_turn(t, describe);
}

void saved_discard(struct saved_guests *s, const struct vi_id *uuid, hv_done *done, void *arg)
{
    struct saved_task *t = saved_task_new(s, uuid, HV_REPLY(DONE, done, done, arg));
    const struct saved_entry *e = saved_entry_of(s, uuid);

    if (t && e && e->is_partial) /* which is watch.c's, since a domain may wait to be resumed */
        saved_task_end(t, 0, "");
    else if (t)
        saved_remove_and_end(t);
}
