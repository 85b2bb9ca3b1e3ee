/* Which copies of migrating disks a host has, of which kind they are, and where their bytes are.
 * Each copy has a small record file in a folder that only root can use. A record is replaced as a
 * whole and synced before the operation that it describes begins. The bytes are in a file beside
 * it, or in an adopted block device or raw file.
 *
 * This carries out the operations on disks of policy/handover/README.md. Each operation may be
 * repeated, also after a crash at any point, and doesn't touch what another handover made. All
 * functions block, and only one thread at a time may call them. They return 0, or a vi_err with a
 * sentence in why. */
#ifndef XEN_DISK_STORE_H
#define XEN_DISK_STORE_H

#include "peer/base/id.h"
#include "xen/disks/kernel/foreign.h"
#include "xen/disks/pool/budget.h"
#include "xen/disks/store/record.h"
#include "xen/disks/copy/note.h"
#include "xen/disks/copy/user.h"

/* Where an arriving copy wants to be, and what root allows. The wish may have no home. */
struct disk_placing {
    struct home_wish wish;
    const struct home_entries *entries;
};

struct disk_store;

/* Reads the records. A file that isn't a record is logged and left alone. Bytes without a record
 * come from an operation that was cut short, and are removed. Returns NULL with a sentence in why
 * if it fails. */
struct disk_store *disk_store_open(const char *folder, char *why, size_t cap);
void disk_store_close(struct disk_store *s); /* the devices stay */
/* Reads the records anew if a file system was mounted on the folder or taken from it, unless a
 * guest may be using a copy. Then it removes old copies while the file system is nearly full. */
void disk_store_refresh(struct disk_store *s);
/* From now on this works without the device mapper: a disk's device is its file, and whoever uses
 * the disk locks the file. The pool is a simulated one. */
void disk_store_plain_files(struct disk_store *s);
/* Locks such a file, which is open for writing, until it is closed. False: it is in use. */
bool disk_store_lock_plain(int fd);
/* From now on nothing is done to bytes that one of these guests uses directly. */
void disk_store_set_users(struct disk_store *s, const struct disk_users *users);
unsigned disk_store_count(const struct disk_store *s);
const struct disk_record *disk_store_at(const struct disk_store *s, unsigned i);
const struct disk_record *disk_store_find(const struct disk_store *s, const struct vi_id *id);
/* Free sectors for new disks, counting the old copies that may be removed. */
uint64_t disk_store_room(const struct disk_store *s);

/* New copies go to this pool instead of the folder. Those that exist stay where they are. */
void disk_store_set_pool(struct disk_store *s, const struct pool_setting *setting);
struct pool_budget disk_store_pool(const struct disk_store *s);
/* Any thread may ask these three. outside gives `below`, or the thin volume, or "". in_pool is true
 * for such a volume, and is_pooled also for a file of the simulated pool. */
struct disk_place {
    char path[DISK_PATH];
};
struct disk_place disk_store_outside(const struct disk_store *s, const struct disk_record *r);
bool disk_store_in_pool(const struct disk_store *s, const struct disk_record *r);
bool disk_store_is_pooled(const struct disk_store *s, const struct disk_record *r);

/* Does a guest use it? */
bool disk_store_used(struct disk_store *s, const struct vi_id *id);
/* When the copy became what it is now, in seconds since 1970. 0: not known. */
int64_t disk_store_since(const struct disk_store *s, const struct vi_id *id);
/* Path of the copy's bytes: a file of the folder, or the adopted device or file. */
void disk_store_bytes(const struct disk_store *s, const struct disk_record *r,
                      char path[DISK_PATH * 2]);

/* Also of a volume that isn't active. */
bool disk_store_is_missing(const struct disk_store *s, const struct disk_record *r);
/* Are these bytes in a raw file? */
bool disk_store_in_file(const struct disk_store *s, const struct disk_record *r);
/* Bytes in a sector, as a guest sees the copy. */
unsigned disk_store_sector_size(const struct disk_store *s, const struct disk_record *r);
/* Gives the arriving or standby copy that `by` has made the sector size of its source. Its device
 * is removed for that. VI_EUNSUPPORTED: the copy is on an adopted device with another size. */
int disk_store_set_sector_size(struct disk_store *s, const struct vi_id *by, const struct vi_id *id,
                               unsigned size, char *why, size_t cap);

/* Gives the path of a copy's device, and of what is below it. The device is made if it is missing,
 * as after a boot. VI_ESTATE for an old or a standby copy. */
int disk_store_device(struct disk_store *s, const struct vi_id *id, char path[DISK_PATH],
                      char below[DISK_PATH], char *why, size_t cap);
/* Removes that device. VI_ESTATE while somebody has it open. */
int disk_store_release(struct disk_store *s, const struct vi_id *id, char *why, size_t cap);

/* xen/disks/convert_stored.c: call it once the store knows its users. */
void disk_store_convert(const struct disk_store *s);
/* Has another volume or file the copy's path? It is quick, and so doesn't ask ZFS. */
bool disk_store_seems_replaced(const struct disk_store *s, const struct disk_record *r);
/* Call it before a true copy is copied or enlarged. VI_ESTATE: it was replaced, and no guest has
 * been started on the new one. */
int disk_store_check_true(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* Follows a true copy that was resized while its guest is off, and has no mirror. VI_EAGAIN: it
 * was, so whoever asked has the wrong size. */
int disk_store_check_size(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
/* Call it before another host writes to a copy. A standby copy that is lost becomes an old one. */
int disk_store_check_target(struct disk_store *s, const struct disk_record *r, char *why,
                            size_t cap);

/* Any thread may ask. */
struct foreign *disk_store_foreign(const struct disk_store *s);
/* Could somebody write to a copy that has no device through a loop device? */
bool disk_store_has_foreign_loop(const struct disk_store *s, const struct vi_id *id);
/* These three are for true copies, and may remove their devices. copied: a mirror or a backup is
 * under way.
 *
 * review drops all that another program's changes have outdated. VI_EAGAIN: the mirror and the hold
 * must end first. start does the same for a guest that starts, and accepts a disk that was replaced
 * or resized. rest is for a disk that no guest uses any more: other programs see all of its writes,
 * and one at its home loses its device. */
int disk_store_review(struct disk_store *s, const struct disk_record *r, bool copied, char *why,
                      size_t cap);
int disk_store_start(struct disk_store *s, const struct disk_record *r, bool copied, bool boots,
                     char *why, size_t cap);
void disk_store_rest(struct disk_store *s, const struct disk_record *r, bool keeps_device);

/* Makes or updates the record of a true copy that a guest uses directly. */
int disk_store_note(struct disk_store *s, const struct disk_record *found, char *why, size_t cap);
/* Renames the misnamed copies. A failure is logged, and tried again a minute later. */
void disk_store_tidy(struct disk_store *s);

/* For operators: makes a true copy, either a new disk of zeros, whose room is allocated at once
 * (create), or of an existing block device or raw file with its contents (adopt). */
int disk_store_create(struct disk_store *s, const struct vi_id *id, const char *name,
                      uint64_t sectors, char *why, size_t cap);
/* create in two steps, so that the caller can write the disk's first contents to disk_store_bytes()
 * in between. The disk doesn't exist before commit, and a crash leaves nothing of it. begin sets
 * *r. */
int disk_store_begin(struct disk_store *s, struct disk_record *r, const struct vi_id *id,
                     const char *name, uint64_t sectors, char *why, size_t cap);
int disk_store_commit(struct disk_store *s, const struct disk_record *r, char *why, size_t cap);
void disk_store_abandon(struct disk_store *s, const struct disk_record *r);
int disk_store_adopt(struct disk_store *s, const struct vi_id *id, const char *name,
                     const char *below, char *why, size_t cap);
/* VI_ESTATE while a guest uses it. An adopted device or file keeps its contents. */
int disk_store_remove(struct disk_store *s, const struct vi_id *id, char *why, size_t cap);

/* For old copies, in xen/disks/store/store_old.c. revive makes one the true copy again. */
int disk_store_set_worth(struct disk_store *s, const struct vi_id *id, enum disk_worth worth,
                         char *why, size_t cap);
int disk_store_revive(struct disk_store *s, const struct vi_id *id, char *why, size_t cap);
/* A copy is partial from another host's first write until it is whole. Any thread may call these.
 */
void disk_store_set_partial(const struct disk_store *s, const struct vi_id *id, bool partial);
bool disk_store_is_partial(const struct disk_store *s, const struct vi_id *id);
/* Until then, a standby copy that is demoted gets its former generation and age back. */
void disk_store_caught_up(const struct disk_store *s, const struct vi_id *id);
/* Does a guest that `xl` has saved wait for this true copy? None waits for one that was replaced.
 */
void disk_store_set_saved(const struct disk_store *s, const struct vi_id *id, bool saved);
bool disk_store_is_saved(const struct disk_store *s, const struct disk_record *r);

/* Is each write to it synced, since its guest has come from storage without a cache? Any
 * thread may ask. */
bool disk_store_writes_through(const struct disk_store *s, const struct vi_id *id);

/* In xen/disks/store/store_properties.c. Plain files have no properties. */
unsigned disk_store_properties(const struct disk_store *s, const struct disk_record *r);
/* Does it take its space only when it is written to? */
bool disk_store_is_thin(const struct disk_store *s, const struct disk_record *r);

/* Enlarges a true copy and its device, also while a guest uses it. No copy of it may be under way.
 * A raw file or a volume of the pool gets zeros at its end. VI_EUNSUPPORTED: anything else must be
 * large enough already. VI_EAGAIN: it holds. VI_EINVAL: it would shrink. */
int disk_store_grow(struct disk_store *s, const struct vi_id *id, uint64_t sectors, char *why,
                    size_t cap);
struct disk_extension {
    char path[DISK_PATH];    /* of the volume with the new sectors; "": there are none */
    struct disk_range added; /* in that volume */
    bool must_clear;         /* they have other volumes' old bytes */
    bool is_set_aside;       /* that volume is a temporary one */
    uint64_t sectors;        /* of the disk's own volume, once it has them */
};

/* Call it before that: enlarges the disk's LVM volume, if it has one of the operator's that is too
 * small. No guest gets sectors that must be cleared until disk_store_cleared() tells of a success.
 * If the volume has them already, each call reports them until then, also after a restart. */
int disk_store_extend_volume(struct disk_store *s, const struct vi_id *id, uint64_t sectors,
                             struct disk_extension *x, char *why, size_t cap);
/* Ends the clearing. `must_clear` is false by now if that has succeeded, and `err` tells whether
 * the growth may go on. Returns `err`, or why the volume hasn't grown. */
int disk_store_cleared(struct disk_store *s, struct disk_extension *x, int err, char *why,
                       size_t cap);
/* Removes the temporary volume of a growth that was cut off. Returns whether none is left. */
bool disk_store_undo_growth(struct disk_store *s);
/* The sectors that its volume or file has room for, and at least those of the record. */
uint64_t disk_store_capacity(const struct disk_store *s, const struct disk_record *r);

/* For handovers: HANDOVER_OP_MAKE, OWN, RETIRE and DISCARD. place makes an arriving copy, with
 * `base` from the old or standby copy that is here, which may be smaller; placing may be NULL. own
 * makes an arriving copy the true one, retire makes the true copy an old one, and discard removes
 * an arriving copy, unless it has built on an old one: that stays, whole or partial. */
int disk_store_place(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                     const char *name, uint64_t sectors, bool base,
                     const struct disk_placing *placing, char *why, size_t cap);
int disk_store_own(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                   uint64_t generation, char *why, size_t cap);
int disk_store_retire(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                      uint64_t generation, char *why, size_t cap);
int disk_store_discard(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                       char *why, size_t cap);

/* For standby copies. stand_by makes the standby copy `copy`, from the old or standby copy that is
 * here, if any; placing is as for disk_store_place(), but leads to no qcow2 file. promote syncs
 * that copy and makes it the true one, unless the true one is here. demote makes an old copy of one
 * of the kind `from`, and leaves any other alone. A new volume or file that has never been whole is
 * removed instead. */
int disk_store_stand_by(struct disk_store *s, const struct vi_id *copy, const struct vi_id *id,
                        const char *name, uint64_t sectors, uint64_t generation,
                        const struct disk_placing *placing, char *why, size_t cap);
int disk_store_promote(struct disk_store *s, const struct vi_id *copy, const struct vi_id *id,
                       char *why, size_t cap);
int disk_store_demote(struct disk_store *s, const struct vi_id *id, enum disk_kind from, char *why,
                      size_t cap);

/* For a guest that migrates to its standby, in xen/disks/store/store_swap.c. disk_store_place()
 * with the id of a standby copy gives that a device, and discard or retire take the device away.
 *
 * stay makes the true copy, whose guest has migrated, the standby copy `copy`. Its hold ends, and
 * nothing is written through its device any more. VI_EREFUSED: it has failed, or can't stay. */
int disk_store_stay(struct disk_store *s, const struct vi_id *copy, const struct vi_id *id,
                    bool equal, char *why, size_t cap);
/* True once, after stay with `equal`. */
bool disk_store_take_equal(struct disk_store *s, const struct vi_id *id);

/* Do the disk's writes wait for a standby? unhold lets them go on without it. */
int disk_store_holds(struct disk_store *s, const struct vi_id *id, enum disk_hold *hold, char *why,
                     size_t cap);
int disk_store_unhold(struct disk_store *s, const struct vi_id *id, char *why, size_t cap);
/* Where a standby copy's note is, and what it must be about. */
void disk_store_note_of(const struct disk_store *s, const struct disk_record *r, struct note *out);
/* Call it before a standby copy is served. Its note goes unless the copy is untouched since the
 * last time, and it is watched from now on. */
void disk_store_watch_standby(const struct disk_store *s, const struct disk_record *r);
/* The file of written.h for a plain file. Any thread may ask. */
struct disk_file {
    char path[DISK_PATH * 2];
};
struct disk_file disk_store_written(const struct disk_store *s, const struct vi_id *id);
/* Plain files have no table in the kernel, so a file in the folder says whether they hold. Any
 * thread may read and set it at any time. */
enum disk_hold disk_store_file_hold(const struct disk_store *s, const struct vi_id *id);
int disk_store_set_file_hold(const struct disk_store *s, const struct vi_id *id,
                             enum disk_hold hold);

#endif
