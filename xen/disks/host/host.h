/* The agent's implementation of disks.h. It needs root. */
#ifndef XEN_DISK_HOST_H
#define XEN_DISK_HOST_H

#include <uv.h>

#include "xen/allowed.h"
#include "xen/disks/copy/user.h"
#include "xen/disks/disks.h"
#include "xen/obstacles.h"

#define DISK_COPIES_MAX 32 /* migrations' mirrors and serves at once; one more gets VI_EFULL */

struct disk_host_config {
    const char *folder;               /* only root may use it; made if missing */
    const char *const *adopt_folders; /* block devices and files in these folders may be adopted */
    unsigned n_adopt_folders;
    /* images for create(); their hashes are checked while they are copied */
    const char *const *image_folders;
    unsigned n_image_folders;
    /* For simulated guests: there is no device mapper, and a disk is a plain file that only this
     * process writes to (xen/simulated/disk.c). */
    bool files;
    const struct disk_users *users; /* NULL: no guest uses a disk directly */
};

/* Makes the devices of all true copies, which are missing after a boot, and ends mirrors that an
 * earlier agent has left, unless they hold. The loop must run until close() has finished. Returns
 * NULL with a sentence in why if it fails. */
struct disks *disk_host_open(uv_loop_t *loop, const struct disk_host_config *cfg, char *why,
                             size_t cap);
/* Replaces the configuration's adopt_folders and image_folders, and applies `disk-properties` and
 * `disk-pool`. Disks that exist stay. */
void disk_host_allow(struct disks *s, const struct allowed *allowed);
/* For the hypervisor in the same process: gives the device of a disk. With `arriving`, for a guest
 * that is being received, it may be an arriving copy; otherwise only a true copy. VI_ENOTFOUND: no
 * such disk. VI_ESTATE: it is an old copy, from which no guest may start because its guest has
 * migrated, or one that isn't complete yet. Doesn't block for long. */
int disk_host_device(struct disks *s, const struct vi_id *id, bool arriving, char path[DISK_PATH],
                     char *why, size_t cap);

/* May its guest be offered discards? Only a pool keeps their space reserved. */
bool disk_host_discards(struct disks *s, const struct vi_id *id);

/* For the hypervisor, too, about a volume or file that a guest uses directly as `vdev`. Gives it an
 * id if it can migrate. Otherwise o gets the reasons. Nothing is changed or stored. */
bool disk_host_meet(struct disks *s, const char *path, bool qcow2, const char *vdev,
                    struct vi_id *id, struct obstacles *o);
/* Stores such a disk's record, before any operation that is asked for later. */
void disk_host_keep(struct disks *s, const struct vi_id *id);
/* After rebind(), its guest's configuration names this device. It counts as direct until then. */
void disk_host_rebound(struct disks *s, const char *device);
/* Such disks are forgotten when none of the host's guests has them any more. A disk at its home
 * loses its device then. */
void disk_host_guests(struct disks *s, const struct hv_guest *guests, unsigned n);
/* Call it before disk_host_device() for a guest that is started: a disk at its home gets its device
 * only now, and one that was replaced a new one. It may block for some seconds. VI_EAGAIN: try
 * again. */
int disk_host_claim(struct disks *s, const struct vi_id *id, char *why, size_t cap);
/* The same for a guest that goes on from its saved memory, and so doesn't look at its disks anew.
 */
int disk_host_claim_saved(struct disks *s, const struct vi_id *id, char *why, size_t cap);
/* Gives the record of a true copy, and the path of its volume or file. False: this host has none.
 * Any thread may ask. */
bool disk_host_true_copy(struct disks *s, const struct vi_id *id, struct disk_record *record,
                         char path[DISK_PATH * 2]);

/* The disk keeps its device for some minutes, or until a guest that runs is listed with it. */
void disk_host_reserve(struct disks *s, const struct vi_id *id);
/* The same without a time limit, and beyond this agent's end: `xl` is saving the disk's guest. */
void disk_host_saved(struct disks *s, const struct vi_id *id);

/* For plain files (`files`): disk_host_named() finds a disk by its name. Whoever writes to a disk's
 * file calls disk_host_wrote() for each write of len bytes at the offset `at`, so that a copy under
 * way includes it. Call both from the loop. */
bool disk_host_named(struct disks *s, const char *name, struct vi_id *id);
void disk_host_wrote(struct disks *s, const struct vi_id *id, uint64_t at, size_t len);
/* The same before each write, for a backup under way and for a standby that is lost. */
void disk_host_will_write(struct disks *s, const struct vi_id *id, uint64_t at, size_t len);
/* Closes such a file, so that its writer isn't taken for another program. */
void disk_host_close_file(struct disks *s, const struct vi_id *id, int fd);
/* For plain files, too: the size that the guest sees, which may grow. 0: there is no such disk. */
uint64_t disk_host_sectors(struct disks *s, const struct vi_id *id);
/* For plain files, too: must the writes so far still wait for a standby, before they are done? */
bool disk_host_waits(struct disks *s, const struct vi_id *id);
/* Is it frozen for a snapshot, or being rolled back? Nobody may write to a plain file then. */
bool disk_host_is_stopped(struct disks *s, const struct vi_id *id);
/* A write to a plain file has failed. True: the disk holds, so the writer waits and gets no error.
 */
bool disk_host_write_failed(struct disks *s, const struct vi_id *id);
bool disk_host_find(struct disks *s, const char *device, struct vi_id *id);

#endif
