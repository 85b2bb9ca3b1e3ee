/* Volumes of LVM and ZFS, through their own programs. The functions are those of home.h. */
#ifndef XEN_DISK_VOLUMES_H
#define XEN_DISK_VOLUMES_H

#include "xen/disks/store/home.h"

/* Has the group or pool of h room? A thin volume becomes a plain one if only that has.
 * VI_ENOTFOUND: this host has no such group. VI_EFULL: it has no room. */
int volume_fits(struct disk_home *h, uint64_t sectors, uint64_t used);
int volume_make(enum home_kind kind, const char *path, uint64_t sectors, char *why, size_t cap);
int volume_rename(enum home_kind kind, const char *from, const char *to, char *why, size_t cap);
int volume_remove(enum home_kind kind, const char *path, char *why, size_t cap);
/* Also one that isn't active. */
bool volume_exists(enum home_kind kind, const char *path);
/* In seconds since 1970; 0: not known. */
int64_t volume_made_at(enum home_kind kind, const char *path);
/* Of an LVM volume, it is the one that the device mapper has while the volume is active. */
bool volume_uuid(enum home_kind kind, const char *path, char out[DISK_PATH]);

#endif
