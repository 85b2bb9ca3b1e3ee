/* What the files of backup/ share. */
#ifndef PEER_BACKUP_INTERNAL_H
#define PEER_BACKUP_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/backup/backup.h"
#include "peer/common/keeper/manifest.h"

#define BACKUP_JOBS_MAX 32
#define BACKUP_WHY      600

enum backup_role {
    JOB_RECEIVES, /* a command here waits for the bytes of a backup */
    JOB_SENDS,    /* a stream goes to another host */
    JOB_SAVES,
    JOB_RESTORES
};

enum restore_phase { RESTORE_OFFERED, RESTORE_PLANNED, RESTORE_WRITES, RESTORE_OVER };

struct backup_job {
    LIST_ENTRY(backup_job) link;
    struct daemon *d;
    enum backup_role role;
    struct vi_id stream; /* the command has chosen it */
    unsigned awaits;     /* callbacks that are still to come */
    vi_time used_at;
    struct rpc_call *call; /* to be answered; may be NULL */

    int fd;            /* RECEIVES */
    struct dial *dial; /* SENDS */
    struct manifest m; /* SAVES, and RESTORES: the guest as it will be */
    struct vi_id to;   /* SAVES: the command's host; zero: it only asks for the manifest */

    /* RESTORES */
    enum restore_phase phase;
    char text[MANIFEST_MAX];
    size_t len;
    bool is_new; /* not the guest that was backed up */
    int err;
    char why[BACKUP_WHY];
};

struct backups {
    LIST_HEAD(, backup_job) jobs;
    unsigned n;
};

/* backup.c */
/* A job that awaits nothing ends a minute after it was last used. NULL: there are too many, and the
 * call has that error. */
struct backup_job *backup_job_new(struct daemon *d, struct rpc_call *call, enum backup_role role,
                                  const struct vi_id *stream);
struct backup_job *backup_job_find(struct daemon *d, enum backup_role role,
                                   const struct vi_id *stream);
void backup_job_free(struct backup_job *j);
/* Reads a parameter that is an id; a missing one is zero. False: the call has its error. */
bool backup_param_id(struct rpc_call *call, const char *key, bool must, struct vi_id *id);

/* streams.c: returns a descriptor whose bytes reach the command that waits on that host. -1: the
 * call has its error. */
int backup_stream_to(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                     const struct vi_id *stream);

/* restore.c: has the agent make the disks of a planned restore from fd, which it takes. */
void backup_restore_from(struct backup_job *j, int fd);

/* restore_plan.c. These return 0, or a vi_err with the job's `why`. */
/* Makes the job's manifest that of the guest to be. name and env may be "". */
int restore_plan(struct backup_job *j, const char *name, const char *env);
/* Could it be beside its original, or beside a guest of its name? */
int restore_judge(struct backup_job *j, const struct roster *r);
/* Its disks are there: keeps it, as a guest that is off. */
int restore_keep(struct backup_job *j);

#endif
