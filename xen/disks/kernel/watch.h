/* Hears of the writes to a block device that somebody else uses, without touching the device.
 *
 * A write is heard of when it is queued, not when it is done. Completions can't be relied on: the
 * device mapper reports only a part of a request that it has split, and a loop device none. */
#ifndef XEN_DISK_WATCH_H
#define XEN_DISK_WATCH_H

#include "xen/disks/disk.h"

struct watch;

/* VI_EUNSUPPORTED: this kernel doesn't let that be done. */
int watch_open(struct watch **out, const char *device, uint64_t sectors, char *why, size_t cap);
/* w may be NULL. */
void watch_close(struct watch *w);
/* Calls `written` for each region with a write that was queued since the call before. After VI_EIO
 * some are missing. */
int watch_take(struct watch *w, void (*written)(void *arg, uint64_t region), void *arg, char *why,
               size_t cap);

#endif
