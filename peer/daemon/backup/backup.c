/* The list of jobs. No job outlasts this process: its end closes their streams, and whoever reads
 * one then gives up. */
#include "peer/daemon/backup/internal.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/daemon/federation/visitors.h"
#include "peer/daemon/host/quiesce.h"

#define UNUSED_MOST VI_MIN

struct backups *backups_new(void)
{
    return calloc(1, sizeof(struct backups));
}

struct backup_job *backup_job_new(struct daemon *d, struct rpc_call *call, enum backup_role role,
                                  const struct vi_id *stream)
{
    struct backup_job *j = d->backups->n < BACKUP_JOBS_MAX ? calloc(1, sizeof *j) : NULL;
    if (!j) {
        rpc_error(call, VI_EFULL, "%s has too many backups and restores: try again in a minute",
                  d->me.name);
        return NULL;
    }

    j->d = d;
    j->role = role;
    j->stream = *stream;
    j->used_at = daemon_now();
    j->fd = -1;
    LIST_INSERT_HEAD(&d->backups->jobs, j, link);
    d->backups->n++;
    return j;
}

struct backup_job *backup_job_find(struct daemon *d, enum backup_role role,
                                   const struct vi_id *stream)
{
    struct backup_job *j;
    LIST_FOREACH (j, &d->backups->jobs, link)
        if (j->role == role && vi_id_equal(&j->stream, stream))
            break;
    if (j)
        j->used_at = daemon_now();
    return j;
}

void backup_job_free(struct backup_job *j)
{
    if (j->quiesce)
        quiesce_end(j->quiesce, NULL, NULL);
    file_close(j->fd);
    LIST_REMOVE(j, link);
    j->d->backups->n--;
    free(j);
}

bool backup_param_id(struct rpc_call *call, const char *key, bool must, struct vi_id *id)
{
    char text[VI_UUID_TEXT];
    *id = (struct vi_id){0};
    if ((must && !rpc_require(call, key)) || !rpc_copy_text(call, key, text, sizeof text))
        return false;
    if ((!text[0] && !must) || !vi_id_parse(id, text))
        return true;

    rpc_error(call, VI_EINVAL, "`%s` must have 32 hexadecimal digits", key);
    return false;
}

bool backup_uses_disk(const struct hv_description *g, const struct vi_id *disk)
{
    for (unsigned i = 0; i < g->n_disks; i++)
        if (g->disks[i].kind == HV_DISK_MOVABLE && vi_id_equal(&g->disks[i].id, disk))
            return true;
    return false;
}

struct guest_job backup_as_job(const struct backup_job *j)
{
    struct guest_job job = {j->kind, j->m.guest.uuid, .n_disks = j->m.disks.n};

    for (unsigned i = 0; i < job.n_disks; i++)
        job.disks[i] = j->m.disks.disk[i].id;
    return job;
}

/* Before it writes, nothing shows whether its command is still there. So a plan holds up little,
 * and the restore asks again at its end. */
static struct guest_job restore_as_job(const struct backup_job *j)
{
    const struct hv_description *g = j->phase == RESTORE_OFFERED ? &j->original : &j->m.guest;
    /* Other jobs are judged for the last time before it writes, so none may begin in between. */
    bool is_about_to_write = j->phase == RESTORE_WRITES || j->claimed_at;
    struct guest_job job = {is_about_to_write ? JOB_RESTORE : JOB_RESTORE_PLAN, .guest = g->uuid};

    for (unsigned i = 0; i < g->n_disks; i++)
        if (g->disks[i].kind == HV_DISK_MOVABLE)
            job.disks[job.n_disks++] = g->disks[i].id;
    return job;
}

static bool is_restoring(const struct backup_job *j)
{
    bool may_go_on = j->phase != RESTORE_OVER && !j->err;

    return j->role == JOB_RESTORES && (may_go_on || j->phase == RESTORE_WRITES);
}

void backups_report_jobs(const struct daemon *d, const struct guest_job *about,
                         struct job_search *s)
{
    const struct backup_job *j;

    (void)about;
    LIST_FOREACH (j, &d->backups->jobs, link) {
        if (j->role == JOB_SAVES && !vi_id_is_zero(&j->to))
            host_job_report(s, &(struct host_job){.is = backup_as_job(j)});
        else if (is_restoring(j))
            host_job_report(s, &(struct host_job){.is = restore_as_job(j)});
    }
}

bool backups_any(const struct daemon *d)
{
    return !LIST_EMPTY(&d->backups->jobs);
}

const struct hv_description *backups_next_restored(const struct daemon *d, unsigned *pos)
{
    const struct backup_job *j;
    unsigned skip = (*pos)++;

    LIST_FOREACH (j, &d->backups->jobs, link)
        if (j->claimed_at && skip-- == 0)
            return &j->m.guest;
    return NULL;
}

const char *backups_restored_into(const struct daemon *d, const struct vi_id *env)
{
    const struct backup_job *j;

    LIST_FOREACH (j, &d->backups->jobs, link) {
        if (j->role != JOB_RESTORES || j->phase != RESTORE_WRITES)
            continue;
        for (unsigned i = 0; i < j->m.guest.n_vifs; i++)
            if (vi_id_equal(&j->m.guest.vifs[i].environment, env))
                return j->m.guest.name;
    }
    return NULL;
}

static bool command_has_gone(const struct backup_job *j)
{
    struct pollfd p = {.fd = j->fd};
    return j->fd >= 0 && poll(&p, 1, 0) > 0;
}

void backups_turn(struct daemon *d, vi_time now)
{
    struct backup_job *next;
    for (struct backup_job *j = LIST_FIRST(&d->backups->jobs); j; j = next) {
        next = LIST_NEXT(j, link);
        if (j->asks_again && now >= j->asks_again) {
            backup_restore_ask(j);
            continue;
        }
        if (j->dial && (net_may_live(d, &j->to) || visit_may(d, &j->to, RPC_OPERATE) == 0))
            j->used_at = now;
        if (j->dial && now - j->used_at > UNUSED_MOST) { /* TCP would try for much longer */
            j->used_at = now;
            net_dial_cancel(j->dial);
        }
        if (j->awaits || (now - j->used_at < UNUSED_MOST && !command_has_gone(j)))
            continue;
        if (j->call)
            rpc_error(j->call, VI_ETIMEDOUT, "the backup hasn't reached %s", d->me.name);
        backup_job_free(j);
    }
}

void backups_close(struct daemon *d)
{
    struct backup_job *j;
    LIST_FOREACH (j, &d->backups->jobs, link)
        if (j->dial)
            net_dial_cancel(j->dial);
}

void backups_free(struct daemon *d)
{
    struct backup_job *next;
    for (struct backup_job *j = LIST_FIRST(&d->backups->jobs); j; j = next) {
        next = LIST_NEXT(j, link);
        if (j->call)
            rpc_error(j->call, VI_ECANCELED, "the peer has stopped");
        backup_job_free(j);
    }
    free(d->backups);
}
