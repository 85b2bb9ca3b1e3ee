/* Disks that come from a backup. Each is written as a draft with a random id, so whatever the host
 * has of that disk is untouched until all drafts are whole. A crash leaves nothing of a draft in
 * the folder, and a partial old copy of one at a home. The rules of store.h hold. */
#ifndef XEN_DISK_STORE_RESTORE_H
#define XEN_DISK_STORE_RESTORE_H

#include "xen/disks/disks.h"
#include "xen/disks/store/store.h"

/* Makes the draft for the set's i-th disk. A new volume may have any bytes. */
int disk_store_draft(struct disk_store *s, const struct disk_set *set, unsigned i,
                     const struct home_entries *entries, struct disk_record *draft, char *why,
                     size_t cap);
/* The draft of a disk with an origin has no bytes before these two steps. */
int disk_store_reserve_clones(struct disk_store *s, const struct disk_set *set,
                              const struct disk_record *drafts, char *why, size_t cap);
int disk_store_clone_into(struct disk_store *s, struct disk_record *draft,
                          const struct vi_id *origin, char *why, size_t cap);
/* Makes the drafts the set's true copies: all or none. */
int disk_store_settle_drafts(struct disk_store *s, const struct disk_set *set,
                             const struct home_entries *entries, const struct disk_record *drafts,
                             char *why, size_t cap);
/* Call it for each draft in the end, settled or not. */
void disk_store_drop_draft(struct disk_store *s, const struct disk_record *draft);
/* Another host has restored that disk: sets its old copy aside here, as settling does there. */
int disk_store_orphan(struct disk_store *s, const struct vi_id *id, char *why, size_t cap);

#endif
