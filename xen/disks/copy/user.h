/* A guest that uses a volume or file directly, with no device of Violin's in between. */
#ifndef XEN_DISK_USER_H
#define XEN_DISK_USER_H

#include "xen/disks/disk.h"

struct disk_users;
struct qemu_jobs;

struct disk_user {
    const struct disk_users *of;
    uint32_t domid;
    char backend[DISK_PATH]; /* the disk's place in xenstore */
    char
        device[DISK_PATH]; /* the block device that the kernel serves it from; "": QEMU serves it */
    char monitor[DISK_PATH]; /* the socket of the guest's QEMU; "": it has none */
};

typedef int disk_user_step(void *arg, char *why, size_t cap);

/* How they are found. Any thread may call these, and they block. */
struct disk_users {
    /* Finds the guest that may write to path. VI_ENOTFOUND: there is none. VI_ESTATE: there are
     * several. */
    int (*find)(const char *path, struct disk_user *u, char *why, size_t cap);
    /* Returns when all requests that it has made so far are complete. */
    int (*await)(const struct disk_user *u, char *why, size_t cap);
    /* Does it use its paravirtual driver? An HVM guest may use an emulated disk instead. */
    bool (*has_driver)(const struct disk_user *u);
    /* Calls `step` while it has no request under way, and can make none. Returns step's result. */
    int (*hold)(const struct disk_user *u, disk_user_step *step, void *arg, char *why, size_t cap);
    const struct qemu_jobs *qemu;
    /* Can the kernel serve it from another device? VI_EAGAIN: not yet. */
    int (*may_rebind)(const struct disk_user *u, const char *path, char *why, size_t cap);
    /* Has it do so. `device` must lead to the same bytes. */
    int (*rebind)(const struct disk_user *u, const char *device, char *why, size_t cap);
};

extern const struct disk_users disk_users_of_xen;

#endif
