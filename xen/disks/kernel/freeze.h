/* Suspends guests' devices together, for a limited time. A process of its own resumes them if the
 * caller dies, or doesn't thaw the next one in time. */
#ifndef XEN_DISK_FREEZE_H
#define XEN_DISK_FREEZE_H

#include "xen/disks/disk.h"

#define FREEZE_MS 8000

struct freeze {
    /* From the caller. */
    char (*devices)[DISK_NAME];
    unsigned n;

    unsigned thawed;
    int watchdog, socket; /* a process; 0: none */
};

/* A device that holds may wait for its release, so don't call it with the store's lock. */
int freeze_begin(struct freeze *f, char *why, size_t cap);
/* Resumes the next device. False: it hasn't been suspended all the time. */
bool freeze_thaw_next(struct freeze *f);
/* Resumes the rest. Call it in any case. */
void freeze_end(struct freeze *f);

#endif
