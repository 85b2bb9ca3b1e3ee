/* One slot of the pool's catalog, which has all that a reinstalled host needs to know of a point.
 * Whoever had the pool before may have written anything there. Pure.
 *
 *   8 bytes   "violin#1"
 *   4 bytes   the length of the entry, little-endian
 *   16 bytes  its hash, so that a slot which was written in part counts as empty
 *   the entry */
#ifndef XEN_DISK_CATALOG_SLOT_H
#define XEN_DISK_CATALOG_SLOT_H

#include "xen/disks/point.h"

#define CATALOG_SLOT (64 << 10) /* bytes; a chunk of the pool */
#define CATALOG_HEAD (8 + 4 + VI_ID_SIZE)

struct catalog_entry {
    struct vi_id key; /* names the point's files in the folder */
    struct disk_point point;
    unsigned n_volumes; /* one for each disk, or none in a simulated pool */
    struct catalog_volume {
        char name[DISK_NAME]; /* without its group, which may be renamed */
        struct vi_id identity;
        uint64_t mapped; /* sectors */
    } volume[BACKUP_DISKS_MAX];
    struct point_note note;
};

/* Returns the length, or a vi_err. */
int catalog_slot_encode(const struct catalog_entry *e, uint8_t out[CATALOG_SLOT]);
/* Of all that the slot has, by its first bytes. 0: it is empty. */
size_t catalog_slot_length(const uint8_t head[CATALOG_HEAD]);
/* Returns 0, VI_EPROTO, or VI_EVERSION for the entry of a later release. */
int catalog_slot_decode(struct catalog_entry *e, const uint8_t *slot, size_t len);

#endif
