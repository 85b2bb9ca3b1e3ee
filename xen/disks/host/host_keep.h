/* Gives a standby copy the operator's snapshots of its disk, by the questions of copy/keep.h. */
#ifndef XEN_DISK_HOST_KEEP_H
#define XEN_DISK_HOST_KEEP_H

#include "xen/disks/store/store_snaps.h"

struct disk_host;
struct disk_way;

/* ---- the guest's host: host_keep.c */

/* What the store's thread and a mirror's thread share, under the host's lock. */
struct keep_source {
    struct disk_way *next; /* among the host's `keepers` */
    unsigned n;
    struct disk_snap snaps[SNAPS_A_DISK];
    unsigned changes, told; /* how often these have changed, and when the standby last heard */
    unsigned kept;          /* how many of them it had then */
    vi_time again_at;       /* when a standby that was busy is told again, or 0 */

    bool holds;
    struct disk_snap draft;
    enum { DRAFT_NONE, DRAFT_DUE, DRAFT_SENT, DRAFT_COUNTS } draft_is;
    bool draft_is_open; /* its snapshot is neither committed nor undone */
};

/* Call these four with store_lock. The first is for a mirror to a standby that begins. */
void keep_begin(struct disk_way *w);
/* The disk is frozen, and has just got this snapshot. It waits briefly for the mirror's thread.
 * *hurries: an earlier disk of this snapshot has waited in vain. */
void keep_draft(struct disk_host *h, const struct disk_snap *snap, bool *hurries);
/* The snapshot `id` was committed, undone or removed. */
void keep_changed(struct disk_host *h, const struct vi_id *disk, const struct vi_id *id);
/* How many snapshots the standby has for which the disk holds. */
unsigned keep_count(struct disk_host *h, const struct vi_id *disk);

/* Waits, for some seconds at most, until the standbys have heard of all changes to these disks.
 * Call it without store_lock: two hosts may stand by for each other. */
void keep_await(struct disk_host *h, const struct snap_order *o);
/* In the mirror's thread: when it begins to hold, and whenever its copy is whole. */
void keep_holds(struct disk_way *w);
void keep_tend(struct disk_way *w);
/* In the loop's thread, when any copy has ended. */
void keep_end(struct disk_way *w);

/* ---- the standby, in its serve's thread: host_keep_serve.c */

struct keep_standby {
    bool can;        /* its copy is in the pool */
    bool has_former; /* snapshots of which this mirror hasn't said yet whether they remain */
    bool caught_up;  /* so the guest's writes may wait for an answer */
    bool is_busy;    /* the latest question didn't get the store */
    bool missed_one; /* `named` is incomplete */
    struct snap_draft draft; /* without a name if there is none */
    unsigned n;
    struct vi_id named[SNAPS_A_DISK];
};

/* disk_target.keep */
bool keep_answer(void *way, const struct keep_question *q);
void keep_caught_up(struct disk_way *w);
/* Makes up for a keep_caught_up() that didn't get the store. Call it in a turn; it may pass. */
void keep_drop_former(struct disk_way *w);
/* In the loop's thread, when the serve has ended. */
void keep_drop_draft_later(struct disk_way *w);

#endif
