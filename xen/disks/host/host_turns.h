/* Turns at the store: whoever waits for LVM or ZFS with store_lock lets other disks' work pass.
 *
 * The holder is then in the middle of an operation, and has pointers to records. So work may pass
 * only if it adds, removes and moves no record, changes no volume, and is about one disk that the
 * holder leaves alone. That is all which a running or starting guest waits for: the release of its
 * writes, a failover, the last steps of a migration, and its device. Lists pass, too.
 *
 * For any other job that doesn't need the command's group, the holder gives up after TURN_LONG.
 *
 * Jobs pass in the holder's thread, and other threads by disk_turn_join(). One passes at a time,
 * and the holder goes on only after it. Whoever takes store_lock directly lets nothing pass. */
#ifndef XEN_DISK_HOST_TURNS_H
#define XEN_DISK_HOST_TURNS_H

#include <pthread.h>
#include <stdbool.h>

#include "peer/base/id.h"
#include "xen/disks/kernel/waiting.h"

/* A list waits so long for the work before it. A command that takes longer is named in it. */
#define TURN_LONG (10 * VI_SEC)

struct disk_host;
struct disk_job;

enum disk_passing {
    PASSES_NEVER,
    PASSES_AT_ONCE,
    PASSES_UNLESS_AT_HOME, /* there it would rename its disk */
    PASSES_AS_LIST         /* it changes nothing */
};

struct disk_turns {
    /* What the holder works on. */
    const struct disk_job *job; /* may be NULL */
    struct vi_id disk;

    pthread_mutex_t lock;          /* whoever passes has it; it protects what follows */
    const struct awaited *awaited; /* NULL: nothing may pass now */
    bool passing;                  /* whoever uses the store may read these two */
    struct vi_id passer;           /* its disk */
};

/* Take store_lock, for work on a job's disks or on one disk. The holder may also remove stale
 * copies and snapshots that give way, and rename copies. */
void disk_turn_begin(struct disk_host *h, const struct disk_job *job);
void disk_turn_begin_for(struct disk_host *h, const struct vi_id *disk);
/* The same, but it gives up after a moment. */
bool disk_turn_try_for(struct disk_host *h, const struct vi_id *disk);
/* For work that may pass. It gets store_lock, or passes its holder. until: a boot time, or 0 for no
 * limit. False: it has got neither. */
bool disk_turn_join(struct disk_host *h, const struct vi_id *disk, vi_time until);
/* After any of these. */
void disk_turn_end(struct disk_host *h);

/* Nothing passes during the rest of this turn. */
void disk_turn_keep(struct disk_host *h);
/* For a list that passes: is the holder working on this disk? */
bool disk_turn_concerns(const struct disk_host *h, const struct vi_id *disk);

#endif
