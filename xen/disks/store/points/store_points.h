/* The restore points of a receiver. The rules of store.h hold.
 *
 * A point is a record, and a read-only volume for each disk. It is neither a copy nor a snapshot
 * of one. So nothing that another host may order for those finds it, and it never gives way.
 *
 * A round writes to an unfinished point, whose volumes are clones of the newest whole one. One
 * change of its record makes it whole. Points reserve only what they use. */
#ifndef XEN_DISK_STORE_POINTS_H
#define XEN_DISK_STORE_POINTS_H

#include "xen/disks/point.h"
#include "xen/disks/pool/delta.h"
#include "xen/disks/store/store.h"

struct store_point {
    struct store_point *next; /* with a lower number, if it is of the same replica */
    struct disk_point is;
    struct vi_id key; /* names its files */
    unsigned pins;    /* it isn't removed while it has any */

    /* Of store_catalog.c. */
    uint32_t note_revision; /* 0: it has no slot */
    unsigned slot;
};

/* One disk of a point. */
struct point_volume {
    struct store_point *point; /* NULL: there is none */
    unsigned place;
};

enum point_state {
    POINT_SOUND,
    POINT_DOUBTFUL, /* its seal is broken */
    POINT_DAMAGED
};

struct store_point *disk_points(const struct disk_store *s);
struct store_point *disk_point_find(const struct disk_store *s, const struct vi_id *id);

/* The same disk in the newest whole point before this one that has it. */
struct point_volume disk_point_before(struct point_volume v);
/* Any thread may ask for a point that is pinned. */
struct disk_file disk_point_path(const struct disk_store *s, struct point_volume v);
/* Of a whole point. */
enum point_state disk_point_check(const struct disk_store *s, struct point_volume v);
/* Finds the set's i-th disk in the whole point that the set names, unless it is damaged. */
int disk_point_select(const struct disk_store *s, const struct disk_set *set, unsigned i,
                      struct point_volume *v, char *why, size_t cap);

/* Gives the replica's unfinished point, pinned. A volume with `is_estimate` may differ from the one
 * before it. VI_EAGAIN: another round has it. */
int disk_point_begin(struct disk_store *s, const struct point_order *o, const struct disk_set *set,
                     struct store_point **p, char *why, size_t cap);
/* Lets an unfinished volume take at least *sectors more, and sets that to what it may take.
 * VI_EFULL: the quota or the pool has less. */
int disk_point_charge(struct disk_store *s, struct point_volume v, uint64_t quota,
                      uint64_t *sectors, char *why, size_t cap);
/* Its volumes must be synced and closed. */
int disk_point_commit(struct disk_store *s, struct store_point *p, bool doubtful, char *why,
                      size_t cap);
/* Stores a change of `used`. */
bool disk_point_save(const struct disk_store *s, const struct store_point *p);
/* The next point's use becomes an estimate. VI_EAGAIN: it is pinned, or its replica has a round. */
int disk_point_remove(struct disk_store *s, struct store_point *p, char *why, size_t cap);

/* Makes the draft of a restore as a clone, and reserves its whole size. */
int disk_point_clone(struct disk_store *s, struct point_volume v, struct disk_record *draft,
                     char *why, size_t cap);

/* delta_find() for either pool. Any thread may call it, without the store's lock. */
int disk_store_changes(const struct disk_store *s, const struct delta *d, char *why, size_t cap);

#endif
