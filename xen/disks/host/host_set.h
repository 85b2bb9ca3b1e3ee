/* What the agent's backups and restores share: each works on a set of disks, and on one stream
 * (backup_wire.h). The store's thread prepares it, and a thread of its own does the rest. */
#ifndef XEN_DISK_HOST_SET_H
#define XEN_DISK_HOST_SET_H

#include "xen/disks/host/host_internal.h"
#include "xen/disks/kernel/snapshot.h"
#include "xen/disks/store/store_snaps.h"

/* One disk of a backup. */
struct disk_saving {
    struct snapshot snapshot; /* of plain files: protected by the work's `plain` */
    char name[DISK_NAME];
    unsigned sector_size;
    struct disk_place at; /* its volume or file, unless that is in the folder */
    int file;             /* its raw file, whose holes need not be read; -1: it has none */
    int memory;           /* the snapshot's room, if the folder is too full for it; else -1 */
    bool mirrored;        /* to a standby */
    bool begun;           /* the snapshot must be ended */
    bool own_device;      /* the guest's device was made only for the backup */
};

struct disk_set_work {
    struct disk_set_work *next;
    struct disk_job *job; /* has the result */
    struct disk_set set;
    bool restores;
    int fd;
    uint8_t *data; /* BACKUP_DATA_MAX bytes, aligned for direct reads */
    /* The drafts of a restore, or the snapshots' rooms. */
    struct disk_record made[BACKUP_DISKS_MAX];
    unsigned n_made;

    struct disk_saving saving[BACKUP_DISKS_MAX];
    bool thin; /* its snapshots are these, and each one's `room` is its path */
    struct snap_draft drafts[BACKUP_DISKS_MAX];
    pthread_mutex_t plain;
    vi_time checked_at, sent_at;
    bool torn;               /* a record was sent in part */
    atomic_bool let_go;      /* its disks are free, and it only waits for the command */
    atomic_bool gives_way;   /* to a mirror to a standby; a round does to any mirror */
    atomic_bool is_detached; /* its disks are free, although it still reads its snapshots */

    struct round_source *round; /* NULL: it is no round */
    struct store_point *point;  /* that a backup reads */
    bool is_changed;            /* a restore has written to the clones of a point */
    atomic_bool clones;         /* its origins are still to be cloned */
};

/* host_set.c */
/* Takes fd in every case. NULL: see *err. If the set is refused, the job has that result, and the
 * work no disks. */
struct disk_set_work *disk_set_begin(struct disks *s, const struct disk_set *set, int fd,
                                     hv_done *done, void *arg, int *err);
/* Frees the job's work, and answers the job. */
void disk_set_end(struct disk_job *j);
/* Sends or receives all bytes. go_on is asked before each wait, which lasts a second at most. */
bool disk_set_transfer(struct disk_set_work *w, bool sends, void *data, size_t len,
                       bool (*go_on)(struct disk_set_work *w));
bool disk_set_agent_ends(const struct disk_set_work *w);
/* The opposite. If it is false, the job has that result. */
bool disk_set_agent_stays(struct disk_set_work *w);

/* clone/clone.c. The last two set the job's result. */

bool disk_is_being_cloned(const struct disk_host *h, const struct vi_id *id);
/* As rounds_delay(), for the origins. */
bool clones_await_round(struct disk_set_work *w, void (*go)(struct disk_job *j));
void clones_admit(struct disk_set_work *w);
/* Gives their bytes to the drafts that have an origin. */
void clones_make(struct disk_set_work *w);

/* host_backup.c: for a round. After false the job has its result. */

int backup_begin_round(struct disks *s, const struct vi_id *receiver, const struct disk_set *set,
                       int fd, disks_progress *progress, hv_done *done, void *arg);
bool backup_may_go_on(struct disk_set_work *w);
/* Into the work's `data`. */
bool backup_read(struct disk_set_work *w, unsigned i, size_t len, uint64_t at);
bool backup_was_of_one_instant(struct disk_set_work *w);
void backup_end_snapshots(struct disk_set_work *w);

/* host_backup_thin.c. Only take is called without store_lock. */

bool backup_thin_fits(struct disk_set_work *w);
int backup_thin_take(struct disk_set_work *w, char *why, size_t cap);
void backup_thin_end(struct disk_set_work *w);

#endif
