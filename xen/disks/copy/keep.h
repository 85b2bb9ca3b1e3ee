/* How a standby copy keeps the operator's snapshots of its disk. README.md has the steps.
 *
 * A question travels as a DISK_HISTORY. Under a hold the kernel has the stream, and can only read
 * and write. Then the question is written to a sector behind the disk's end, and the answer is the
 * first byte that is read from there. */
#ifndef XEN_DISK_KEEP_H
#define XEN_DISK_KEEP_H

#include "xen/disks/disk.h"
#include "xen/disks/snap.h"

#define KEEP_AT                                                                                    \
    DISK_SECTOR /* bytes behind the disk's end; the sector before is DISK_KNOWS_SWITCH's */
#define KEEP_SIZE (2 + SNAP_TEXT)

_Static_assert(KEEP_SIZE < DISK_SECTOR, "a DISK_HISTORY brings less than a sector");

/* The numbers are sent. */
enum keep_verb {
    /* The guest is frozen, so both copies are equal: take this snapshot before the next request. It
     * stays a draft. The source doesn't wait for the answer. */
    KEEP_DRAFT = 1,
    KEEP_ONE,    /* the disk has this snapshot; is it there, too? */
    KEEP_NO_MORE /* it has no others than were named since the last such question */
};

struct keep_question {
    enum keep_verb verb;
    /* For KEEP_ONE: the draft was asked for before the guest went on, and so is this snapshot. For
     * KEEP_NO_MORE: the draft may still become one. */
    bool draft_counts;
    struct disk_snap snap; /* not for KEEP_NO_MORE */
};

/* Both are pure. False: it isn't valid. */
bool keep_encode(const struct keep_question *q, uint8_t out[KEEP_SIZE]);
bool keep_decode(struct keep_question *q, const uint8_t *data, size_t len);

#endif
