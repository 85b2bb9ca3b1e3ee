/* The methods that restore a guest on this host. restore_plan.c decides what it becomes, and
 * whether it may. */
#include "peer/daemon/backup/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/log.h"

static void answer(struct backup_job *j, struct rpc_call *call)
{
    const struct hv_description *g = &j->m.guest;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "name", g->name);
    put_uuid(w, "uuid", &g->uuid);
    put_text(w, "environment", j->m.environment);
    put_text(w, "host", j->d->me.name);
    put_id(w, "host_id", &j->d->me.id);
    put_bool(w, "new", j->is_new);
    put_array_of(w, "disks", j->m.disks.n);
    for (unsigned i = 0; i < j->m.disks.n; i++)
        vi_write_str(w, j->m.disks.disk[i].name);
    rpc_end(call);
}

/* Answers the call that waits, if any. A job that is over is forgotten once it has told how. */
static void tell(struct backup_job *j, int err)
{
    struct rpc_call *call = j->call;
    j->call = NULL;
    j->used_at = daemon_now();
    if (!call)
        return;

    if (err)
        rpc_error(call, err, "%s", j->why);
    else
        answer(j, call);
    if (!j->awaits && (err || j->phase == RESTORE_OVER))
        backup_job_free(j);
}

/* NULL: the call has its error. */
static struct backup_job *job_of(struct daemon *d, struct rpc_call *call)
{
    struct backup_job *j;
    struct vi_id stream;
    if (!backup_param_id(call, "stream", true, &stream))
        return NULL;

    if (!(j = backup_job_find(d, JOB_RESTORES, &stream)))
        rpc_error(call, VI_ENOTFOUND, "%s has given the restore up, or has restarted Violin",
                  d->me.name);
    else if (j->call)
        rpc_error(call, VI_ESTATE, "another call about this restore isn't answered yet");
    else
        return j;
    return NULL;
}

/* ---- the offer ---- */

void backup_do_restore_part(struct daemon *d, struct rpc_call *call)
{
    char text[MANIFEST_PIECE + 1];
    struct backup_job *j;
    struct vi_id stream;
    if (!backup_param_id(call, "stream", true, &stream) ||
        !rpc_param_text(call, "text", true, text, sizeof text))
        return;
    if (!(j = backup_job_find(d, JOB_RESTORES, &stream)) &&
        !(j = backup_job_new(d, call, JOB_RESTORES, &stream)))
        return;

    size_t n = strlen(text);
    if (j->phase != RESTORE_OFFERED || j->call || n > sizeof j->text - j->len) {
        rpc_error(call, VI_EINVAL, "this restore takes no more text");
        return;
    }
    memcpy(j->text + j->len, text, n);
    j->len += n;
    rpc_answer_nothing(call);
}

static void on_roster(struct roster *r)
{
    struct backup_job *j = r->call;
    int err = j->phase == RESTORE_OVER ? j->err : restore_judge(j, r);

    j->awaits--;
    if (!err && j->phase == RESTORE_OFFERED)
        j->phase = RESTORE_PLANNED;
    tell(j, err);
}

static void on_disks(void *arg, int err)
{
    struct backup_job *j = arg;
    if (!err && remote_ask_roster(j->d, &(struct roster_question){0}, on_roster, j))
        return;

    j->awaits--;
    snprintf(j->why, sizeof j->why, err ? "%s can keep no disks" : "%s is busy: try again",
             j->d->me.name);
    tell(j, err ? err : VI_EFULL);
}

/* The command asks once more before it lets the disks come into being, since that may be hours
 * later. */
void backup_do_restore(struct daemon *d, struct rpc_call *call)
{
    char name[HV_NAME_MAX], env[DAEMON_NAME];
    struct backup_job *j;
    if (!rpc_param_name(call, "name", name, sizeof name) ||
        !rpc_param_name(call, "env", env, sizeof env) || !(j = job_of(d, call)))
        return;

    j->call = call;
    int err = j->phase == RESTORE_OFFERED ? restore_plan(j, name, env) : j->err;
    if (err) {
        tell(j, err);
        return;
    }
    j->awaits++;
    if (host_disks_ask(j->d, on_disks, j))
        on_disks(j, VI_EIO);
}

/* ---- the disks ---- */

static void on_removed(void *arg, int err, const char *detail)
{
    if (err)
        vi_log(VI_LOG_WARN, "backup", "a disk of a restore that has failed stays: %s", detail);
    host_disks_changed(arg);
}

static void on_written(void *arg, int err, const char *detail)
{
    struct backup_job *j = arg;
    struct disks *disks = host_disks(j->d)->ops;
    const char *name = j->m.guest.name;

    j->awaits--;
    j->phase = RESTORE_OVER;
    snprintf(j->why, sizeof j->why, "%s: %s", j->d->me.name, detail[0] ? detail : vi_strerror(err));
    j->err = err ? err : restore_keep(j);
    for (unsigned i = 0; !err && j->err && i < j->m.disks.n; i++)
        (void)disks->ops->remove(disks, &j->m.disks.disk[i].id, on_removed, j->d);
    host_disks_changed(j->d);

    daemon_history(j->d, j->err ? daemon_event(j->d, EVENT_OF_GUEST, name,
                                               "the restore of %s has failed: %s", name, j->why)
                                : daemon_event(j->d, EVENT_OF_GUEST, name,
                                               "%s is restored from a backup", name));
    if (!j->awaits)
        tell(j, j->err);
}

void backup_restore_from(struct backup_job *j, int fd)
{
    struct disks *disks = host_disks(j->d)->ops;
    j->phase = RESTORE_WRITES;
    j->awaits++;
    int err = disks->ops->restore(disks, &j->m.disks, fd, on_written, j);
    if (err)
        on_written(j, err, "its agent can't be reached");
}

/* A short stream may not even have arrived yet. */
void backup_do_restore_end(struct daemon *d, struct rpc_call *call)
{
    struct backup_job *j = job_of(d, call);
    if (!j)
        return;

    j->call = call;
    if (j->phase == RESTORE_OVER)
        tell(j, j->err);
}
