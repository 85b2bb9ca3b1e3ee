/* What verify() of disks.h is asked, and what it finds. README.md has the steps. */
#ifndef XEN_DISK_VERIFY_H
#define XEN_DISK_VERIFY_H

#include "xen/disks/disk.h"

#define VERIFY_BLOCK      (DISK_BLOCK / DISK_SECTOR)
#define VERIFY_PIECE_MOST ((64 << 20) / DISK_SECTOR)
#define VERIFY_FINDINGS   48

/* A set of the two copies. */
enum verify_side { VERIFY_NEITHER, VERIFY_PRIMARY, VERIFY_STANDBY, VERIFY_BOTH };

struct verify_order {
    struct disk_range piece; /* whole blocks, unless it ends with the disk */
    enum verify_side wrong;  /* by the operator's word; never both */
};

struct verify_finding {
    struct disk_range range;
    enum verify_side unreadable;
    enum verify_side repaired; /* neither: the copies still differ */
};

struct verify_result {
    uint64_t sectors; /* of the piece's beginning that were compared; at least one */
    uint64_t empty;   /* those of them that were zeros, and weren't sent */
    bool stopped;     /* the guest's requests had to wait */
    unsigned n;
    struct verify_finding found[VERIFY_FINDINGS]; /* in order */
};

#endif
