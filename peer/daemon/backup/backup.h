/* Backs guests up and restores them, for a command on any host. README.md has the steps. */
#ifndef PEER_BACKUP_BACKUP_H
#define PEER_BACKUP_BACKUP_H

#include "peer/daemon/remote/remote.h"

/* backup.c */
struct backups *backups_new(void);
void backups_turn(struct daemon *d, vi_time now);
void backups_close(struct daemon *d);
/* Call this after the event loop's last iteration. */
void backups_free(struct daemon *d);
job_reporter backups_report_jobs;
/* Reads a parameter that is an id; a missing one is zero. False: the call has its error. */
bool backup_param_id(struct rpc_call *call, const char *key, bool must, struct vi_id *id);
bool backup_uses_disk(const struct hv_description *g, const struct vi_id *disk);
/* For host_hooks.carries_backups. */
bool backups_any(const struct daemon *d);
/* For host_hooks.next_restored. */
const struct hv_description *backups_next_restored(const struct daemon *d, unsigned *pos);
/* For host_hooks.restored_into. */
const char *backups_restored_into(const struct daemon *d, const struct vi_id *env);

/* streams.c */
/* Returns a descriptor whose bytes reach the command that waits on that host. -1: the
 * call has its error. */
int backup_stream_to(struct daemon *d, struct rpc_call *call, const struct vi_id *host,
                     const struct vi_id *stream);
void backup_do_stream(struct daemon *d, struct rpc_call *call);
bool backup_expects(struct daemon *d, const struct vi_id *from, const uint8_t *purpose, size_t len);
/* For a stream that is expected: as bulk_accept. */
int backup_stream(struct daemon *d, const uint8_t *purpose, bulk_done **done, void **done_arg);

/* save.c */
void backup_do_backup(struct daemon *d, struct rpc_call *call);
/* For a call that wants only the manifest. It meets other jobs as a round does, not as a backup. */
void backup_describe_for_round(struct daemon *d, struct rpc_call *call);

/* restore.c */
void backup_do_restore_part(struct daemon *d, struct rpc_call *call);
void backup_do_restore(struct daemon *d, struct rpc_call *call);
void backup_do_restore_end(struct daemon *d, struct rpc_call *call);

struct point_restore {
    struct vi_id point;
    const char *manifest, *file;
    const char *env; /* as `--env`; may be NULL */
    bool recovers;   /* it keeps all its disks' ids, and silent hosts don't stop it */
    uint64_t epoch;  /* the least that its owner gets */
    /* No claim keeps it apart from a copy on another member, so such a copy refuses it. */
    bool minds_members;
};

/* What the guests of a recovery take together. */
struct restore_needs {
    uint64_t sectors, kb;
};

/* restore_rehearsal.c: plans that restore beside `needs`, and the guest's start if it `ran`. It
 * asks no other host, and changes nothing but `needs`. Returns 0, or an error with why. */
int backup_rehearse_point(struct daemon *d, const struct point_restore *order, bool ran,
                          struct restore_needs *needs, char *why, size_t cap);

/* Takes all steps of a restore from a point, and answers as `guest.restore.end` does. */
void backup_restore_point(struct daemon *d, struct rpc_call *call,
                          const struct point_restore *order);

#endif
