/* Gives a running guest Violin's device in the place of the volume or file below it. Linux's back
 * end is unbound from the paused guest and bound again, and keeps the guest's rings.
 *
 * Both devices lead to the same bytes, so the data is whole at every step. A note beside the back
 * end's keys in xenstore names the new device, until libxl's configuration does. */
#ifndef XEN_DISK_REBIND_H
#define XEN_DISK_REBIND_H

#include "xen/disks/copy/user.h"

/* These two are for struct disk_users. */
int rebind_check(const struct disk_user *u, const char *path, char *why, size_t cap);
int rebind_to(const struct disk_user *u, const char *device, char *why, size_t cap);

/* Connects the disks that an earlier agent has left unbound. Call it before their guests go on. */
void rebind_leftovers(void);

/* Returns whether the guest's configuration names the device now. */
typedef bool rebind_store(void *arg, uint32_t domid, const char *vdev, const char *device);
/* Calls `store` for each disk that was rebound. False: one is left for the next call. */
bool rebind_conclude(rebind_store *store, void *arg);

#endif
