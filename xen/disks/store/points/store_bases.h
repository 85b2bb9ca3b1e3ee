/* The snapshots that a source keeps for its receivers: see snap_is_base(). They give way like all
 * of Violin's own. The rules of store.h hold. */
#ifndef XEN_DISK_STORE_BASES_H
#define XEN_DISK_STORE_BASES_H

#include "xen/disks/store/store_snaps.h"

unsigned disk_bases_count(const struct disk_store *s, const struct vi_id *disk);
/* The one with this id, if it is that receiver's and known to have kept its bytes. */
const struct disk_snap *disk_base_find(struct disk_store *s, const struct vi_id *disk,
                                       const struct vi_id *receiver, const struct vi_id *id);
/* Removes the receiver's others. `id` may be zero. */
void disk_bases_keep_only(struct disk_store *s, const struct vi_id *disk,
                          const struct vi_id *receiver, const struct vi_id *id);
/* Removes the oldest if the disk can't have one more. */
void disk_bases_make_place(struct disk_store *s, const struct vi_id *disk);
/* Removes those whose receivers haven't come back for a month. */
void disk_bases_expire(struct disk_store *s);

#endif
