/* What only a store with a pool does. The rules of store.h hold. */
#ifndef XEN_DISK_STORE_POOL_H
#define XEN_DISK_STORE_POOL_H

#include "xen/disks/store/store.h"

/* disk_store_begin() for bytes of the disk `of`, which stay encrypted if either storage is. */
int disk_store_begin_beside(struct disk_store *s, const struct vi_id *of, struct disk_record *r,
                            uint64_t sectors, char *why, size_t cap);

/* Clones, in xen/disks/store/store_template.c. `key` stands for an image's contents.
 *
 * begin_template returns true if the pool lacks that template, and has space for it and a clone.
 * The caller then fills the draft, commits it, and abandons it in any case. begin_clone is
 * disk_store_begin(), and tells whether the disk has the contents already. */
bool disk_store_begin_template(struct disk_store *s, struct disk_record *draft,
                               const struct vi_id *key, uint64_t sectors, uint64_t clone_sectors);
int disk_store_commit_template(struct disk_store *s, const struct disk_record *draft,
                               const struct vi_id *key, char *why, size_t cap);
int disk_store_begin_clone(struct disk_store *s, struct disk_record *r, const struct vi_id *id,
                           const char *name, uint64_t sectors, const struct vi_id *key,
                           bool *cloned, char *why, size_t cap);

/* A true copy moves into the pool, in xen/disks/store/store_move.c. */
struct pool_move {
    struct disk_record former, draft;
    char below[DISK_PATH]; /* the device's, before the switch */
    bool had_file, had_server, switched;
    bool proven; /* the former volume or file is still at its path */
};
/* Makes the draft. may_lose: properties that the pool needn't have. */
int disk_store_begin_move(struct disk_store *s, struct pool_move *m, const struct vi_id *id,
                          unsigned may_lose, char *why, size_t cap);
/* The draft is equal, and the device suspended. After an error, the caller settles that. */
int disk_store_switch(struct disk_store *s, struct pool_move *m, char *why, size_t cap);
/* For plain files, in the place of the mirror and the switch. */
int disk_store_move_plain(struct disk_store *s, struct pool_move *m, char *why, size_t cap);
/* Call it when the mirror has ended. A former volume or file of the operator's becomes an old copy.
 */
void disk_store_end_move(struct disk_store *s, const struct pool_move *m);
/* Call it before any device is settled. */
void disk_store_recover_moves(struct disk_store *s);

#endif
