/* Guests' disks as devices that can be copied to another host while the guest writes to them. This
 * is how the kernel carries out the operations on disks of policy/handover/README.md. The callers
 * have root; nothing here knows of guests or peers.
 *
 * A guest uses a device of the kernel's device mapper. Its table is `linear` on the loop device or
 * volume that holds the bytes, so that the table can be changed while the guest runs. For a copy
 * the table becomes `mirror`, with an nbd device as its second leg. The requests of that nbd device
 * travel over any connected stream socket to disk_serve() on the other host. New writes then go to
 * both legs, and the kernel copies the rest region by region. If the second leg fails, the guest
 * goes on with the first.
 *
 * The other host may have an old copy of the disk. It then sends a hash of every region, and the
 * mirror begins with a log that marks only the regions that differ, so that only these are copied.
 * Neither host has to remember what was written since the old copy was made.
 *
 * The mirror of a standby copy stays. Once it is in sync, it is changed to one that *holds*: if a
 * leg fails, writes wait in the kernel until the table is `linear` again. That needs no process.
 *
 * All functions block, some of them for long, so call them in a thread of their own. They return 0,
 * or a vi_err with a sentence in why. */
#ifndef XEN_DISK_H
#define XEN_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Sectors (of 512 bytes) in a region of 32 KiB. The mirror's log has one bit for each region. */
#define DISK_REGION      64
#define DISK_SECTORS_MAX ((uint64_t)1 << 32) /* 2 TiB: 2^26 regions, 1 GiB of hashes */
#define DISK_HASH        16                  /* BLAKE2b-128 */
#define DISK_NAME        64                  /* a device's name, with its NUL */
#define DISK_PATH        128

/* ---- pure: xen/disks/wire.c ------------------------------------------------------------------ */

/* A request of the kernel's nbd client, as it arrives over the stream. The stream comes from
 * another host, and a process with root reads it, so everything in it is checked. */
#define DISK_REQUEST_SIZE 28
#define DISK_REPLY_SIZE   16
#define DISK_IO_MAX       (4 << 20) /* bytes of one request */

enum disk_command { DISK_READ, DISK_WRITE, DISK_DISCONNECT, DISK_FLUSH };

struct disk_request {
    enum disk_command command;
    uint64_t handle;
    uint64_t offset; /* in bytes; offset and length are inside the device */
    uint32_t length; /* for READ and WRITE; a WRITE is followed by its bytes */
};

/* data has DISK_REQUEST_SIZE bytes, and size is the device's size in bytes. VI_EPROTO: the request
 * is invalid, and the stream can't be used any more. */
int disk_request_decode(struct disk_request *q, const uint8_t *data, uint64_t size);
void disk_reply_encode(uint8_t out[DISK_REPLY_SIZE], uint64_t handle, uint32_t error);

/* The client's side, for a program that sends requests without the kernel (files.h). data has
 * DISK_REPLY_SIZE bytes. VI_EPROTO: it isn't a reply. VI_EIO: the request failed. */
void disk_request_encode(uint8_t out[DISK_REQUEST_SIZE], const struct disk_request *q);
int disk_reply_decode(const uint8_t *data, uint64_t *handle);

/* The status that the device mapper gives for a mirror with two legs. */
struct disk_mirror_status {
    uint64_t in_sync, regions;
    bool whole;    /* both legs work, and all regions are in sync */
    bool broken;   /* a leg has failed */
    bool own_lost; /* the first leg has failed: the second has writes that the first lacks */
};
int disk_mirror_status_parse(struct disk_mirror_status *s, const char *text);

/* The mirror's log as the kernel reads it (dm-log, version 2). It has a bit for each region, set if
 * both legs are equal there. disk_log_size() is its size in bytes. bits has (regions + 7) / 8
 * bytes, with the first region in the least significant bit. */
size_t disk_log_size(uint64_t regions);
void disk_log_encode(uint8_t *log, uint64_t regions, const uint8_t *bits);
uint64_t disk_regions(uint64_t sectors);

/* ---- devices: xen/disks/dm.c ----------------------------------------------------------------- */

/* Makes the device /dev/mapper/NAME, `linear` on the block device `below`, which must have at least
 * this many sectors. Its path is returned in path. An existing device isn't changed.
 * VI_EUNSUPPORTED: this kernel has no device mapper. */
int disk_open(const char *name, const char *below, uint64_t sectors, char path[DISK_PATH],
              char *why, size_t cap);
int disk_close(const char *name, char *why, size_t cap);
/* Path of the block device below the device; for a mirror, of its first leg. VI_ENOTFOUND: there is
 * no such device. */
int disk_below(const char *name, char path[DISK_PATH], char *why, size_t cap);
/* Is `device` the block device at path, or a loop device on the file at path? False if path has
 * been replaced by another file since. */
bool disk_lies_on(const char *device, const char *path);
/* Makes the device `linear` again, whatever its table is. Pending writes are completed first if
 * possible. With `now` they are not waited for. */
int disk_linear(const char *name, const char *below, uint64_t sectors, bool now, char *why,
                size_t cap);
/* How many processes or devices have it open. */
int disk_users(const char *name, unsigned *n, char *why, size_t cap);
/* Makes the device `linear` again if an earlier process left it as a mirror. Writes that the second
 * leg still lacks are not waited for, and those that were held go on. */
int disk_settle(const char *name, uint64_t sectors, char *why, size_t cap);
enum disk_hold {
    DISK_FREE,
    DISK_HELD,      /* no write is done before the standby has it */
    DISK_OWN_FAILED /* the same, and this host's own copy has failed */
};
/* Is the device a mirror that holds? One that doesn't exist is free. */
int disk_holds(const char *name, enum disk_hold *hold, char *why, size_t cap);
/* Makes a loop device on the file. It stays until disk_loop_close(). */
int disk_loop_open(const char *file, char path[DISK_PATH], char *why, size_t cap);
int disk_loop_close(const char *path);
/* The exact size of a block device or file. */
int disk_sectors(const char *path, uint64_t *sectors);

/* ---- the copy: xen/disks/copy.c -------------------------------------------------------------- */

/* The destination's side. Answers the requests that come over fd, from and to the device or file at
 * path. Returns 0 when the source ends the copy, or VI_EIO when the stream breaks. To stop it, shut
 * fd down. All writes are on the disk when it returns. *written is their size in bytes. fd stays
 * the caller's. */
int disk_serve(int fd, const char *path, uint64_t *written, char *why, size_t cap);
/* The same for a standby copy. It also sends what disk_standby_greet() reads over `signs`, and ends
 * at the first error of the disk. *failed: the copy may lack a write that was answered. */
int disk_serve_standby(int fd, int signs, const char *path, bool *failed, char *why, size_t cap);
/* The source's first step with a standby. cached: the guest sends flushes; otherwise the standby
 * must sync every write. *hashes: the standby has a copy to build on, whose hashes follow on
 * `signs`. After them a byte comes in each second in which the standby has worked. */
int disk_standby_greet(int fd, int signs, bool cached, bool *hashes, char *why, size_t cap);
/* Writes the hashes of all regions of the device or file at path to fd. */
int disk_tell_hashes(int fd, const char *path, char *why, size_t cap);

/* The source's side: mirrors the device `name` to the other end of fd. hashes is a descriptor from
 * which the other side's hashes are read, or -1 to copy everything. Both descriptors stay the
 * caller's. log_folder is where the mirror's log may be while the copy runs, preferably in memory.
 * told may be NULL. */
struct disk_copy;
/* Progress of the comparison with an old copy: how many regions have been compared, and how many of
 * them differ. Called about once a second, from the thread that compares. */
struct disk_compared {
    void (*told)(void *arg, uint64_t regions, uint64_t differed);
    void *arg;
};
int disk_copy_begin(struct disk_copy **copy, const char *name, const char *below, uint64_t sectors,
                    int fd, int hashes, bool standby, const char *log_folder,
                    const struct disk_compared *told, char *why, size_t cap);
/* How far the copy is. VI_EIO: the other leg has failed, and the guest goes on with its own
 * copy, unless the mirror holds. If the first leg of such a mirror has failed, the device is
 * suspended, and that is no error. */
int disk_copy_status(struct disk_copy *c, struct disk_mirror_status *s);
/* Flushes the other side's disk, which also keeps the stream alive. Returns 0 when all writes are
 * on that disk, or VI_EIO. */
int disk_copy_flush(struct disk_copy *c);
/* Asks the other side for an answer that costs it nothing. Returns 0 or VI_EIO. */
int disk_copy_ping(struct disk_copy *c);
/* Makes a mirror that is in sync hold, and flushes the other side. It may hold after an error, too.
 * Call disk_copy_end() then. */
int disk_copy_hold(struct disk_copy *c, char *why, size_t cap);
/* How many regions differed at the beginning. */
uint64_t disk_copy_differed(const struct disk_copy *c);
/* Ends the mirror after the guest has stopped writing, when both copies have all writes. Frees c on
 * success. An error means that the other copy isn't complete. The guest's own copy always is. Then
 * call disk_copy_end(). */
int disk_copy_finish(struct disk_copy *c, char *why, size_t cap);
/* Gives the copy up: the device becomes `linear` at once, unless it holds. Frees c. */
void disk_copy_end(struct disk_copy *c);

#endif
