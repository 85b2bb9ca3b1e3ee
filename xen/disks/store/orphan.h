/* An old copy whose disk another host has restored gets an id of its own. Only the first bytes
 * change, so it still shows which disk it was a copy of. Pure. */
#ifndef XEN_DISK_ORPHAN_H
#define XEN_DISK_ORPHAN_H

#include <string.h>

#include "xen/disks/store/record.h"

#define DISK_ORPHAN_BYTES 4

static inline bool disk_is_orphan_of(const struct disk_record *r, const struct vi_id *disk)
{
    return r->kind == DISK_OLD && !vi_id_equal(&r->id, disk) &&
           !memcmp(r->id.b + DISK_ORPHAN_BYTES, disk->b + DISK_ORPHAN_BYTES,
                   VI_ID_SIZE - DISK_ORPHAN_BYTES);
}

#endif
