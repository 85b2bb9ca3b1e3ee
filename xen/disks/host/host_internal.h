/* Shared by the files of disk_host. There are three kinds of threads. The loop's thread runs all
 * functions that are called from outside, and all callbacks. The store's thread carries out the
 * operations on the store, one after another (but see host_turns.h). Each copy, and each image that
 * is being written to a disk, has a thread of its own that may take as long as it needs. */
#ifndef XEN_DISK_HOST_INTERNAL_H
#define XEN_DISK_HOST_INTERNAL_H

#include <pthread.h>
#include <time.h>

#include "xen/disks/host/host.h"
#include "xen/disks/host/host_keep.h"
#include "xen/disks/host/host_turns.h"
#include "xen/disks/host/host_verify.h"
#include "xen/disks/store/store_pool.h"
#include "xen/images.h"

#define DISK_WHY      256
#define FOREIGN_TEXT  "another program has opened it for writing, or replaced it"
#define DISK_JOBS_MAX 512 /* waiting and running operations; one more gets VI_EFULL */

/* An operation, from its call until `done`. */
struct disk_job {
    struct disk_job *next; /* a job is in one list at a time */
    struct disk_host *host;
    void (*work)(struct disk_job *j);  /* runs in another thread than the loop's */
    void (*after)(struct disk_job *j); /* then runs in the loop's thread; NULL: disk_job_done() */
    /* for a job that waits until a copy has ended: what it does then */
    void (*go)(struct disk_job *j);
    enum disk_passing passes; /* set it before disk_job_submit() */
    vi_time submitted;
    hv_done *done;
    disks_list_done *list_done;
    disks_progress *progress;
    disks_lost *lost; /* salvage */
    void *arg;
    int err;
    char why[DISK_WHY];
    struct vi_id id, handover;
    char name[DISK_NAME], path[DISK_PATH];
    uint64_t sectors, generation;
    bool base, converts;
    enum { IMAGE_UNKNOWN, IMAGE_WAITS, IMAGE_HAS_TURN, IMAGE_PASSED } turn; /* for its template */
    uint64_t image_sectors;
    bool fills; /* `record` is to get the image */
    char wish[HOME_WISH];
    struct disk_extension extension; /* grow */
    enum disk_step step;
    enum disk_worth worth;
    uint8_t hash[HV_HASH_SIZE];
    struct disk_record record; /* create: the new disk's record while it is made */
    struct disk_job *next_making;
    uint64_t written, to_write, told; /* sectors of the image; protected by the lock */
    struct disk_info *list;
    unsigned n;
    struct disk_space space;
    struct disk_set_work *set; /* backup, restore */
    struct round_target *target;
    struct snap_session *snaps;
    struct disk_way *way; /* mirror, serve */
    uint64_t deadline;    /* complete: as uv_now(); 0: none */
    int fd;               /* lend; a release has the disk's file here, or -1 */
    uint64_t token;       /* release: see written_restart() */
};

/* One side of a copy. After it has ended, its result is remembered until something else is done to
 * the disk. */
struct disk_way {
    struct disk_way *next;
    struct disk_host *host;
    bool serves;  /* destination's side; otherwise the source's */
    bool standby; /* of a standby copy, whose id is `handover`; its signs come over `hashes` */
    bool moves, forced; /* into the pool: `hashes` is the other end of `fd` */
    bool succeeds;      /* it runs beside the disk's mirror that holds, until DISK_STEP_SWITCH */
    bool beside;        /* the same, as its thread sees it */
    bool held;          /* DISK_STEP_HOLD has succeeded */
    bool stands;        /* its successor has stopped the guest's writes */
    bool spoiled;       /* it was stopped because of another program's write */
    struct vi_id id, handover;
    int fd, hashes; /* -1: closed */
    bool running, threaded;
    int result; /* after it has ended; 0: properly */
    char result_why[DISK_WHY];
    char name[DISK_NAME], device[DISK_NAME], below[DISK_PATH], path[DISK_PATH];
    char bytes[DISK_PATH * 2];           /* see disk_store_bytes() */
    struct disk_user user;               /* of a disk that its guest uses directly */
    struct note note;                    /* a standby copy's */
    struct disk_file writes;             /* where a simulated guest notes them */
    uint64_t token;                      /* of the hold that such a mirror leads to */
    char pooled[DISK_PATH];              /* as in struct disk_target */
    const struct history_store *history; /* may be NULL */
    bool wants_snapshots, has_snapshots;
    struct keep_standby keeps;
    unsigned failures; /* disk_history_failures() when it began */
    bool in_file, thin;
    bool equal; /* a standby copy that has all of the true one already */
    unsigned sector_size;
    uint64_t sectors;
    struct disk_copy *copy;    /* a mirror's, while it runs */
    struct disk_damage damage; /* its thread's, while that runs */
    struct disk_damage lost;   /* the same when the copy was first in sync; valid once `synced` */
    struct disk_job *job, *finish,
        /* Jobs to answer: the copy's own, the one of finish(), and those that wait until the copy
         * has ended. */
        *waiting;
    uint64_t told, told_to_copy;
    pthread_t thread;
    pthread_cond_t wake;
    /* the rest is protected by the host's lock */
    bool stop, want_finish, switches, written; /* from the loop to the thread */
    bool synced, finish_answered, ended;       /* from the thread to the loop */
    bool ends;                                 /* see disk_verify_let_go() */
    bool disk_failed;                          /* a standby's */
    int err;
    char why[DISK_WHY];
    uint64_t in_sync, to_copy; /* sectors */
    struct keep_source keep;
};

/* What the latest copy of a disk has found wrong with it. */
struct disk_ailing {
    struct disk_ailing *next;
    struct vi_id id;
    struct disk_damage damage;
};

/* What the store is still to be told about a disk's guest. */
enum disk_news { NEWS_NONE, NEWS_SAVED, NEWS_RUNS };

/* Who needs a disk's device. */
struct disk_use {
    bool copied; /* a mirror, a serve or a backup, when the store's thread was last asked to look */
    bool listed; /* a guest in the hypervisor's last list */
    bool ran;    /* such a guest has run since the device was made */
    enum disk_news news;
    vi_time reserved_until;
    vi_time idle_since; /* 0: somebody had it open at the last look */
};

/* What is known about a disk without asking the store, whose thread may be busy. */
struct disk_seen {
    struct disk_record record;
    char device[DISK_PATH];   /* "": none */
    struct disk_place volume; /* in a pool, or "" */
    struct disk_use use;
};

/* A disk that a guest uses directly, with the record that it would get. */
struct disk_found {
    struct disk_record record;
    vi_time used_at;
};

struct disk_host {
    struct disks disks; /* first */
    uv_loop_t *loop;
    uv_async_t wake;
    uv_timer_t tick;        /* deadlines */
    uv_poll_t foreign;      /* see foreign_fd() */
    atomic_bool tends_soon; /* such a job waits for the store's thread */
    unsigned handles;
    char folder[DISK_PATH];
    const struct disk_users *users; /* may be NULL */
    const struct disk_devices *devices;
    bool closing;
    struct images *images;
    pthread_mutex_t images_lock;
    struct disk_store *store;   /* used by the store's thread, and by disk_host_set_sector_size() */
    pthread_mutex_t store_lock; /* whoever uses the store, or writes `seen`, holds it */
    struct disk_turns turns;
    struct disk_space space; /* of the latest list; it belongs to the store */
    unsigned n_upkeeps;      /* jobs that go before lists */
    struct disk_way *ways;
    struct disk_ailing *ailing;
    struct disk_set_work *sets;
    struct round_target *targets;
    struct snap_session *snaps;
    unsigned n_running, n_jobs, n_lenders;
    struct disk_job *making; /* disks that are being made */
    pthread_t thread;
    pthread_mutex_t lock; /* protects what follows */
    pthread_cond_t work;
    struct disk_way *keepers;           /* the mirrors to standbys, for host_keep.c */
    struct verification *verifications; /* that use them, for host_verify.c */
    pthread_cond_t kept;                /* one of them has news */
    struct disk_job *queue, **queue_last, *finished, **finished_last;
    unsigned apart;  /* running threads of disk_job_apart() */
    bool end, ended; /* the store's thread must end; it has ended */
    unsigned n_seen;
    /* next: the new list, while it is made */
    struct disk_seen seen[DISKS_MAX], next[DISKS_MAX];
    unsigned n_found;
    struct disk_found found[DISKS_MAX];
    struct home_entries adopt;
    struct pool_setting pool;
};

/* ---- host.c */
/* Makes a job without work. Returns NULL with *err: VI_EFULL, VI_ENOMEM or VI_ECANCELED. */
struct disk_job *disk_job_new(struct disk_host *h, hv_done *done, void *arg, int *err);
/* The same, for a handover's operation on a disk. */
struct disk_job *disk_job_of(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                             hv_done *done, void *arg, int *err);
void disk_job_submit(struct disk_job *j, void (*work)(struct disk_job *),
                     void (*after)(struct disk_job *)); /* runs work in the store's thread */
void disk_job_apart(struct disk_job *j, void (*work)(struct disk_job *),
                    void (*after)(struct disk_job *)); /* runs work in a thread of its own */
/* Takes the job at this place out of the queue, if there is one. Call it with the lock. */
struct disk_job *disk_job_dequeue(struct disk_host *h, struct disk_job **place);
/* Hands a job whose work is done to the loop. */
void disk_job_finish(struct disk_job *j);
/* Answers the job and frees it. Call it from the loop, but not inside a call from outside. */
void disk_job_done(struct disk_job *j);
/* Sets the job's result, unless it has an error already. Returns false. */
bool disk_job_fail(struct disk_job *j, int err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Answers the job with this result in the loop's next iteration. */
void disk_job_later(struct disk_job *j, int err, const char *why);
/* Has the store's thread make a copy for another host with j->work, once no other standby copy of
 * the disk is being served. */
void disk_job_make(struct disk_job *j);
/* starts a thread that receives no signals */
int disk_thread(pthread_t *thread, void *(*run)(void *), void *arg);
/* The end of a wait that begins now, as the functions of pthread take it. */
struct timespec disk_deadline(clockid_t clock, vi_time wait);
/* disk_store_set_sector_size(), from a copy's thread. */
int disk_host_set_sector_size(struct disk_host *h, const struct vi_id *by, const struct vi_id *id,
                              unsigned size, char *why, size_t cap);

/* Looks up the disk's device anew. Call it with store_lock. */
void disk_host_lost_device(struct disk_host *h, const struct vi_id *id);
/* Notes in `seen` which disks exist now. Call it with store_lock. */
void disk_host_look(struct disk_host *h);
void disk_host_entries(struct disk_host *h, struct home_entries *out);

/* ---- host_list.c */
int disk_list(struct disks *s, disks_list_done *done, void *arg);

/* ---- host_socket.c */
/* Sends or receives all bytes on a socket. Before each wait, which lasts look_ms at most, may_wait
 * is told how long no byte has moved. Returns 0, VI_ECANCELED if it says no, or VI_EIO. */
int disk_socket_pass(int fd, bool sends, void *data, size_t len, int look_ms,
                     bool (*may_wait)(void *arg, vi_time silence), void *arg);

/* ---- host_found.c; any thread may call these */
bool disk_found_get(struct disk_host *h, const struct vi_id *id, struct disk_record *out);
void disk_found_forget(struct disk_host *h, const struct vi_id *id);
void disk_found_guests(struct disk_host *h, const struct hv_guest *guests, unsigned n);
/* Completes a list, which has room for DISKS_MAX. Call it with store_lock. */
void disk_found_list(struct disk_job *j);

/* ---- host_rebind.c */
int disk_rebind(struct disks *s, const struct vi_id *id, hv_done *done, void *arg);

/* ---- host_use.c */
/* Reviews all copies, and rests the idle ones. A job that does so needs disk_uses_note_copies()
 * before it is submitted: any later copy then looks its disk up after that job. */
void disk_uses_tend(struct disk_host *h);
void disk_uses_note_copies(struct disk_host *h);
/* Submits such a job. */
void disk_uses_tend_soon(struct disk_host *h);
/* Call it with store_lock before a true copy is read for another host or a backup. copied: it has a
 * mirror already. */
int disk_host_check_source(struct disk_host *h, const struct disk_record *r, bool copied, char *why,
                           size_t cap);

/* ---- host_threads.c */
void *disk_way_run_mirror(void *way);
void *disk_way_run_serve(void *way);
void *disk_way_run_move(void *way); /* in host_move.c */
void disk_way_tell_end(struct disk_way *w, int err, const char *why);
/* disk_source.told of a mirror. */
void disk_way_told(void *way, uint64_t in_sync, uint64_t to_copy);

/* ---- host_history.c */

/* Sets what the copy knows of snapshots. Call it with store_lock. */
void disk_way_find_history(struct disk_way *w);
/* In a mirror's thread: tells the store if its copy has met a failure of this host's storage. */
void disk_way_note_failure(const struct disk_way *w);

/* ---- host_copy.c */
int disk_way_move(struct disks *s, const struct vi_id *move, const struct vi_id *id, bool forced,
                  disks_progress *progress, hv_done *done, void *arg);
int disk_way_salvage(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                     int hashes, disks_progress *progress, disks_lost *lost, hv_done *done,
                     void *arg);
int disk_way_mirror(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                    int hashes, disks_progress *progress, hv_done *done, void *arg);
int disk_way_serve(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                   int hashes, hv_done *done, void *arg);
int disk_way_finish(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                    hv_done *done, void *arg);
int disk_way_unmirror(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                      hv_done *done, void *arg);
int disk_way_complete(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                      hv_done *done, void *arg);
int disk_way_standby_mirror(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                            int fd, int signs, disks_progress *progress, hv_done *done, void *arg);
int disk_way_standby_serve(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                           int fd, int signs, hv_done *done, void *arg);
/* Asks the job's mirror to finish, or to hold if it is a standby's. */
void disk_way_conclude(struct disk_job *j, bool standby);
/* Carries out DISK_STEP_SWITCH. */
void disk_way_switch(struct disk_job *j);
/* Returns the running successor, or NULL. The next two return it only if it is alone. */
struct disk_way *disk_way_of_successor(struct disk_host *h, const struct vi_id *id);
/* Returns the running mirror of any kind, or NULL. */
struct disk_way *disk_way_of_source(struct disk_host *h, const struct vi_id *id);
/* Returns the running mirror or serve of a standby copy, or NULL. */
struct disk_way *disk_way_of_standby(struct disk_host *h, const struct vi_id *id, bool serves);
/* Ends a running copy, and then calls go. */
void disk_way_stop_then(struct disk_way *w, struct disk_job *j, void (*go)(struct disk_job *j));
bool disk_way_running(struct disk_host *h, const struct vi_id *id);
/* Ends the copy of the disk that the job's handover is making, if there is one, and then calls go.
 * Another handover's copy isn't touched. With `alone` the job then fails with VI_ESTATE. Without it
 * the job continues, since the store knows which handover the disk belongs to. */
void disk_way_end_then(struct disk_job *j, bool alone, void (*go)(struct disk_job *j));
void disk_way_forget(struct disk_host *h, const struct vi_id *id); /* unless it is running */
void disk_ailing_forget(struct disk_host *h, const struct vi_id *id);
void disk_ways_look(struct disk_host *h); /* handles what the copies' threads have reported */
void disk_ways_late(struct disk_host *h); /* checks the deadlines of complete() */
/* Ends the copies of disks that another program may have written to. */
void disk_ways_check_foreign(struct disk_host *h);
void disk_ways_stop(struct disk_host *h);
void disk_ways_free(struct disk_host *h);

int disk_standby_place(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                       const char *name, uint64_t sectors, uint64_t generation, const char *wish,
                       hv_done *done, void *arg);
int disk_standby_step(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                      enum disk_step step, hv_done *done, void *arg);
/* Makes the standby copy of a serve whose disk has failed an old one, and then answers its job. */
void disk_standby_failed(struct disk_job *j, const char *why);

/* ---- host_set.c, host_backup.c, host_restore.c */
int disk_backup(struct disks *s, const struct disk_set *set, int fd, disks_progress *taken,
                hv_done *done, void *arg);
int disk_restore(struct disks *s, const struct disk_set *set, int fd, hv_done *done, void *arg);
/* Is the disk being restored, or else being backed up? */
bool disk_in_set(struct disk_host *h, const struct vi_id *id, bool restored);
/* Has the disk's backup end soon. */
void disk_backup_give_way(struct disk_host *h, const struct vi_id *id);

/* ---- host_snaps.c */
int disk_snapshot(struct disks *s, const struct snap_order *order, hv_done *done, void *arg);
int disk_snapshots(struct disks *s, disks_snaps_done *done, void *arg);
/* Has it a snapshot that is taken, but that a copy which begins now wouldn't find? */
bool disk_awaits_commit(const struct disk_host *h, const struct vi_id *id);
bool disk_snaps_concern(const struct snap_session *s, const struct vi_id *disk);
bool disk_rolls_back(struct disk_host *h, const struct vi_id *id);
/* Ends the sessions that have waited too long, or all idle ones when the host closes. */
void disk_snaps_expire(struct disk_host *h);

/* ---- host_grow.c */
int disk_grow(struct disks *s, const struct vi_id *id, uint64_t sectors, hv_done *done, void *arg);

/* ---- host_lend.c */
int disk_lend(struct disks *s, int fd, hv_done *done, void *arg);

/* ---- host_make.c */
int disk_make_convert(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                      const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                      void *arg);
int disk_make_create(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                     const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                     void *arg);
int disk_make_adopt(struct disks *s, const struct vi_id *id, const char *name, const char *path,
                    hv_done *done, void *arg);
int disk_make_revive(struct disks *s, const struct vi_id *id, hv_done *done, void *arg);
int disk_make_set_worth(struct disks *s, const struct vi_id *id, enum disk_worth worth,
                        hv_done *done, void *arg);
bool disk_being_made(struct disk_host *h, const struct vi_id *id);
void disk_makings_look(struct disk_host *h); /* reports the progress */

#endif
