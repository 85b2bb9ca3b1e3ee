/* Reads what LVM prints about its settings and a group's volumes. Pure. */
#ifndef XEN_DISK_LVM_PARSE_H
#define XEN_DISK_LVM_PARSE_H

#include "xen/disks/pool/budget.h"

struct lvm_settings {
    /* A device must pass both `filter` and `global_filter`. This names one that the operator hasn't
     * set, so that it can be set without letting any device in. NULL: there is none. */
    const char *unused_filter;
    unsigned threshold; /* as in struct pool_group */
};

/* Takes what `lvm config` prints. */
struct lvm_settings lvm_parse_settings(const char *text);

/* For `lvs -o`, in sectors. Only the last one can be empty. */
#define LVM_LISTED_FIELDS                                                                          \
    "vg_extent_size,vg_mda_size,vg_mda_free,vg_missing_pv_count,lv_size,lv_attr,lv_name,pool_lv"

/* It begins as zeros. */
struct lvm_listing {
    uint64_t extent, reserved; /* sectors; no extent: nothing was listed */
    struct pool_group group;
};

/* Adds one line of such a list. `pool` is a name without its group. */
void lvm_parse_volume(struct lvm_listing *l, const char *line, const char *pool);

#endif
