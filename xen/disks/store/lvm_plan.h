/* Chooses how a new volume of LVM is laid out, so that it keeps most of its disk's properties. */
#ifndef XEN_DISK_LVM_PLAN_H
#define XEN_DISK_LVM_PLAN_H

#include "xen/disks/store/home.h"

#define LVM_DRIVES_MAX 64 /* further physical volumes of a group aren't counted */

struct lvm_plan {
    char pool[DISK_PATH]; /* "": the volume isn't thin */
    unsigned legs;        /* more than one: it is a RAID 1 */
    unsigned of_drives;   /* the properties that a drive must have to be used */
    uint64_t extent;      /* sectors */
    unsigned n_drives;
    struct lvm_drive {
        char path[DISK_PATH];
        uint64_t free;
        unsigned properties;
    } drives[LVM_DRIVES_MAX];
};

/* Returns as volume_fits(). */
int lvm_plan(struct lvm_plan *p, const char *group, const struct home_need *need);
/* `size` is as lvcreate takes it. */
int lvm_create(const struct lvm_plan *p, const char *group, const char *name, const char *size,
               char *why, size_t cap);
/* Plans plain extents for an active volume, on the drives that keep its properties. */
int lvm_plan_growth(struct lvm_plan *p, const struct disk_home *volume, const char *group,
                    char *why, size_t cap);
/* Enlarges an active volume, but only onto drives that keep its properties. */
int lvm_extend(const struct disk_home *volume, const char *group, uint64_t sectors, char *why,
               size_t cap);

#endif
