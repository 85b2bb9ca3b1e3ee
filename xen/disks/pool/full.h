/* Gets LVM to make a clone in a pool that is full, or above its autoextend threshold. A clone needs
 * no chunk. Nothing is deleted for it, so a failure costs no data.
 *
 * LVM refuses while the pool is in the mode `out_of_data_space`. The kernel leaves that mode with a
 * new table, and enters it again at the next write that needs a chunk (Linux's
 * drivers/md/dm-thin.c). So the guests' volumes are suspended meanwhile, within the limits of
 * freeze.h.
 *
 * The threshold is in that table, as its low water mark. So another threshold has LVM load a new
 * one, under its own lock. The operator's must be put back: otherwise LVM's next removal leaves a
 * table that is only loaded, and the next `lvextend` of the pool fails halfway. */
#ifndef XEN_DISK_FULL_H
#define XEN_DISK_FULL_H

#include "xen/disks/kernel/freeze.h"
#include "xen/disks/kernel/pool.h"

#define FULL_POOL_THRESHOLD(percent) "activation{thin_pool_autoextend_threshold=" #percent "}"

/* False: the pool needs none of this. Otherwise make the clone with FULL_POOL_THRESHOLD(100), and
 * then call the second. */
bool full_pool_begin(struct freeze *writers, const char *name, const struct pool *pool);
void full_pool_end(struct freeze *writers, const char *name);

#endif
