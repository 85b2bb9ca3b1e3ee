/* The record of one disk's lasting snapshot, and the orders for snapshots. Pure. */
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
    /* The `by` of the copy that it has arrived for. When an arriving copy becomes the
     * true one, snapshots with another become Violin's own: the guest no longer has them. */
    struct vi_id by;
    struct vi_id guest;
    uint32_t disks;  /* that the guest had */
    uint32_t guests; /* in an environment's snapshot; 0: it is one guest's */
};

/* A base is a snapshot of Violin's own that a receiver has as a restore point. Its `guest` is that
 * host. */
#define SNAP_FOR_RECEIVER UINT32_MAX /* its `guests` */
#define SNAP_BASES        6          /* of one disk */

static inline bool snap_is_base(const struct disk_snap *snap)
{
    return !snap->name[0] && snap->guests == SNAP_FOR_RECEIVER;
}

#define SNAP_PARTS     256 /* disks of one order */
#define SNAP_SESSION_S 120 /* for which a host waits for the next step, unless it is frozen */

/* A guest's requests wait no longer for a snapshot. Linux gives a SCSI, ATA or NVMe disk 30 s. */
#define SNAP_WAIT_MOST_S 25

/* The first four take a snapshot, in this order. */
enum snap_step {
    SNAP_PREPARE, /* checks the disks, and makes space */
    SNAP_FREEZE,  /* no request to them is done any more, for some seconds */
    SNAP_TAKE,    /* is answered at once; each disk goes on when it has its snapshot */
    SNAP_COMMIT,  /* fails unless each was frozen until then */
    SNAP_UNDO,    /* after any of these */
    SNAP_REMOVE,
    SNAP_CHECK, /* whether a rollback can be done */
    SNAP_ROLL_BACK
};

/* Such a step needs only the `id` of its SNAP_PREPARE. */
static inline bool snap_step_follows(enum snap_step step)
{
    return step > SNAP_PREPARE && step <= SNAP_UNDO;
}

struct snap_order {
    enum snap_step step;
    struct vi_id id;
    char name[SNAP_NAME];
    uint32_t guests;
    unsigned n;
    struct snap_part {
        struct vi_id guest, disk;
    } part[SNAP_PARTS];
};

/* [A-Za-z0-9_.-], beginning with a letter or digit */
bool snap_name_ok(const char *name);
/* Returns the text's length, or VI_EINVAL. */
int snap_encode(const struct disk_snap *snap, char out[SNAP_TEXT]);
bool snap_decode(struct disk_snap *snap, const char *text, size_t len);

#endif
