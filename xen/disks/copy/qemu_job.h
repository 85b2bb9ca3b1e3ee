/* Lets a guest's own QEMU copy a disk that it has open, since nobody else can read a qcow2 file
 * meanwhile, nor hear of an emulated disk's writes to a file. The functions are those of a copy in
 * disk.h. */
#ifndef XEN_DISK_QEMU_JOB_H
#define XEN_DISK_QEMU_JOB_H

#include "xen/disks/copy/sender.h"

struct qemu_job;

/* A copy finds these through its user, so that the rest of this folder needs no JSON. */
struct qemu_jobs {
    /* *out stays NULL without an error if the guest doesn't reach the disk through QEMU. `from`
     * must last as long as the job. */
    int (*open)(struct qemu_job **out, const struct disk_source *from, char *why, size_t cap);
    /* All is sent, also if the other host has an old copy. */
    int (*begin)(struct qemu_job *j, struct sender *sender, int hashes, char *why, size_t cap);
    int (*step)(struct qemu_job *j, enum disk_copy_state *state, char *why, size_t cap);
    /* Returns 0 if all that the guest has written is queued. */
    int (*finish)(struct qemu_job *j, char *why, size_t cap);
    /* The sender must have failed. */
    void (*end)(struct qemu_job *j);
};

extern const struct qemu_jobs qemu_jobs;

#endif
