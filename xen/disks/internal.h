/* Shared by dm.c, nbd.c, copy.c and files.c: devices, and the comparison of copies. */
#ifndef XEN_DISK_INTERNAL_H
#define XEN_DISK_INTERNAL_H

#include <stdatomic.h>
#include <sys/types.h>

#include "xen/disks/disk.h"

/* Seconds without an answer after which the other side counts as lost. A standby may be slow for
 * longer, because the peer cuts the stream of one that gives no sign of life. */
#define DISK_PATIENCE_S(standby) ((standby) ? 60 : 10)
/* Seconds after which a mirror asks the other side for something, so that silence shows. */
#define DISK_QUIET_S 2

/* Gives a block device's number. Returns 0 or VI_ENOTFOUND. */
int dm_number(const char *path, dev_t *number, char *why, size_t cap);
/* Replaces the device's table by one with this single target. flush: complete pending I/O with the
 * old table first. */
int dm_table(const char *name, const char *target, uint64_t sectors, const char *params, bool flush,
             char *why, size_t cap);
/* flush: complete pending I/O first. Otherwise it waits in the device, together with new I/O, until
 * dm_resume(). */
int dm_suspend(const char *name, bool flush, char *why, size_t cap);
int dm_resume(const char *name, char *why, size_t cap);
/* The status of the device's table, without the part that names the target. With `table`, the
 * target's parameters instead. */
int dm_status(const char *name, bool table, char *out, size_t size, char *why, size_t cap);
/* Does the device say that it has a write cache? A guest sends no flushes otherwise. */
bool dm_caches(const char *path);

/* Makes a loop device on the file. It disappears when *held is closed and no device uses it, so
 * also if this process dies. */
int loop_temporary(const char *file, char path[DISK_PATH], int *held, char *why, size_t cap);

/* A kernel nbd device whose requests travel over fd. fd stays the caller's. In xen/disks/nbd.c. */
struct nbd;
int nbd_open(struct nbd **n, int fd, uint64_t sectors, bool standby, char *why, size_t cap);
const char *nbd_path(const struct nbd *n);
/* Returns 0 when everything that was written is on the other side's disk. */
int nbd_flush(struct nbd *n, char *why, size_t cap);
/* Reads one sector from the other side. Returns 0 or VI_EIO. */
int nbd_ping(struct nbd *n);
/* Ends the stream abruptly, so that the other side doesn't take it for a proper end. I/O that waits
 * in the device fails. */
void nbd_cut(struct nbd *n);
/* tells the other side that this is the end, unless nbd_cut() was called */
void nbd_close(struct nbd *n);
/* Has the kernel make /dev/nbdNUMBER, if it can. In xen/disks/nbd_add.c. */
void nbd_add(unsigned number);

/* What a standby's server shares with the thread that sends its signs of life. */
struct nbd_watch {
    bool sync;         /* every write is synced before it is answered */
    bool failed;       /* the disk has failed */
    atomic_uint steps; /* grows before and after each request; odd while the disk works */
};
/* disk_serve(). watch is NULL for a migration. */
int nbd_serve(int fd, const char *path, struct nbd_watch *watch, uint64_t *written, char *why,
              size_t cap);

/* Reads the other side's hashes of all regions from `hashes`, and sets a region's bit in bits,
 * which must be zero, if the region is equal here. flush is called every few seconds to keep the
 * copy's stream alive; an error of it ends the comparison. told may be NULL. VI_EIO: the hashes or
 * the disk couldn't be read. */
int disk_compare(const char *path, uint64_t sectors, int hashes, uint8_t *bits, uint64_t *differed,
                 int (*flush)(void *arg), void *arg, const struct disk_compared *told);

/* These read or write all len bytes, or return false. Signals don't interrupt them. */
bool disk_read_all(int fd, void *data, size_t len);
bool disk_read_all_at(int fd, void *data, size_t len, uint64_t at);
bool disk_write_all(int fd, const void *data, size_t len);

#endif
