/* Lasting snapshots of a host's copies: read-only thin volumes, or files for simulated guests. The
 * rules of store.h hold, and README.md has the files.
 *
 * Equal `disk` and `id` mean equal bytes, on any host. A snapshot goes with its copy's record. Each
 * has its whole size reserved, but Violin's own give way unless they are open. */
#ifndef XEN_DISK_STORE_SNAPS_H
#define XEN_DISK_STORE_SNAPS_H

#include "xen/disks/snap.h"
#include "xen/disks/store/store.h"

/* Oldest first. A pointer is valid until the store is changed. */
const struct disk_snap *disk_snap_at(const struct disk_store *s, unsigned i);
const struct disk_snap *disk_snap_find(const struct disk_store *s, const struct vi_id *disk,
                                       const struct vi_id *id);
/* How many of a disk's are the operator's. */
unsigned disk_snaps_named(const struct disk_store *s, const struct vi_id *disk);
/* Proves that it is the recorded volume, and read-only. Whoever opens the path keeps it. */
int disk_snap_path(const struct disk_store *s, const struct disk_snap *snap,
                   char path[DISK_PATH * 2], char *why, size_t cap);
/* The volume of one that is open goes later. */
int disk_snap_remove(struct disk_store *s, const struct vi_id *disk, const struct vi_id *id,
                     char *why, size_t cap);
/* Replaces the record of the one with this `disk` and `id`. */
int disk_snap_relabel(struct disk_store *s, const struct disk_snap *as, char *why, size_t cap);
/* The disk's other snapshots are no longer the operator's. A guest may be waiting, so their volumes
 * go only at the next disk_store_refresh(). */
void disk_snaps_keep_only(struct disk_store *s, const struct vi_id *disk, const struct vi_id *ids,
                          unsigned n);

/* A snapshot that is being made. A crash leaves nothing of it. */
struct snap_draft {
    struct disk_snap snap;    /* from the caller */
    bool doubtful;            /* likewise: it may differ from its namesakes on other hosts */
    struct disk_record bytes; /* for disk_store_bytes() */
};

/* Checks that the copies can have these snapshots, and makes space for all. It sets each `sectors`
 * and `taken` that is 0. */
int disk_snaps_prepare(struct disk_store *s, struct snap_draft *drafts, unsigned n, char *why,
                       size_t cap);
/* Gives a draft its copy's present bytes. For one instant of several, see freeze.h. */
int disk_snap_take(struct disk_store *s, struct snap_draft *d, char *why, size_t cap);
/* Records all or none. After a crash that holds for those with the same `id` and `guest`. */
int disk_snaps_commit(struct disk_store *s, const struct snap_draft *drafts, unsigned n, char *why,
                      size_t cap);
/* Removes what wasn't committed. */
void disk_snaps_abandon(struct disk_store *s, const struct snap_draft *drafts, unsigned n);

/* Replaces the bytes of all these copies by clones of their snapshots `id`, or of none, also after
 * a crash. They keep their sizes, and lose their devices. VI_EAGAIN: one holds. */
int disk_store_roll_back(struct disk_store *s, const struct vi_id *disks, unsigned n,
                         const struct vi_id *id, char *why, size_t cap);
/* Changes nothing, and overlooks holds. */
int disk_store_may_roll_back(struct disk_store *s, const struct vi_id *disks, unsigned n,
                             const struct vi_id *id, char *why, size_t cap);

#endif
