/* Which areas of a true copy have been written since its standby was lost. README.md has the rules.
 *
 * A *token* is a random number that names one hold, and is never 0. Whatever fails here only means
 * that nothing is known, so that all of the disk is compared. */
#ifndef XEN_DISK_WRITTEN_H
#define XEN_DISK_WRITTEN_H

#include "xen/disks/disk.h"

struct written {
    uint64_t token;         /* of the hold that ended last; 0: nothing is known */
    uint64_t least_sectors; /* so many were written since, by the device's own count */
};

/* The bytes of an area that was written, which are inside the disk. */
typedef void written_area(void *arg, uint64_t at, size_t len);

/* ---- written.c: the kernel counts a device's writes, also while no agent runs */

/* Call it while the device is suspended: the kernel waits for all of its requests otherwise. */
void written_start_counting(const char *device, uint64_t sectors);
/* The device has begun to hold. */
void written_name_hold(const char *device, uint64_t token);
/* A successor is about to hold instead. False: it must not, since the former token still counts. */
bool written_rename_hold(const char *device, uint64_t token);
/* Call it just before a hold is released. Returns its token, or 0 if the copies may differ in other
 * areas than those that are written from now on. */
uint64_t written_restart(const char *device, uint64_t sectors);
/* The disk has stored what was written before written_restart(), so the counts may be used. */
void written_confirm(const char *device, uint64_t token);
/* Something else than the device is going to write to the disk. */
void written_forget(const char *device);
/* Call the first before the device is routed for a copy, and the second afterwards. False: areas
 * may be missing. */
struct written written_since(const char *device, uint64_t sectors);
bool written_each(const char *device, const struct written *since, written_area *each, void *arg);

/* ---- written_plain.c: a simulated guest notes its writes in the file at `path` */

/* Makes the file, if it is missing. Without it nothing is noted. */
void written_plain_count(const char *path);
/* Call it before the disk holds. False: it must not hold. */
bool written_plain_name_hold(const char *path, uint64_t sectors, uint64_t token);
/* Call it before each write. */
void written_plain_add(const char *path, uint64_t at, size_t len);
/* The disk holds, and its standby has every write. */
void written_plain_restart(const char *path);
struct written written_plain_since(const char *path, uint64_t sectors);
bool written_plain_each(const char *path, uint64_t sectors, written_area *each, void *arg);

#endif
