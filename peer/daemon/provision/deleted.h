/* The disks of guests that a job has removed, as a shrink does. Their stale copies go, too. The
 * host that had the primary copy remembers such a disk for an hour, and the others ask it. */
#ifndef PEER_PROVISION_DELETED_H
#define PEER_PROVISION_DELETED_H

#include "peer/daemon/provision/core.h"

struct daemon;

/* core_disks.c */
bool provision_disk_was_deleted(const struct provision *m, vi_time now, const struct vi_id *disk);
/* A restore uses the id again. */
void provision_disk_restored(struct provision *m, const struct vi_id *disk);

/* disks.c: removes this host's stale copy, if `env remove` would. */
void provision_disk_sweep(struct daemon *d, const struct vi_id *disk);
/* A guest has left before its first start. Removes the stale copies of the disks that were made for
 * it, which have nothing but their images. */
void provision_disk_left_unused(struct daemon *d, const struct vi_id *guest);
/* Before a stale copy is revived: a sweep goes by a list that may still show it as stale. */
void provision_disk_keep(struct daemon *d, const struct vi_id *disk);

#endif
