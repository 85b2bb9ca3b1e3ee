/* Volumes of LVM and ZFS, through their own programs. The functions are those of home.h. */
#ifndef XEN_DISK_VOLUMES_H
#define XEN_DISK_VOLUMES_H

#include "xen/disks/store/home.h"

/* Returns GROUP/NAME, or ZFS's POOL/NAME. */
const char *volume_name(enum home_kind kind, const char *path);
void volume_group(enum home_kind kind, const char *path, char out[DISK_PATH]);

/* Returns the properties of need->demand.has that a volume in the group of h would keep, and gives
 * h that volume's kind. VI_ENOTFOUND: this host has no such group. VI_EFULL: it has no room. */
int volume_fits(struct disk_home *h, const struct home_need *need);
int volume_make(enum home_kind kind, const char *path, const struct home_need *need, char *why,
                size_t cap);
/* Only for LVM. A thick volume's new sectors have the bytes of removed volumes. */
int volume_extend(const struct disk_home *h, uint64_t sectors, char *why, size_t cap);
/* What only ZFS knows of a zvol. */
unsigned volume_zfs_properties(const char *path);
int volume_rename(enum home_kind kind, const char *from, const char *to, char *why, size_t cap);
int volume_remove(enum home_kind kind, const char *path, char *why, size_t cap);
/* Also one that isn't active. */
bool volume_exists(enum home_kind kind, const char *path);
/* Has a command stalled on its group (stalled.h)? False for a path outside /dev. */
bool volume_is_stalled(const char *path, char *why, size_t cap);
/* In seconds since 1970; 0: not known. */
int64_t volume_made_at(enum home_kind kind, const char *path);
/* Of an LVM volume, it is the one that the device mapper has while the volume is active. */
bool volume_uuid(enum home_kind kind, const char *path, char out[DISK_PATH]);

#endif
