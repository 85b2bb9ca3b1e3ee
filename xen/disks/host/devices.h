/* What differs between the kernel's devices of real guests and the plain files of simulated ones.
 * Each function runs in the thread that has its argument. */
#ifndef XEN_DISK_DEVICES_H
#define XEN_DISK_DEVICES_H

#include "xen/disks/host/host_set.h"

struct disk_devices {
    /* They are block devices: such a device stays until it is removed, and can lie on a volume. */
    bool are_blocks;

    /* An agent starts: before it looks at the store, and afterwards. */
    void (*prepare)(struct disk_host *h);
    void (*inherit)(struct disk_host *h);
    bool (*exists)(const struct disk_record *r);
    /* By which a guest may still have the disk; may be "". */
    void (*path)(const struct disk_seen *d, char out[DISK_PATH]);

    /* Sets what a mirror reads, and how it learns of writes. */
    void (*source)(const struct disk_way *w, struct disk_source *from);
    /* A mirror to a standby begins. Returns whether its guest has seen a cache. */
    bool (*begin_standby)(const struct disk_way *w);
    /* Before disk_copy_hold(), and before a successor is switched to. */
    int (*will_hold)(const struct disk_way *w, char *why, size_t cap);
    bool (*will_switch)(const struct disk_way *w);
    /* Sets the job's token if its counts (written.h) are to be confirmed. */
    void (*will_release)(struct disk_job *j);
    /* Another host is going to write to the disk. */
    void (*forget_writes)(const struct disk_way *w);
    /* Fills the draft, and puts it in the place of the disk's bytes. It has store_lock. */
    int (*move)(struct disk_way *w, struct pool_move *m, char *why, size_t cap);

    /* For host_verify.c, while the guest begins no write. The first waits until both copies have
     * all earlier ones, and is false if either has failed. The second is that of struct verifier.
     */
    bool (*is_drained)(const struct disk_way *w);
    bool (*rewrite)(const struct disk_way *w, const uint8_t *data, size_t length, uint64_t at);

    /* A backup's snapshots (snapshot.h). One of the two takes them: in the loop's thread, or apart.
     */
    int (*find_origin)(struct disk_host *h, const struct disk_record *r, struct disk_saving *k,
                       char *why, size_t cap);
    int (*open_snapshot)(struct snapshot *s, char *why, size_t cap);
    void (*take_in_loop)(struct disk_set_work *w);
    bool (*take_apart)(struct disk_set_work *w);
    int (*check_snapshot)(struct disk_set_work *w, struct snapshot *s, char *why, size_t cap);
    bool (*read_snapshot)(struct disk_set_work *w, const struct snapshot *s, size_t len,
                          uint64_t at);
    void (*end_snapshot)(struct disk_set_work *w, struct snapshot *s);
};

extern const struct disk_devices disk_devices_kernel, disk_devices_plain;

/* The kernel's `move`, in host_move.c. */
int disk_way_copy_and_switch(struct disk_way *w, struct pool_move *m, char *why, size_t cap);

#endif
