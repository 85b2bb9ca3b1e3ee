/* Keeps Xen's refusal of a second guest on a disk working when Violin's device lies on that disk.
 *
 * Xen's `block` script compares a new disk's device number with the `physical-device` of each entry
 * backend/vbd/DOMID/ANY in xenstore (`check_sharing`). It doesn't know that two devices show the
 * same bytes. So a guest gets a further entry, an *alias*, for each other layer of its disks.
 *
 * An alias has only `physical-device` and `mode`. Linux makes no device of an entry without `state`
 * (`xenbus_probe_node`), and libxl lists disks below /libxl. The script ignores the entries of a
 * domain that is gone (`same_vm`). So aliases work while no agent runs, and end with their guest.
 */
#ifndef XEN_DISK_ALIASES_H
#define XEN_DISK_ALIASES_H

#include "xen/disks/aliases/layers.h"

/* Gives each guest the aliases that it needs now, and removes the others. Any thread may call it.
 * Returns a vi_err, or how many disks still wait for their script, and so need another call.
 * *used, unless that is NULL, is replaced by the layers that it has gone by. */
int aliases_update(struct host_layers *used);

/* A thread that does so whenever a guest's disks or Violin's devices change, in aliases_watch.c.
 * The event loop would be too late: it stands still while libxl builds a large guest. */
struct aliases_watch;
/* NULL: xenstore doesn't answer, or no thread or descriptor is left. */
struct aliases_watch *aliases_watch_start(void);
/* The aliases stay. w may be NULL. */
void aliases_watch_stop(struct aliases_watch *w);

#endif
