/* Shared by the files that work on devices and streams. */
#ifndef XEN_DISK_INTERNAL_H
#define XEN_DISK_INTERNAL_H

#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "xen/disks/disk.h"
#include "xen/disks/hash.h"

/* Seconds without an answer after which the other side counts as lost. A standby may be slow for
 * longer, because the peer cuts the stream of one that gives no sign of life. */
#define DISK_PATIENCE_S(standby) ((standby) ? 60 : 10)
/* Seconds after which a mirror asks the other side for something, so that silence shows. */
#define DISK_QUIET_S 2

#define DISK_REGION_BYTES    ((size_t)DISK_REGION * DISK_SECTOR)
#define DISK_LOST_TEXT       "the other host's copy was lost"
#define DISK_OWN_FAILED_TEXT "this host's copy has failed"

static inline int64_t disk_nanoseconds(struct timespec t)
{
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* ---- dm.c: the device mapper */

#define DM_TARGET 16         /* a target's name, with its NUL */
#define DM_TEXT   256        /* its table or status */
#define DM_ANSWER (32 << 10) /* the answer to a message */

struct dm_info {
    dev_t number;
    unsigned users;
    uint32_t events; /* how many its tables have raised since the device was made */
    bool live;       /* it has a table */
    bool suspended;
    bool marked; /* see dm_mark() */
};

/* VI_ENOTFOUND: there is no such device. */
int dm_info(const char *name, struct dm_info *info, char *why, size_t cap);
/* Makes a device without a table. */
int dm_create(const char *name, char *why, size_t cap);
/* VI_ESTATE: somebody has it open. */
int dm_remove(const char *name, char *why, size_t cap);
/* Sets a mark that lasts as long as the device, and needs no disk that works. */
int dm_mark(const char *name, char *why, size_t cap);
/* Gives a block device's number. Returns 0 or VI_ENOTFOUND. */
int dm_number(const char *path, dev_t *number, char *why, size_t cap);
/* Replaces the device's table by one with this single target. flush: as for dm_suspend(). */
int dm_table(const char *name, const char *target, uint64_t sectors, const char *params, bool flush,
             char *why, size_t cap);
/* Only loads it. The next dm_resume() puts it to work. */
int dm_load(const char *name, const char *target, uint64_t sectors, const char *params, char *why,
            size_t cap);
/* Drops a table that was loaded and never put to work, and so keeps its devices open. */
int dm_clear(const char *name, char *why, size_t cap);
/* Waits for pending I/O. New I/O waits until dm_resume(). What a mirror holds back fails with
 * `flush`, and otherwise waits like new I/O. */
int dm_suspend(const char *name, bool flush, char *why, size_t cap);
int dm_resume(const char *name, char *why, size_t cap);
/* Is a mirror being suspended? That goes on when the agent that has begun it dies. */
bool dm_is_suspending(void);
/* The status of the device's table, without the part that names the target. With `table`, the
 * target's parameters instead. */
int dm_status(const char *name, bool table, char *out, size_t size, char *why, size_t cap);
/* The same, with the target's name. */
int dm_target(const char *name, bool table, char target[DM_TARGET], char text[DM_TEXT], char *why,
              size_t cap);
/* The first line of a table that may have several. */
int dm_first_target(const char *name, char target[DM_TARGET], char table[DM_TEXT]);
/* Sends a message to the device, and gives its answer unless `size` is 0. VI_EFULL: the answer is
 * too long. */
__attribute__((format(printf, 4, 5))) int dm_message(const char *name, char *answer, size_t size,
                                                     const char *format, ...);
/* What a device has been asked to write since it was made. A flush counts as a request. */
struct dm_writes {
    uint64_t requests, sectors;
    uint64_t ms; /* that they have taken, in the kernel's ticks */
};
bool dm_writes_of(const char *name, struct dm_writes *w);
/* Returns a descriptor that becomes readable when any device has an event, or -1. dm_events_seen()
 * makes it wait for the next one. */
int dm_events_open(void);
void dm_events_seen(int fd);
/* Does the device say that it has a write cache? A guest sends no flushes otherwise. */
bool dm_caches(const char *path);

/* ---- loop.c */

/* Makes a loop device on the file, which goes when nobody has it open any more. The caller closes
 * *held. With a sector size, it has no cache of its own. */
int loop_open_held(const char *file, unsigned sector_size, int *held, char path[DISK_PATH],
                   char *why, size_t cap);
/* Has each write to the file synced, or ends that. can asks a file or its directory. */
bool loop_set_write_through(const char *file, bool on);
bool loop_can_write_through(const char *path);
/* Is it a loop device that shows this file from its first byte on? */
bool loop_shows(const char *loop, const struct stat *file);
/* Gives a loop device the size that its file has now. Any other device stays as it is. */
void loop_follow_file(const char *loop);
/* A loop device answers a write from its file's cache. If the storage loses it later, the device's
 * next flush fails. This asks the open file whether that has happened since it last asked, or
 * before it was opened if nobody was told. The loop device still hears of it. fd may be -1. */
bool loop_file_lost_writes(int fd);
/* Notes such a loss where the next agent finds it. It is untold until the device has been flushed.
 */
void loop_note_loss(const char *loop);
bool loop_has_untold_loss(const char *loop);

/* ---- qcow2.c */

int qcow2_open(const char *file, char device[DISK_PATH], char *why, size_t cap);
/* Serves a raw volume, and flushes it before each write is done. The rest works for it, too. */
int through_open(const char *volume, char device[DISK_PATH], char *why, size_t cap);
/* Ends such a server that a crash has left without a guest's device. */
void through_close_abandoned(const char *volume);
int qcow2_flush(const char *device);
/* What wasn't flushed may be lost. */
int qcow2_close(const char *device, const char *file);
bool qcow2_lies_on(const char *device, const char *file);
/* The thread that serves the device, or 0. */
pid_t qcow2_server(const char *device);

/* ---- nbd.c: a kernel nbd device whose requests travel over fd, which stays the caller's */

enum nbd_use { NBD_FOR_MIGRATION, NBD_FOR_STANDBY, NBD_FOR_HOLD, NBD_FOR_HOLD_WITH_SWITCH };

struct nbd;
int nbd_open(struct nbd **n, int fd, uint64_t sectors, enum nbd_use use, char *why, size_t cap);
const char *nbd_path(const struct nbd *n);
/* Returns 0 when everything that was written is on the other side's disk. */
int nbd_flush(struct nbd *n, char *why, size_t cap);
/* Reads one sector from the other side. Returns 0 or VI_EIO. */
int nbd_ping(struct nbd *n);
/* For NBD_FOR_HOLD_WITH_SWITCH: see DISK_KNOWS_SWITCH. Returns 0, VI_EIO, or VI_EUNSUPPORTED if the
 * standby has taken the switch for data. */
int nbd_sync_writes(struct nbd *n, bool each);
/* Likewise: writes or reads one sector, so many bytes behind the disk's end. */
bool nbd_pass_behind(struct nbd *n, bool writes, uint64_t behind, uint8_t data[DISK_SECTOR]);
/* See disk_copy_pass(). */
bool nbd_pass(struct nbd *n, bool writes, uint8_t *data, size_t len, uint64_t at);
/* Without `send` the kernel answers flushes itself. False: nothing has changed. */
bool nbd_send_flushes(struct nbd *n, bool send);
/* Ends the stream abruptly, so that the other side doesn't take it for a proper end. I/O that waits
 * in the device fails. */
void nbd_cut(struct nbd *n);
/* Tells the other side that this is the end, unless nbd_cut() was called. n may be NULL. */
void nbd_close(struct nbd *n);
/* Lets `use` connect a free device, and returns its result. VI_EFULL: there is none. */
int nbd_lend(int (*use)(void *arg, const char *device), void *arg, char device[DISK_PATH]);
/* Has the kernel make /dev/nbdNUMBER, if it can. In xen/disks/kernel/nbd_add.c. */
void nbd_add(unsigned number);

/* ---- serve.c */

/* How a standby's copy catches up. The first thread that knows it decides. */
enum nbd_start { NBD_UNDECIDED, NBD_RESUMES, NBD_TELLS_HASHES };

/* What a standby's server shares with the thread that sends its signs of life. */
struct nbd_watch {
    bool sync;         /* every write is synced before it is answered */
    bool failed;       /* the disk has failed */
    atomic_uint steps; /* grows before and after each request; odd while the disk works */
    uint64_t token;    /* in the copy's note; 0: it has none */
    atomic_int start;  /* enum nbd_start */
};
/* Returns what is decided afterwards. */
enum nbd_start nbd_watch_decide(struct nbd_watch *watch, enum nbd_start wish);
/* disk_serve(). watch is NULL for a migration. */
int nbd_serve(int fd, const struct disk_target *to, struct nbd_watch *watch, char *why, size_t cap);

/* ---- compare.c */

/* Reads the other side's hashes of all regions from `hashes`, and calls `compared` for each region
 * in turn, until that returns false. A region that can't be read here isn't equal. VI_EIO: the
 * comparison has ended early. The hasher gets the other side's key, if that sends one. */
int disk_compare(const struct disk_source *from, int hashes, struct disk_hasher *hasher,
                 bool (*compared)(void *arg, uint64_t region, bool equal), void *arg);

/* ---- in_use.c */

/* Only the first includes this process. */
enum disk_whose { USE_BY_ANYBODY, USE_BY_OTHERS, USE_BY_WRITERS };
/* Says how a volume or file is in use, or returns NULL. */
const char *disk_in_use(const char *path, enum disk_whose whose);
/* Has another process or a loop device opened it for writing? */
bool disk_has_other_writer(const char *path);
bool disk_has_writable_loop(const char *path);
/* Is a block device mounted, or otherwise open exclusively? */
bool disk_is_claimed(const char *device);

/* ---- io.c */

/* Opens a device or file for reading, past the cache if it allows that. Buffers need the alignment
 * DISK_SECTOR_MAX. */
int disk_open_direct(const char *path);
/* For a block device whose bytes were written below it: later readers must not get old ones from
 * its cache. */
void disk_drop_cache(const char *path);
/* The size of the disk that a target receives. VI_EINVAL: its volume or file is too small. */
int disk_target_sectors(const struct disk_target *to, uint64_t *sectors);
/* The path itself if it exists, or else the nearest directory above it. Returns out. */
const char *disk_nearest(const char *path, char out[DISK_PATH]);
/* Are they the same block device, or the same file? */
bool disk_is_same(const struct stat *a, const struct stat *b);
/* Reads one of a block device's files in sysfs, such as "dm/uuid". */
bool disk_attribute(dev_t device, const char *key, char *out, size_t cap);
/* The sectors that a block device has written or discarded since it appeared. */
bool disk_sectors_changed(dev_t device, uint64_t *sectors);
/* Does a descriptor in this folder of /proc lead to it? */
bool disk_is_in_folder(const char *folder, const struct stat *st, bool writable);

#endif
