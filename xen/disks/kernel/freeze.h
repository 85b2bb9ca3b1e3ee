/* Suspends guests' devices together, for a limited time. A process of its own resumes them if the
 * caller dies, or doesn't thaw them in time. */
#ifndef XEN_DISK_FREEZE_H
#define XEN_DISK_FREEZE_H

#include "peer/base/clock.h"
#include "xen/disks/disk.h"
#include "xen/disks/snap.h"

#define FREEZE_MS 8000 /* for each device; if any is in use, all together get SNAP_WAIT_MOST_S */

struct freeze {
    /* From the caller. */
    char (*devices)[DISK_NAME];
    /* Instead of these: thin volumes. Their writes that wait for space are put back, not awaited.
     */
    char (*volumes)[DISK_PATH];
    unsigned n;

    unsigned thawed;
    vi_time until;        /* the boot time at which all go on */
    int watchdog, socket; /* a process; 0: none */
};

/* A device that holds may wait for its release, so don't call it with the store's lock. */
int freeze_begin(struct freeze *f, char *why, size_t cap);
/* Resumes the next device. False: it hasn't been suspended all the time. */
bool freeze_thaw_next(struct freeze *f);
/* Resumes the rest. Call it in any case. */
void freeze_end(struct freeze *f);

#endif
