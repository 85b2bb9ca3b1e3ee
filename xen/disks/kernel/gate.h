/* A gate offers discards for a device that refuses them, as a mirror and a snapshot's origin must.
 *
 * If a guest's device doesn't offer them, Xen's back end answers "not supported", and a Linux guest
 * sends none until it reboots. But blkdev_issue_discard() reports success if only a device further
 * down refuses. A discard is a hint, so it may be ignored like that.
 *
 * The device mapper works out what a device offers when that gets its table, and doesn't look below
 * again. So the gate gets its table while the device below is still `linear`. */
#ifndef XEN_DISK_GATE_H
#define XEN_DISK_GATE_H

#include <sys/types.h>

#include "xen/disks/disk.h"

/* Does this host's disk offer discards? */
bool gate_is_needed(dev_t own);
/* Makes the device `inner` on `own`, and the gate on that. The caller then gives `inner` its real
 * table, before anything leads to the gate. *number is the gate's. */
int gate_make(const char *gate, const char *inner, dev_t own, uint64_t sectors, dev_t *number,
              char *why, size_t cap);

#endif
