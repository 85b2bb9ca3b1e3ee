/* The storage that Violin manages, for the copies without `below`: the folder, and the pool.
 *
 * Such a copy's bytes are ID.img in the folder. That is a file, or a symbolic link to a volume of
 * the pool. So records don't differ, and one rename changes a copy's storage. A simulated host
 * has a simulated pool in the place of LVM's. */
#ifndef XEN_DISK_STORAGE_H
#define XEN_DISK_STORAGE_H

#include "xen/disks/pool/seal.h"
#include "xen/disks/pool/delta.h"
#include "xen/disks/pool/thin.h"
#include "xen/disks/store/store_pool.h"

/* Sizes are in sectors. allocate and enlarge may remove other copies, which moves the records. */
struct storage {
    const char *name; /* for messages */
    /* What may be allocated once `yielding` is removed. */
    uint64_t (*room)(const struct disk_store *s, uint64_t yielding);
    /* What the removal of a copy gives back here. */
    uint64_t (*share)(const struct disk_store *s, const struct disk_record *r);
    unsigned (*properties)(const struct disk_store *s);
    /* Makes ID.img, which reads as zeros and has all of its space reserved. */
    int (*allocate)(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
    /* Gives it at least the record's size. */
    int (*enlarge)(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);

    /* ---- Only a pool has the rest. `frozen` names a snapshot's bytes in the folder. */

    struct pool_budget (*look)(const struct disk_store *s);
    /* Are the copy's bytes in such a pool, even if `disk-pool` no longer names it? */
    bool (*has)(const struct disk_store *s, const struct disk_record *r);
    /* Both give a draft the bytes at `origin`, and then zeros. They reserve nothing. */
    int (*clone)(struct disk_store *s, const struct disk_record *draft, const char *origin,
                 char *why, size_t cap);
    int (*snapshot)(struct disk_store *s, const struct disk_record *draft, const char *origin,
                    char *why, size_t cap);
    /* As clone, but not in a full pool, and `origin` may be NULL. */
    int (*make)(struct disk_store *s, const struct disk_record *draft, const char *origin,
                char *why, size_t cap);
    /* Of the volume with this name in the folder. 0: it isn't in the pool. */
    uint64_t (*size_of)(const struct disk_store *s, const char *name);
    /* See delta_find(). */
    int (*changes)(const struct delta *d, char *why, size_t cap);
    /* See disk_snap_path(). */
    int (*snapshot_path)(const struct disk_store *s, const char *frozen, char path[DISK_PATH * 2],
                         char *why, size_t cap);
    /* What its removal gives back. 0: it can't be removed now. */
    uint64_t (*snapshot_share)(const struct disk_store *s, const char *frozen);
    /* See seal.h. */
    void (*seal)(struct seals *seals, const char *path, bool doubtful);
    enum seal_state (*check_seal)(const struct seals *seals, const char *path);
};

/* Only storage_pool shares blocks among volumes. So it alone has templates, and snapshots for
 * Violin's own use. */
extern const struct storage storage_folder, storage_pool, storage_simulated;

struct store_pool {
    struct thin_pool thin;
    vi_time tidy_again;
    struct vi_id brings_snapshots; /* the handover for whose snapshots space is being sought */
};

/* ---- storage.c */

const struct storage *storage_of(const struct disk_store *s, const struct disk_record *r);
/* For a new copy: the pool, unless the folder keeps more of these properties. */
const struct storage *storage_for(const struct disk_store *s, unsigned properties);
/* Replaces whatever bytes the copy has. */
int storage_allocate(struct disk_store *s, const struct storage *in, const struct disk_record *r,
                     char *why, size_t cap);
/* Removes what gives way until so many sectors are free for r. That moves the records. */
int storage_make_room(struct disk_store *s, const struct storage *in, const struct disk_record *r,
                      uint64_t sectors, char *why, size_t cap);
/* Removes the oldest copy that gives way. in: NULL for any storage. */
bool storage_drop_spare(struct disk_store *s, const struct storage *in);
/* Removes what gives way where space is about to run out. */
void storage_relieve(struct disk_store *s);

/* ---- storage_pool.c. A link is named by its name in the folder. */

#define POOL_NOT_THROUGH                                                                           \
    "a pool can't write through for sectors above 512 bytes: shut its guest down first"

#define BYTES    ".img"
#define TEMPLATE ".template"

/* VI_EFULL or VI_ESTATE: the pool takes no volume now. */
int pool_check(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* The `room` of either pool. */
uint64_t pool_unreserved(const struct disk_store *s, uint64_t yielding);
/* The two steps of allocate. origin: as for thin_create(). */
int pool_reserve(struct disk_store *s, const struct disk_record *r, uint64_t sectors, char *why,
                 size_t cap);
int pool_make(struct disk_store *s, const struct disk_record *r, const char *origin, char *why,
              size_t cap);
/* False: it is no link to a volume. */
bool pool_read_link(const struct disk_store *s, const char *link, char volume[DISK_PATH]);
/* Visits the links whose names end so. False: some may have been missed. */
typedef void pool_visitor(const struct disk_store *s, const char *link, const char *volume,
                          void *arg);
bool pool_each_link(const struct disk_store *s, const char *ending, pool_visitor *visit, void *arg);
/* Removes a file of the folder. A link's volume is removed now, or by a later pool_empty_trash().
 */
void pool_unlink(const struct disk_store *s, const char *name);
void pool_empty_trash(const struct disk_store *s);
/* Corrects the links whose volumes are active under another group's name. */
void pool_follow_renaming(const struct disk_store *s);

/* ---- simulated/pool.c */

/* Makes the copy's file in the folder one of the pool. Its guest may keep it open. */
bool simulated_take_in(const struct disk_store *s, const struct disk_record *r);
/* Writes the data of the file `origin` to a draft of zeros. */
bool simulated_fill(const struct disk_store *s, const struct disk_record *draft,
                    const char *origin);

/* ---- simulated/changes.c */

int simulated_changes(const struct delta *d, char *why, size_t cap);

/* ---- store_template.c */

uint64_t templates_sectors(const struct disk_store *s);
/* Removes the one that is unused for longest, if that is so many seconds. */
bool templates_drop_oldest(const struct disk_store *s, int64_t unused);

#endif
