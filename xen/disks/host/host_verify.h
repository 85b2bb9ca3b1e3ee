/* verify() of disks.h, and what other work must do about it. */
#ifndef XEN_DISK_HOST_VERIFY_H
#define XEN_DISK_HOST_VERIFY_H

#include "xen/disks/disks.h"

struct disk_host;
struct disk_way;

int disk_verify(struct disks *s, const struct vi_id *id, const struct verify_order *order,
                disks_verified *done, void *arg);

/* A mirror's thread calls it before it ends its copy. */
void disk_verify_let_go(struct disk_way *w);
/* Whoever suspends a guest's device calls it first, in a thread of its own. No further stop begins
 * while the disk has a backup or a successor, or is frozen for a snapshot. */
void disk_verify_await(struct disk_host *h, const struct vi_id *id);
/* Simulated guests don't write meanwhile. */
bool disk_verify_stops(struct disks *s, const struct vi_id *id);

#endif
