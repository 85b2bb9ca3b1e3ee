/* The interface to a host's disks that migrate with their guests. It is asynchronous, as
 * hypervisor.h is.
 *
 * There are two implementations. `disk_host` (xen/disks/host/host.h) runs in the agent and does the
 * work in threads, with xen/disks/store/store.h and the kernel's device mapper, or with plain files
 * for the simulated hypervisor. `remote` (peer/common/link/client_disks.c) runs in the peer and
 * passes every operation to the agent over their link.
 *
 * Every operation either returns 0 and calls `done` exactly once, later and never from inside the
 * call, or it returns a vi_err and never calls `done`. Arguments are copied before the call
 * returns, and what a callback receives is valid until the callback returns. The implementation
 * closes the descriptors that it is given in every case, also when it returns an error.
 *
 * A disk has one true copy, on the host where its guest is. A handover makes an arriving copy at
 * the destination, and leaves an old copy at the source. The operations below are what a handover
 * asks for (HANDOVER_OP_* in policy/handover/handover.h), one disk at a time. Each may be repeated,
 * also after a restart of either process, and answers as it did the first time. */
#ifndef XEN_DISKS_H
#define XEN_DISKS_H

#include "xen/disks/backup_wire.h"
#include "xen/disks/pool/budget.h"
#include "xen/disks/snap.h"
#include "xen/disks/store/record.h"
#include "xen/hypervisor.h"

/* Disks that a host mirrors to standbys. It keeps as many standby copies for other hosts. */
#define DISK_STANDBYS_MAX 64

enum disk_step {
    /* Makes the mirror of `copy`, which is in sync, hold. On success the standby has synced every
     * write that the guest was told is done, and no further write is done without it. Only
     * DISK_STEP_RELEASE and a reboot of the host end that. It may hold after an error, too.
     * For a successor no further write is done at all, until DISK_STEP_SWITCH or a release. */
    DISK_STEP_HOLD,
    /* Ends any mirror to a standby, also one of an earlier agent, and lets the writes go on. */
    DISK_STEP_RELEASE,
    DISK_STEP_RETIRE,  /* a true copy becomes an old one; VI_ESTATE while a guest uses it */
    DISK_STEP_PROMOTE, /* cuts the stream of `copy`, and then see disk_store_promote() */
    DISK_STEP_DISCARD, /* a standby copy becomes an old one */
    /* Both end any mirror to a standby, and then see disk_store_stay(). */
    DISK_STEP_STAY,
    DISK_STEP_STAY_EQUAL,
    /* Ends the former standby's mirror, and lets the writes go on with its successor `copy`. */
    DISK_STEP_SWITCH
};

#define DISK_SERVED_BY_QEMU "QEMU serves it: `violin migrate` its guest once"

#define DISK_SETS_MAX 8 /* backups and restores at once; one more gets VI_EFULL */

/* The writable disks of a guest, for a backup or a restore. */
struct disk_set {
    unsigned n;
    struct disk_of_set {
        struct vi_id id;
        char name[DISK_NAME];
        uint64_t sectors;
        char wish[HOME_WISH]; /* its properties and its home when it was backed up */
        struct vi_id aside;   /* the id that a restore gives to the copy which has `id` now */
        struct vi_id origin;  /* a restore clones this disk of the pool; zero: its bytes come */
    } disk[BACKUP_DISKS_MAX];
    uint64_t room;           /* sectors for each snapshot of a backup; 0: the host chooses */
    bool replaces;           /* a restore may set true copies aside, too */
    char storage[DISK_PATH]; /* the folder or group for all disks of a restore; "": as they wish */
    /* Not zero: the bytes are those of this point's disks (point.h), from that one on. */
    struct vi_id point;
    unsigned first_of_point;
};

struct disk_info {
    struct disk_record record; /* record.below: the adopted device or file, or "" */
    /* path for a guest's configuration; "" for an old or a standby copy, which has no device */
    char device[DISK_PATH];
    bool busy;               /* a guest uses it, or it is being copied */
    bool direct;             /* its guest uses `record.below` itself, and not the device */
    bool partial;            /* see disk_store_is_partial() */
    bool missing;            /* nothing is at its path */
    bool replaced;           /* see disk_store_seems_replaced() */
    char wish[HOME_WISH];    /* for place() at another host: its properties and its home */
    char adopted[HOME_WISH]; /* a wish with only an adopted disk's place, for its backups */
    bool in_file;            /* its bytes are in a raw file, which grow() can enlarge */
    uint64_t capacity;       /* of a true copy that Violin has a record of: disk_store_capacity() */
    char volume[DISK_PATH];  /* in a pool; "": it is elsewhere */
    uint64_t used;           /* sectors that this volume has mapped */
    unsigned snapshots;      /* the operator's */
    unsigned snapshots_kept; /* those of them that its standby copy has, too */
    unsigned qcow2_snapshots; /* inside a true copy's file; no other copy ever gets them */
    enum disk_hold hold;
    /* when it became what it is now, in seconds since 1970; 0: not known */
    int64_t since;
};

struct disk_space {
    uint64_t room; /* free sectors for new disks, counting the old copies that may be removed */
    struct pool_budget pool;
};

typedef void disks_list_done(void *arg, int err, const char *detail, const struct disk_info *disks,
                             unsigned n, const struct disk_space *space);
typedef void disks_snaps_done(void *arg, int err, const char *detail, const struct disk_snap *snaps,
                              unsigned n);
/* Called now and then while a disk is being mirrored. in_sync: sectors that are equal on both
 * hosts. to_copy: how many weren't at the beginning. While the disk is still being compared with an
 * old copy, both count only the sectors that have been compared: those that are equal, and those
 * that differ. */
typedef void disks_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy);

/* Called once before `done` of salvage(), if anything is lost. */
typedef void disks_lost(void *arg, const struct disk_damage *damage);

/* A request at the socket of lend(), as this machine stores it. The answer is a byte: 1, and the
 * blocks follow, or 0. */
struct disk_loan {
    struct vi_id id;
    uint64_t offset, len; /* whole blocks of 4 KiB */
};
#define DISK_LOAN_MAX (1U << 20)

struct disk_point;
struct point_note;
struct point_order;
/* The note is NULL after an error. */
typedef void disks_note_done(void *arg, int err, const char *detail, const struct point_note *note);
typedef void disks_points_done(void *arg, int err, const char *detail,
                               const struct disk_point *points, unsigned n);

struct disks;
struct verify_order;
struct verify_result;

/* The result counts only without an error. */
typedef void disks_verified(void *arg, int err, const char *detail, const struct verify_result *r);

struct disks_ops {
    int (*list)(struct disks *s, disks_list_done *done, void *arg);

    /* ---- for operators; the disk is a true copy of generation 1 */

    /* Makes a new disk of zeros, or with the contents of an image (its hash of 32 bytes, or NULL)
     * followed by zeros. Its room is allocated at once. VI_EEXIST: the id or name exists or is
     * being made. VI_EFULL: no room. VI_ENOTFOUND: this host doesn't have the image. VI_EINVAL: the
     * image is larger than the disk. After a failure nothing of it remains. progress (may be NULL)
     * is told how many sectors of the image have been written (in_sync of to_copy), and isn't
     * called after done. */
    int (*create)(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                  const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                  void *arg);
    /* The same with the disk that is in a cloud image (cloud_image.h). VI_EINVAL: that is refused.
     */
    int (*convert)(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                   const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                   void *arg);
    /* Takes over an existing block device or raw file, with its contents, as a disk that migrates.
     * VI_EREFUSED: it isn't below a folder of the setting `disk-adopt`, which the detail names.
     * VI_ESTATE: it is mounted, used as swap or opened by a guest. */
    int (*adopt)(struct disks *s, const struct vi_id *id, const char *name, const char *path,
                 hv_done *done, void *arg);
    /* VI_ESTATE while a guest uses the disk, a handover is moving it, or it is being made. An
     * adopted device or file keeps its contents. */
    int (*remove)(struct disks *s, const struct vi_id *id, hv_done *done, void *arg);
    /* For old copies: see disk_store_revive() and enum disk_worth. */
    int (*revive)(struct disks *s, const struct vi_id *id, hv_done *done, void *arg);
    int (*set_worth)(struct disks *s, const struct vi_id *id, enum disk_worth worth, hv_done *done,
                     void *arg);
    /* See disk_store_grow(). VI_EAGAIN while the disk is being copied, or holds. */
    int (*grow)(struct disks *s, const struct vi_id *id, uint64_t sectors, hv_done *done,
                void *arg);

    /* Gives Violin's device to the running guest that uses the disk directly, if one does. A
     * backup, a standby and a move need that. VI_EUNSUPPORTED: QEMU has it. VI_EAGAIN: not yet. */
    int (*rebind)(struct disks *s, const struct vi_id *id, hv_done *done, void *arg);

    /* Brings a true copy into the pool while its guest writes. unmirror() with the id `move`
     * cancels it. VI_EEXIST: it is there. VI_EREFUSED: it would lose a property, and isn't
     * `forced`. */
    int (*move)(struct disks *s, const struct vi_id *move, const struct vi_id *id, bool forced,
                disks_progress *progress, hv_done *done, void *arg);

    /* The operator's snapshots of true copies: one step, and their list. */
    int (*snapshot)(struct disks *s, const struct snap_order *order, hv_done *done, void *arg);
    int (*snapshots)(struct disks *s, disks_snaps_done *done, void *arg);

    /* Sends the disks as they are at one instant over the stream socket fd, while their guest goes
     * on writing: see backup_wire.h. Meanwhile they can't be mirrored, grown or removed, and a
     * request to mirror one to a standby ends the backup. `taken` may be NULL; it is called when
     * the instant has passed. */
    int (*backup)(struct disks *s, const struct disk_set *set, int fd, disks_progress *taken,
                  hv_done *done, void *arg);
    /* Makes all of the disks from such a stream, or none. Copies that have their ids stay
     * as old copies, under other ids and names. */
    int (*restore)(struct disks *s, const struct disk_set *set, int fd, hv_done *done, void *arg);

    /* Restore points: see point.h. Only the two ends of a round have a set, a stream socket and
     * progress. The list has the newest point first. */
    int (*point)(struct disks *s, const struct point_order *order, const struct disk_set *set,
                 int fd, disks_progress *progress, hv_done *done, void *arg);
    int (*points)(struct disks *s, disks_points_done *done, void *arg);
    int (*points_of)(struct disks *s, const struct vi_id *replica, disks_points_done *done,
                     void *arg);
    int (*write_note)(struct disks *s, const struct point_note *note, hv_done *done, void *arg);
    int (*read_note)(struct disks *s, const struct vi_id *point, disks_note_done *done, void *arg);

    /* ---- the source of a handover */

    /* Mirrors the disk to another host while its guest writes to it. fd is a connected stream
     * socket, used in both directions, to serve() on the other host. hashes is a descriptor with
     * the hashes of the regions that the other host already has, or -1 to copy everything. done(0)
     * means that both copies are equal; the mirror then stays until finish or unmirror. After an
     * error there is no mirror, and the guest's own copy is complete. While the mirror exists
     * something passes over fd at least every 20 s. progress may be NULL, and isn't called after
     * done. VI_EREFUSED: this host's disk is damaged (struct disk_damage). */
    int (*mirror)(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                  int hashes, disks_progress *progress, hv_done *done, void *arg);
    /* As mirror(), but the other copy gets zeros for what can't be read here. `lost` isn't NULL. */
    int (*salvage)(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                   int hashes, disks_progress *progress, disks_lost *lost, hv_done *done,
                   void *arg);
    /* Ends the mirror of a suspended guest: pending writes reach both copies, and the other end of
     * fd is told that the copy is complete. VI_EIO: the mirror has failed, or this handover has
     * none. */
    int (*finish)(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                  hv_done *done, void *arg);
    /* Ends this handover's mirror at once, whatever its state. Another handover's mirror stays. */
    int (*unmirror)(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                    hv_done *done, void *arg);
    int (*retire)(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                  uint64_t generation, hv_done *done, void *arg);

    /* ---- the destination */

    /* Makes an arriving copy, see disk_store_place(). name is the disk's name at the source. `wish`
     * may be "". A disk that has a home at its source gets a volume or file of the same kind and
     * name if `disk-adopt` allows that here. VI_EEXIST: something has that name.
     *
     * With the id of a standby copy as `handover`, that copy stays as it is, with its stream, and
     * gets a device until discard(). */
    int (*place)(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                 const char *name, uint64_t sectors, bool base, const char *wish, hv_done *done,
                 void *arg);
    /* Writes what comes over fd to the arriving copy, until the source ends the stream. If hashes
     * isn't -1, it is a stream socket over which the hashes of this copy's regions are sent first;
     * it is closed after them. done(0) means that the source has ended the copy properly, and that
     * everything is on the disk. Only for a copy that this handover has made. */
    int (*serve)(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                 int hashes, hv_done *done, void *arg);
    /* Succeeds if serve() has ended properly, and waits up to 30 s for it; otherwise VI_EIO. After
     * that nothing from the source reaches the copy any more. */
    int (*complete)(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                    hv_done *done, void *arg);
    int (*own)(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
               uint64_t generation, hv_done *done, void *arg);
    /* Removes the arriving copy, and ends its serve(). */
    int (*discard)(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                   hv_done *done, void *arg);

    /* Answers requests for the blocks of any copy here, until the other end of the stream socket fd
     * is closed. They needn't be of one instant, or be what a guest would read: the caller knows
     * their hashes. May be NULL. */
    int (*lend)(struct disks *s, int fd, hv_done *done, void *arg);

    /* ---- standby copies; `copy` is the id that the standby has given its copy */

    /* See disk_store_stand_by(). It cuts the stream of another standby copy of the disk.
     * `wish` is "", or as for place() if the guest is about to migrate to this copy. */
    int (*standby_place)(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                         const char *name, uint64_t sectors, uint64_t generation, const char *wish,
                         hv_done *done, void *arg);
    /* As mirror(), with `signs` from standby_serve(). The caller must cut the streams when nothing
     * has come over either for some seconds. Both kinds of mirror get VI_ESTATE while the disk
     * holds. But beside a mirror that still runs and holds, this one becomes its successor. */
    int (*standby_mirror)(struct disks *s, const struct vi_id *copy, const struct vi_id *id, int fd,
                          int signs, disks_progress *progress, hv_done *done, void *arg);
    /* As serve(), until the stream is cut. A copy whose disk fails becomes an old one. */
    int (*standby_serve)(struct disks *s, const struct vi_id *copy, const struct vi_id *id, int fd,
                         int signs, hv_done *done, void *arg);
    /* Steps that name no copy take any id but zero. */
    int (*standby_step)(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                        enum disk_step step, hv_done *done, void *arg);
    /* Compares a piece of a true copy with its standby copy, while the guest writes: see
     * verify/verify.h. VI_ESTATE: no mirror holds. VI_EAGAIN: other work has the disk for now. */
    int (*verify)(struct disks *s, const struct vi_id *id, const struct verify_order *order,
                  disks_verified *done, void *arg);

    /* Ends all operations with VI_ECANCELED and frees s. The devices stay. NULL for the remote
     * implementation, which its client frees. */
    void (*close)(struct disks *s);
};

struct disks {
    const struct disks_ops *ops;
};

#endif
