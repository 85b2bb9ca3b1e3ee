/* The snapshots that Violin takes for its copies. The rules of store.h hold. */
#ifndef XEN_DISK_STORE_HISTORY_H
#define XEN_DISK_STORE_HISTORY_H

#include "xen/disks/copy/history.h"
#include "xen/disks/store/store_snaps.h"

/* Can this end of a copy work with snapshots? */
bool disk_history_works(const struct disk_store *s, const struct disk_record *r);
/* Do the operator's snapshots come with this arriving copy? */
bool disk_history_is_wanted(const struct disk_store *s, const struct disk_record *r);
/* Is it a standby copy that can have them? */
bool disk_history_is_kept(const struct disk_store *s, const struct disk_record *r);
/* Are these copies in the pool, with space for a snapshot of each without anything giving way? */
bool disk_history_has_space(const struct disk_store *s, const struct snap_draft *of, unsigned n);

/* Storage of this host has failed a request, so no snapshot from before proves anything. The second
 * counts such calls. Any thread may call these two, without the store's lock. */
void disk_history_note_failure(struct disk_store *s);
unsigned disk_history_failures(const struct disk_store *s);

/* A read of this snapshot has failed. That is remembered until the store closes. */
void disk_history_note_unreadable(struct disk_store *s, const struct disk_snap *snap);
bool disk_history_is_unreadable(const struct disk_store *s, const struct disk_snap *snap);

/* See struct history_store. snap->disk names the copy. */
unsigned disk_history_list(const struct disk_store *s, const struct vi_id *disk,
                           struct disk_snap all[HISTORY_MOST]);
bool disk_history_confirm(struct disk_store *s, const struct disk_snap *snap);
bool disk_history_fits(const struct disk_store *s, const struct vi_id *disk, uint64_t n);
int disk_history_take(struct disk_store *s, struct disk_snap *snap, bool doubtful, char *why,
                      size_t cap);
void disk_history_drop(struct disk_store *s, const struct vi_id *disk, const struct vi_id *id);

/* For a standby copy: KEEP_DRAFT and KEEP_ONE of copy/keep.h. The caller commits or abandons the
 * draft, and abandons it after an error, too. */
int disk_history_draft(struct disk_store *s, struct snap_draft *d, char *why, size_t cap);
bool disk_history_keep(struct disk_store *s, const struct disk_snap *snap);

#endif
