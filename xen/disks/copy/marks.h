/* A set of a disk's regions, which is emptied round and round in the disk's order. Pure. */
#ifndef XEN_DISK_MARKS_H
#define XEN_DISK_MARKS_H

#include "xen/disks/disk.h"

struct marks {
    uint64_t n; /* regions that are marked */
    uint64_t regions;
    uint64_t next; /* where the search goes on */
    /* All regions from this one on are marked without their bits, so that the first pass over a
     * large disk touches no memory. */
    uint64_t rest;
    uint64_t *bits;
};

/* False: out of memory. */
bool marks_init(struct marks *m, uint64_t sectors);
void marks_free(struct marks *m);
/* Marks the regions of these bytes, which are at least one and inside the disk. */
void marks_add(struct marks *m, uint64_t at, uint64_t len);
/* The region with which marks_take() will begin. Something must be marked. */
uint64_t marks_next(struct marks *m);
/* Clears up to `most` adjacent marks, from *first on. Returns how many; 0: there is none. */
uint64_t marks_take(struct marks *m, uint64_t most, uint64_t *first);

#endif
