/* What the files of backup/ share. */
#ifndef PEER_BACKUP_INTERNAL_H
#define PEER_BACKUP_INTERNAL_H

#include <sys/queue.h>

#include "peer/daemon/backup/backup.h"
#include "peer/common/keeper/manifest.h"

#define BACKUP_JOBS_MAX   32
#define BACKUP_WHY        790
#define RESTORE_ASK_AGAIN (250 * VI_MSEC)
#define BACKUP_NO_SUCH_DISKS                                                                       \
    "`%s` is not a list of its disks: name them as the guest does, like `xvdb,xvdc`"
#define BACKUP_NEWER_COPIES                                                                        \
    "%s has %s copies of its disks, which may be newer: see `violin disk list` there. `violin "    \
    "env unprotect NAME --force` makes ordinary disks of standby copies"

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
    struct vi_id to;   /* SENDS, SAVES: who gets the bytes; zero: only the manifest is wanted */
    char without[DAEMON_NAME]; /* SAVES, RESTORES: disks, with commas between */

    enum job_kind kind;            /* SAVES: a backup, or the round that wants its manifest */
    struct quiesce *quiesce;       /* SAVES: until the snapshots are taken */
    const struct quiesce *thawing; /* the same, until it has thawed */

    /* RESTORES */
    enum restore_phase phase;
    bool has_no_command, recovers, minds_members; /* see backup_restore_point() */
    uint64_t sectors_before;                      /* that a rehearsal has given to other guests */
    uint64_t least_epoch;
    char text[MANIFEST_MAX];
    size_t len;
    bool is_new;                          /* not the guest that was backed up */
    bool is_clone;                        /* its backup is made meanwhile, on this host */
    char file[HV_FILE_MAX + 1];           /* the guest's own */
    char env[HV_VIFS_MAX * ENV_NAME_MAX]; /* as the operator has named them */
    char dropped[DAEMON_NAME];            /* disks that the guest no longer has */
    struct hv_description original;       /* that it replaces; zero: none */
    struct vi_id ghost;  /* disks that are set aside get their ids as if they were this guest's */
    bool shares_network; /* a new guest is in one of the original's */
    vi_time claimed_at;  /* other hosts see it in this host's roster; 0: they don't */
    vi_time asks_again;  /* it waits for other hosts; 0: it doesn't */
    bool has_original;   /* some host lists it */
    struct vi_id stale_host; /* the other host with the newest old copy; zero: none has one */
    int64_t stale_since;
    uint32_t lost; /* a bit for each of m.disks that the original doesn't have here */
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
/* Of a backup: its guest, and the disks that it has chosen by now. */
struct guest_job backup_as_job(const struct backup_job *j);

/* restore.c: has the agent make the disks of a planned restore from fd, which it takes. */
void backup_restore_from(struct backup_job *j, int fd);
/* Begins the plan of a restore from a point. */
void backup_take_point(struct backup_job *j, const struct point_restore *order);
/* Asks for this host's disks and all hosts' guests, and then answers the job's call. */
void backup_restore_ask(struct backup_job *j);

/* The functions below add what is in the way to the job's `why`, and set its `err`. */

/* restore_plan.c */
__attribute__((format(printf, 3, 4))) void restore_obstacle(struct backup_job *j, int err,
                                                            const char *fmt, ...);
/* Reads the job's manifest, and gives the guest its identity. name may be "". */
void restore_identify(struct backup_job *j, const char *name, bool replaces);
/* The guest's environment if its grant will cover the guest; otherwise NULL. */
const struct env *restore_granted_env(const struct backup_job *j);
/* The domain whose visitor it would be, or NULL. */
const char *restore_home(const struct backup_job *j);
/* Could it be beside its original, or beside a guest of its name? False: ask again. */
bool restore_judge(struct backup_job *j, const struct roster *r);
/* Its disks are there: keeps it, as a guest that is off. */
void restore_keep(struct backup_job *j);

/* restore_networks.c, restore_disks.c: complete the manifest of the guest to be, in this order. */
/* Gives a new guest without `--env` an environment of its own. False: ask again. */
bool restore_plan_trial(struct backup_job *j, const struct roster *r);
bool restore_judge_name(struct backup_job *j, const struct roster *r); /* false: ask again */
bool restore_plan_networks(struct backup_job *j, bool has_peers);      /* false: ask again */
void restore_plan_disks(struct backup_job *j);

/* restore_clone.c: the first comes between those two. */
void restore_plan_clone(struct backup_job *j);
void restore_write_clones(const struct backup_job *j, struct vi_writer *w);

/* restore_copies.c: asks the other hosts for their copies of the planned disks, and may have the
 * job ask again instead of calling `then`. After the restore, has them set the old ones aside. */
void restore_judge_copies(struct backup_job *j, const struct roster *r,
                          void (*then)(struct backup_job *j));
void restore_orphan_copies(struct backup_job *j, void (*then)(struct backup_job *j));

#endif
