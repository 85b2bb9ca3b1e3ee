/* Extends a thick volume of LVM by extents that were cleared before it gets them. They are set
 * aside in a temporary volume for that. These functions block. */
#ifndef XEN_DISK_LVM_EXTENTS_H
#define XEN_DISK_LVM_EXTENTS_H

#include "xen/disks/store/home.h"

/* Makes the volume at the path `temporary`, in the group of `volume` and on drives that suit it.
 * VI_EUNSUPPORTED: LVM must choose that volume's extents itself, as for stripes and RAID. */
int lvm_extents_set_aside(const struct disk_home *volume, const char *temporary, uint64_t sectors,
                          char *why, size_t cap);
/* Removes the temporary volume, and extends `volume` to `sectors` by the extents that this had. If
 * another program takes them in between, LVM refuses. */
int lvm_extents_hand_over(const char *temporary, const struct disk_home *volume, uint64_t sectors,
                          char *why, size_t cap);

#endif
