/* The thin pool of `disk-pool` and its volumes, through LVM's programs. A volume is named by its
 * path. These block, and return 0 or a vi_err with a sentence in why. */
#ifndef XEN_DISK_THIN_H
#define XEN_DISK_THIN_H

#include "peer/base/clock.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/pool/lvm_parse.h"

struct thin_pool {
    struct pool_setting setting;
    struct pool kernel; /* at the last look */
    /* What LVM has listed, and what was made here since. */
    struct lvm_listing listed;
    uint64_t transaction;
    vi_time list_again; /* 0: at the next look */

    vi_time listing_took, creation_took; /* the latest; 0: there was none */
    char complaint[POOL_SENTENCE];       /* as in struct pool_budget */
    vi_time complaint_until;
    vi_time archive_again;
};

/* Asks LVM only if volumes have gone, if others have made some, or at `list_again`. */
struct pool_budget thin_look(struct thin_pool *p);
/* The size of an active volume of the pool that was looked at. 0: it is none. */
uint64_t thin_sectors(const struct thin_pool *p, const char *volume);
/* The size that LVM gives a volume. */
uint64_t thin_round_up(const struct thin_pool *p, uint64_t sectors);

/* A path that nothing has had, in the group of `beside`, which shows the label. deploy/violin.rules
 * knows its form. */
void thin_new_path(const char *beside, const char *label, char out[DISK_PATH]);
bool thin_has_our_form(const char *path);
void thin_path_in_group(const struct thin_pool *p, const char *name, char out[DISK_PATH]);
/* The catalog of the points has a name that no label gives, so no guest's disk is taken for it. */
void thin_new_catalog_path(const struct thin_pool *p, char out[DISK_PATH]);
/* False: the pool that was looked at has no active one. */
bool thin_find_catalog(const struct thin_pool *p, char out[DISK_PATH]);

/* The volume reads as zeros, or as `origin` followed by zeros. origin may be NULL. */
int thin_create(struct thin_pool *p, const char *volume, const char *origin, uint64_t sectors,
                char *why, size_t cap);
/* The same for a clone that is to replace a volume, and so frees space. It is also made in a pool
 * that is full, or above LVM's threshold. */
int thin_create_replacement(struct thin_pool *p, const char *volume, const char *origin,
                            uint64_t sectors, char *why, size_t cap);
/* It is read-only. */
int thin_snapshot(struct thin_pool *p, const char *volume, const char *origin, char *why,
                  size_t cap);
int thin_extend(struct thin_pool *p, const char *volume, uint64_t sectors, char *why, size_t cap);
int thin_make_read_only(const char *volume, char *why, size_t cap);
bool thin_is_read_only(const char *volume);
bool thin_is_open(const char *volume);
/* Only if its group answers. */
bool thin_is_gone(const char *volume);
/* VI_ESTATE: LVM would remove a snapshot with it. */
int thin_remove(const char *volume, char *why, size_t cap);

#endif
