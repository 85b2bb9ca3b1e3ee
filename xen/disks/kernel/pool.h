/* The space that thin disks share: a thin pool, or the file system of sparse files. When it runs
 * out, the writes of all their guests fail. So copies leave a reserve. */
#ifndef XEN_DISK_POOL_H
#define XEN_DISK_POOL_H

#include <sys/types.h>

#include "xen/disks/disk.h"

struct pool {
    dev_t id;
    uint64_t free;  /* sectors, without the reserve */
    uint64_t chunk; /* sectors that are allocated at once */
    bool zeroes;    /* new chunks */
    /* Only of a thin pool. */
    bool works; /* it has neither failed nor become read-only */
    bool has_metadata_snapshot;
    uint64_t size, used, metadata_size, metadata_used; /* sectors */
    uint64_t transaction; /* LVM raises it when a volume comes or goes */
};

/* False: it is no active thin pool. */
bool pool_of_device(struct pool *p, dev_t device);
/* False: the path has neither a thin volume nor a file or directory. */
bool pool_of_path(struct pool *p, const char *path);
/* The `id` of a thin volume's pool, and whether a device is either. Only these two don't wait for a
 * pool whose storage stalls. They know only LVM's devices. */
bool pool_id_of(dev_t volume, dev_t *id);
bool pool_is_thin(dev_t device);
/* The sectors that a thin volume maps. False: it is none, or its pool has failed. */
bool pool_mapped(const char *volume, uint64_t *sectors);
/* The sector of their drive at which the metadata of a thin volume's pool begin. It is 0 if they
 * don't lie on a drive directly, as with LVM's RAID. */
bool pool_metadata_at(const char *volume, uint64_t *sector);
/* Is it a thin volume whose pool is down to its reserve? fd is open on it, or -1. */
bool pool_is_exhausted(const char *path, int fd);
/* What is left of a thin pool's free sectors beside its reserve. */
uint64_t pool_usable(uint64_t size, uint64_t unused);

#endif
