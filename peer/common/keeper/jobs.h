/* The kinds of work that change a guest or its disks, and which of them go together. Pure.
 *
 * A failover and a fence are not among them, because nothing may keep them waiting. */
#ifndef PEER_KEEPER_JOBS_H
#define PEER_KEEPER_JOBS_H

#include "peer/common/keeper/record.h"

/* A new kind needs its row in jobs.c, and a lasting one also its column. */
enum job_kind {
    /* These last, so that a second job can meet them. */
    JOB_MIGRATE,
    JOB_ENV_MOVE, /* the guest waits for its turn, or migrates */
    JOB_BACKUP,
    JOB_RESTORE,
    JOB_RESTORE_PLAN, /* a restore has chosen its disks, and writes none yet */
    JOB_SNAPSHOT,
    JOB_SNAPSHOT_REMOVE,
    JOB_ROLLBACK,
    JOB_DISK_GROW,
    JOB_DISK_MOVE,
    JOB_DISK_ATTACH,
    JOB_DISK_DETACH,
    JOB_DISK_VERIFY,
    JOB_REPLICATE, /* a round at its source, until its snapshots are volumes of their own */

    /* These are one request. What follows from it is the guest's status. */
    JOB_START,
    JOB_STOP,
    JOB_FORCED_STOP,
    JOB_REBOOT,
    JOB_SET,
    JOB_EJECT,
    JOB_EDIT,
    JOB_RENAME,
    JOB_REMOVE,
    JOB_LOCK, /* or its end */
    JOB_RELEASE,
    JOB_DISK_REMOVE,
    JOB_KINDS
};

#define JOB_LASTING_KINDS JOB_START
#define JOB_BIT(kind)     (1U << (kind))
#define JOBS_ALL          (JOB_BIT(JOB_LASTING_KINDS) - 1)
#define JOBS_MOVING       (JOB_BIT(JOB_MIGRATE) | JOB_BIT(JOB_ENV_MOVE))
#define JOBS_RESTORING    (JOB_BIT(JOB_RESTORE) | JOB_BIT(JOB_RESTORE_PLAN))
#define JOBS_PLUGGING     (JOB_BIT(JOB_DISK_ATTACH) | JOB_BIT(JOB_DISK_DETACH))
#define JOBS_ON_SNAPSHOTS                                                                          \
    (JOB_BIT(JOB_SNAPSHOT) | JOB_BIT(JOB_SNAPSHOT_REMOVE) | JOB_BIT(JOB_ROLLBACK))

struct guest_job {
    enum job_kind kind;
    struct vi_id guest; /* zero: no guest has its disks */
    /* The disks that it works on, as far as it has chosen them. */
    unsigned n_disks;
    struct vi_id disks[HV_DISKS_MAX];
};

/* What a second job does about the first. Of several verdicts, the greatest holds. */
enum job_verdict { JOB_RUNS_BESIDE, JOB_ENDS_IT, JOB_WAITS, JOB_IS_REFUSED };

/* Are they about the same guest, or the same disk? */
bool jobs_meet(const struct guest_job *a, const struct guest_job *b);
/* `first` is under way, so its kind is a lasting one. is_protected: the guest of `second` is. */
enum job_verdict job_verdict(const struct guest_job *first, const struct guest_job *second,
                             bool is_protected);
/* The vi_err that tells a client of the verdict, or 0. */
int job_error(enum job_kind first, enum job_kind second, enum job_verdict verdict);

/* The job of asking that of a guest which Violin made. */
enum job_kind job_of_want(enum guest_want want, bool has_domain);

/* For clients. It is the method of its operation, if it has one. */
const char *job_name(enum job_kind kind);
/* Of a lasting kind. It follows the name of a guest or disk: "is being backed up". */
const char *job_phrase(enum job_kind kind);

#endif
