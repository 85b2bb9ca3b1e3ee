/* The record of one disk's lasting snapshot. Pure. */
#ifndef XEN_DISK_SNAP_H
#define XEN_DISK_SNAP_H

#include "peer/base/id.h"

#define SNAP_NAME    41   /* with its NUL */
#define SNAP_TEXT    400  /* a record, with its NUL */
#define SNAPS_A_DISK 16   /* of the operator's */
#define SNAPS_MAX    4096 /* on one host */

struct disk_snap {
    struct vi_id disk;
    struct vi_id id;      /* random, and the same for all disks of one instant */
    char name[SNAP_NAME]; /* the operator's; "": it is Violin's own */
    uint64_t sectors;
    uint64_t taken; /* microseconds since 1970; it rises among a disk's snapshots */
    /* The `by` of the copy that it has arrived for. When an arriving or standby copy becomes the
     * true one, snapshots with another become Violin's own: the guest no longer has them. */
    struct vi_id by;
    struct vi_id guest;
    uint32_t disks;  /* that the guest had */
    uint32_t guests; /* in an environment's snapshot; 0: it is one guest's */
};

/* [A-Za-z0-9_.-], beginning with a letter or digit */
bool snap_name_ok(const char *name);
/* Returns the text's length, or VI_EINVAL. */
int snap_encode(const struct disk_snap *snap, char out[SNAP_TEXT]);
bool snap_decode(struct disk_snap *snap, const char *text, size_t len);

#endif
