/* The source's side of a disk's copy for the simulated hypervisor, whose disks are plain files that
 * only this process writes to. It does what disk_copy (disk.h) does with a mirror: every write to
 * the file is reported here and marks its regions, and marked regions are sent again until none is
 * left. The other side is the same disk_serve(). */
#ifndef XEN_DISK_FILES_H
#define XEN_DISK_FILES_H

#include "xen/disks/disk.h"

struct disk_files;

/* path is copied; fd stays the caller's. NULL: out of memory. */
struct disk_files *disk_files_new(const char *path, uint64_t sectors, int fd, bool standby);
void disk_files_free(struct disk_files *f);
/* Reports a write of len bytes at the offset `at`. May be called from any thread, at any time
 * between new and free. */
void disk_files_wrote(struct disk_files *f, uint64_t at, size_t len);
/* Has the other side answered for every write that was reported? From any thread, too. */
bool disk_files_answered(struct disk_files *f);

/* Call these from one thread that may block. begin compares the file with the other side's hashes,
 * or marks everything if there are none. step sends some of the marked regions, and gives the
 * progress in *s. After an error the stream is unusable. */
int disk_files_begin(struct disk_files *f, int hashes, const struct disk_compared *told, char *why,
                     size_t cap);
int disk_files_step(struct disk_files *f, struct disk_mirror_status *s);
int disk_files_flush(struct disk_files *f);
uint64_t disk_files_differed(const struct disk_files *f);
/* Sends all marked regions, and flushes the other side. VI_EIO if that fails. */
int disk_files_drain(struct disk_files *f, char *why, size_t cap);
/* Call it when nobody writes to the file any more. Sends the rest, and tells the other side that
 * the copy is complete. VI_EIO if that fails. */
int disk_files_finish(struct disk_files *f, char *why, size_t cap);

#endif
