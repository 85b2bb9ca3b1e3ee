/* Notices that another program may have written to a disk's volume or file, past Violin's device.
 * As for udev, the sign is that it was closed after it was open for writing. The kernel's own users
 * of a volume give no such sign, so they are locked out, or found by counting.
 *
 * Any thread may call these. */
#ifndef XEN_DISK_FOREIGN_H
#define XEN_DISK_FOREIGN_H

#include <sys/types.h>

#include "peer/base/id.h"

enum foreign_writes {
    FOREIGN_UNKNOWN, /* the disk isn't watched */
    FOREIGN_NONE,
    FOREIGN_SEEN
};

struct foreign;
/* NULL: out of memory or descriptors. */
struct foreign *foreign_new(void);
void foreign_free(struct foreign *f);
/* It is readable when something may have happened, until foreign_poll(). */
int foreign_fd(const struct foreign *f);
/* False: it was only this process's own doing. */
bool foreign_poll(struct foreign *f);

/* Begins anew, with what is at path now. If the kernel refuses, the disk isn't watched. */
void foreign_watch(struct foreign *f, const struct vi_id *id, const char *path);
void foreign_unwatch(struct foreign *f, const struct vi_id *id);
/* Call it before Violin itself closes the disk after writing. The sign may come seconds later,
 * since a child of this process may still have the descriptor. */
void foreign_expect_close(struct foreign *f, const struct vi_id *id);
/* Does that, and closes fd. */
void foreign_close(struct foreign *f, const struct vi_id *id, int fd);
/* The caller knows of another writer. */
void foreign_note(struct foreign *f, const struct vi_id *id);
/* Call it while Violin's device `ours` is idle. Has the volume below it written more than that
 * device since the last call, as through `kpartx`? That counts as seen. */
void foreign_count(struct foreign *f, const struct vi_id *id, dev_t ours);
/* Call it before Violin itself writes so many sectors past that device. */
void foreign_expect_write(struct foreign *f, const struct vi_id *id, uint64_t sectors);
/* Keeps a watched block device from being mounted. A path of NULL ends that. */
void foreign_lock_out(struct foreign *f, const struct vi_id *id, const char *path);

/* Has this process tried to watch it? */
bool foreign_knows(struct foreign *f, const struct vi_id *id);
enum foreign_writes foreign_writes(struct foreign *f, const struct vi_id *id);
/* Begins anew to record which processes write to a watched file. That keeps its file system busy,
 * until a path of NULL ends it. */
void foreign_track_writers(struct foreign *f, const struct vi_id *id, const char *path);
/* Has a program other than this thread's really written to the file? One that has only failed to
 * get QEMU's lock hasn't, unless the kernel refused to track writers. */
bool foreign_wrote_beside(struct foreign *f, const struct vi_id *id, pid_t thread);
/* Is something else at path than what is watched, or nothing? */
bool foreign_moved(struct foreign *f, const struct vi_id *id, const char *path);

#endif
