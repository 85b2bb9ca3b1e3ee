/* Guests' disks as devices that can be copied to another host while the guest writes to them. This
 * is how the kernel carries out the operations on disks of policy/handover/README.md. The callers
 * have root; nothing here knows of guests or peers. README.md has the design and its reasons.
 *
 * All functions block, some of them for long, so call them in a thread of their own. They return 0,
 * or a vi_err with a sentence in why. */
#ifndef XEN_DISK_H
#define XEN_DISK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Sizes and places count in sectors of 512 bytes, whatever sector size the guest sees. */
#define DISK_SECTOR        512
#define DISK_SECTOR_MAX    4096 /* bytes in the largest sector that a guest may see */
#define DISK_BLOCK         4096 /* bytes that are sent, or left out, as one */
#define DISK_REGION        64   /* sectors that are compared as one: 32 KiB */
#define DISK_SECTORS_MAX   ((uint64_t)1 << 37) /* 64 TiB */
#define DISK_HASH          16                  /* bytes; see hash.h */
#define DISK_KEY           32
#define DISK_REGION_BLOCKS (DISK_REGION * DISK_SECTOR / DISK_BLOCK)
#define DISK_NAME          64 /* a device's name, with its NUL */
#define DISK_PATH          128

/* ---- pure: xen/disks/copy/wire.c
 * ------------------------------------------------------------------ */

/* An nbd request, as it arrives over the stream. The stream comes from another host, and a process
 * with root reads it, so everything in it is checked. */
#define DISK_REQUEST_SIZE 28
#define DISK_REPLY_SIZE   16
#define DISK_IO_MAX       (4 << 20)  /* bytes of one request */
#define DISK_ZEROS_MAX    (32 << 20) /* the same for zeros, which a slow disk may have to write */

enum disk_command {
    DISK_READ,
    DISK_WRITE,
    DISK_DISCONNECT,
    DISK_FLUSH,
    /* Violin's own. It is the first request if the disk's sectors don't have 512 bytes, and
     * `length` is their size. A host that can't keep the size ends the copy.
     */
    DISK_SECTOR_SIZE = 0x5601,
    /* Of these two, the first makes a range zeros. The
     * second names a region, and is followed by the hashes of its blocks. Its answer has a bit for
     * each block that is equal there, the lowest for the first. */
    DISK_ZEROS,
    DISK_COMPARE,
    /* Only for a host that has DISK_KNOWS_HISTORY: a question of copy/history.h. */
    DISK_HISTORY
};

#define DISK_FLAG_FUA 0x0001
/* Violin's own, on a flush: the copy has everything, so it may be read from now on. A standby
 * notes the token, which names the hold that begins. */
#define DISK_FLAG_WHOLE 0x8000
/* Violin's own, on a flush: it asks what the other host knows, instead. */
#define DISK_FLAG_HELLO   0x4000
#define DISK_KNOWS_BLOCKS 0x1 /* every answer has this bit */
/* A standby has one more block behind its disk, since the kernel can only read and write. If a
 * write there begins with 1, it syncs before it answers that and any later write. 0 ends that. */
#define DISK_KNOWS_SWITCH 0x2
/* Violin's own, on a flush before all other requests but DISK_SECTOR_SIZE: has the standby's copy
 * followed the hold with this token last? If the answer is 1, it sends no hashes. */
#define DISK_FLAG_RESUME 0x2000
/* Violin's own, beside DISK_FLAG_HELLO: the source can compare by a key. The other host may then
 * put DISK_KEY_MARK and a key between two batches of its hashes, and uses it for those that follow.
 * On a DISK_COMPARE: its hashes are made with that key. */
#define DISK_FLAG_KEYED 0x1000
#define DISK_KEY_MARK   "violin: keyed by" /* DISK_HASH bytes */
/* Violin's own, beside DISK_FLAG_HELLO: the source can copy by snapshots. If the other host knows
 * that, too, it ends its hashes. */
#define DISK_FLAG_HISTORY    0x0800
#define DISK_KNOWS_HISTORY   0x4
#define DISK_WANTS_SNAPSHOTS 0x8 /* the operator's */
/* A standby takes those that it has space for, and answers the questions of copy/keep.h. */
#define DISK_KEEPS_SNAPSHOTS 0x100
/* A standby answers the questions of verify/digest.h. */
#define DISK_KNOWS_DIGESTS 0x1000

struct disk_request {
    enum disk_command command;
    uint16_t flags;
    uint64_t handle;
    uint64_t offset; /* in bytes; offset and length are inside the device */
    uint32_t length; /* a WRITE is followed by its bytes */
    uint64_t token;  /* a FLUSH and a HISTORY have it in the place of the offset */
};

/* data has DISK_REQUEST_SIZE bytes, and size is the device's size in bytes. VI_EPROTO: the request
 * is invalid, and the stream can't be used any more. */
int disk_request_decode(struct disk_request *q, const uint8_t *data, uint64_t size);
void disk_reply_encode(uint8_t out[DISK_REPLY_SIZE], uint64_t handle, uint32_t error);
/* The reply to a question. */
void disk_answer_encode(uint8_t out[DISK_REPLY_SIZE], uint64_t handle, uint32_t answer);
/* How many bytes follow the request. */
size_t disk_request_brings(const struct disk_request *q);

/* The client's side. data has DISK_REPLY_SIZE bytes. VI_EPROTO: it isn't a reply. VI_EIO: the
 * request failed. */
void disk_request_encode(uint8_t out[DISK_REQUEST_SIZE], const struct disk_request *q);
int disk_reply_decode(const uint8_t *data, uint64_t *handle);
/* What a reply that was decoded answers to a question; 0 if it is a plain one. */
uint32_t disk_reply_answer(const uint8_t *data);

/* Can a disk of so many sectors be given to a guest with this sector size, in bytes? */
bool disk_sector_size_ok(uint64_t size, uint64_t sectors);

/* The status that the device mapper gives for a mirror of this host's disk and another host's. */
struct disk_mirror_status {
    bool own_failed, other_failed;
    bool own_write_failed; /* not only a read */
};
int disk_mirror_status_parse(struct disk_mirror_status *s, const char *text);
/* Finds the device below in the table of a `linear`, a `delay` or a `mirror` target: the one that
 * is read, or the first leg. VI_EPROTO: it is no such table. */
int disk_table_below(const char *target, const char *table, unsigned *major_is, unsigned *minor_is);

/* Violin's name in the device mapper's statistics: dmstats leaves those of other programs alone. */
#define DISK_COUNTER "violin"

struct disk_counts {
    int id;
    uint64_t sectors, step; /* of the device, and of one area; never 0 */
    /* the label */
    uint64_t token;
    uint64_t sectors_before; /* that the device had written when the counts were cleared */
    int confirmed;
};
/* Reads the first line of the answer to `@stats_list`. VI_EPROTO: it has no counts of Violin. */
int disk_counts_parse(struct disk_counts *c, const char *text);

/* A line of the device mapper's statistics: an area's first sector, and how many sectors were
 * written to it. VI_EPROTO: it is no such line. */
int disk_area_parse(const char *line, uint64_t *first, uint64_t *written);

uint64_t disk_regions(uint64_t sectors);

/* ---- pure: what is wrong with this host's disk, xen/disks/copy/damage.c
 * --------------------------- */

/* A disk with more damage than this can't be salvaged. */
#define DISK_LOST_RANGES_MAX  256
#define DISK_LOST_SECTORS_MAX ((64 << 20) / DISK_SECTOR)

struct disk_range {
    uint64_t first, sectors;
};

struct disk_damage {
    unsigned n;
    struct disk_range unreadable[DISK_LOST_RANGES_MAX]; /* in order, and no two touch */
    /* The disk has failed to store a write from its cache, and may not have told its guest. Nobody
     * knows which write. */
    bool writes_lost;
};

/* Notes sectors that can't be read. False: that is more damage than can be salvaged. */
bool disk_damage_add(struct disk_damage *d, uint64_t first, uint64_t sectors);

/* ---- devices: xen/disks/kernel/dm.c, routes.c and loop.c
 * -------------------------------------------- */

/* Makes the device /dev/mapper/NAME, `linear` on the block device `below`, which must have at least
 * this many sectors. Its path is returned in path. An existing device isn't changed.
 * VI_EUNSUPPORTED: this kernel has no device mapper. */
int disk_open(const char *name, const char *below, uint64_t sectors, char path[DISK_PATH],
              char *why, size_t cap);
/* Gives a `linear` device that has fewer sectors this many, and a loop device below it its file's
 * size. Its guest only waits for a moment. Any other device isn't changed. */
int disk_extend(const char *name, const char *below, uint64_t sectors, char *why, size_t cap);
int disk_close(const char *name, char *why, size_t cap);
/* Path of this host's block device below the device. VI_ENOTFOUND: there is no such device. */
int disk_below(const char *name, char path[DISK_PATH], char *why, size_t cap);
/* Is `device` the block device at path, or a loop device on the file at path? False if path has
 * been replaced by another file since. */
bool disk_lies_on(const char *device, const char *path);
/* Makes the device `linear`. Pending writes are completed first if possible. With `now` they are
 * given to the new table instead. */
int disk_linear(const char *name, const char *below, uint64_t sectors, bool now, char *why,
                size_t cap);
/* How many processes or devices have it open. */
int disk_users(const char *name, unsigned *n, char *why, size_t cap);
/* Makes the device `linear` again, wherever a copy or a hold has left it. Writes that waited for
 * the other host go on. Those that waited because this host's disk failed get their error. */
int disk_settle(const char *name, uint64_t sectors, char *why, size_t cap);
enum disk_hold {
    DISK_FREE,
    DISK_HELD,      /* no write is done before the standby has it */
    DISK_OWN_FAILED /* the same, and this host's own copy has failed */
};
/* Does the device hold? One that doesn't exist is free. */
int disk_holds(const char *name, enum disk_hold *hold, char *why, size_t cap);
/* Makes a loop device on the file, with sectors of sector_size bytes; 0 stands for 512. It stays
 * until disk_loop_close(). */
int disk_loop_open(const char *file, unsigned sector_size, char path[DISK_PATH], char *why,
                   size_t cap);
int disk_loop_close(const char *path);
/* The exact size of a block device or file. */
int disk_sectors(const char *path, uint64_t *sectors);
/* Bytes in a sector of a block device; 512 for a file. */
unsigned disk_sector_size(const char *path);

/* ---- the destination of a copy: xen/disks/copy/serve.c, signs.c and compare.c
 * --------------------- */

struct note;
struct history_store;
struct keep_question;

/* The server makes it if the source wants one, while another thread tells the hashes. It begins as
 * zeros. */
struct disk_key {
    atomic_bool is_made;
    uint8_t bytes[DISK_KEY];
    atomic_bool wanted, unwanted; /* the hashes, once the source's requests have shown that */
};

struct disk_target {
    const char *path; /* the file or the adopted device */
    uint64_t sectors; /* of the disk, whose volume or file may be larger; 0: all of that */
    bool thin;        /* zeros take no room there */
    bool equal;       /* a standby copy that has all of the true one already */
    /* The thin volume or file whose pool the copy must not fill (pool.h). May be NULL. */
    const char *pooled;
    /* A directory for the log by which a copy that breaks off is undone (undo.h). May be NULL. */
    const char *undo_in;
    /* Called before the first write, with the size of the disk's sectors at the source. An error
     * ends the copy. NULL: only 512 bytes are accepted. */
    int (*sized)(void *arg, unsigned sector_size, char *why, size_t cap);
    /* Called before the first write to a copy that isn't whole, and when it is whole again.
     * May be NULL. */
    void (*partial)(void *arg, bool is);
    /* Called when the storage has failed a request. May be NULL. */
    void (*failed)(void *arg);
    /* Closes the descriptor that was written to. NULL: close() does. */
    void (*close)(void *arg, int fd);
    void *arg;
    const struct note *note; /* a standby copy's */
    struct disk_key *key;    /* NULL: hashes have none */
    /* NULL: the copy can have no snapshots. Otherwise it needs `key` and `sectors`. */
    const struct history_store *history;
    bool wants_snapshots;
    bool digests; /* see DISK_KNOWS_DIGESTS */
    /* Answers for a standby copy that can have snapshots. May be NULL. */
    bool (*keep)(void *arg, const struct keep_question *q);
};

/* Answers the requests that come over fd. Returns 0 when the source ends the copy, or VI_EIO when
 * the stream breaks or the disk fails. To stop it, shut fd down. All writes are on the disk when it
 * returns 0. fd stays the caller's. */
int disk_serve(int fd, const struct disk_target *to, char *why, size_t cap);
/* The same for a standby copy. It also sends what disk_standby_greet() reads over `signs`.
 * *failed: the copy may lack a write that was answered. */
int disk_serve_standby(int fd, int signs, const struct disk_target *to, bool *failed, char *why,
                       size_t cap);
/* Writes the hashes of all regions of the target to fd. A region that can't be read gets a hash
 * that no bytes have, so it is written anew. */
int disk_tell_hashes(int fd, const struct disk_target *to, char *why, size_t cap);

/* ---- the source of a copy: xen/disks/copy/copy.c
 * -------------------------------------------------- */

/* What a standby has to build on. The numbers are sent. */
enum disk_base {
    DISK_BASE_NONE,
    DISK_BASE_HASHES, /* a copy whose hashes follow, unless it resumes */
    DISK_BASE_EQUAL   /* the copy that a guest has left, which hasn't run at the source yet */
};

/* The source's first step with a standby. cached: the guest sends flushes; otherwise the standby
 * must sync every write. After any hashes, a byte comes over `signs` in each second in which the
 * standby has worked. */
int disk_standby_greet(int fd, int signs, bool cached, enum disk_base *base, char *why, size_t cap);

struct disk_user;

/* What the pointers lead to must last as long as the copy. */
struct disk_source {
    /* The name of the guest's device. NULL: a simulated guest writes to the file `below` itself,
     * and reports that with disk_copy_wrote(). */
    const char *device;
    /* Not NULL: this guest uses the disk directly (user.h), and there is no `device`. */
    const struct disk_user *user;
    const char *below; /* what is read: this host's block device below the guest's */
    const char *file;  /* the file behind `below`, if that is a loop device; or NULL */
    uint64_t sectors;
    int fd; /* a connected stream socket to disk_serve(); it stays the caller's */
    bool standby;
    bool succeeds;       /* the disk holds for another standby, whose place this one is to take */
    uint64_t token;      /* for a standby: names the hold that this copy leads to (written.h) */
    const char *written; /* for a simulated guest's standby: the file of written.h */
    bool salvage;        /* damage doesn't end the copy: what can't be read is sent as zeros */
    /* What an earlier copy of the disk has found, or zeros. It becomes what this one finds. */
    struct disk_damage *damage;
    const struct history_store *history; /* NULL: it isn't copied by snapshots */
    bool has_snapshots;                  /* of the operator's */
    /* Sectors that are equal on both hosts, and how many weren't at the beginning. While the disk
     * is compared, both count only what has been compared. May be NULL. */
    void (*told)(void *arg, uint64_t in_sync, uint64_t to_copy);
    void *arg;
};

enum disk_copy_state {
    DISK_COPY_BUSY,  /* the next step has more to send */
    DISK_COPY_WHOLE, /* the other host has everything, and gets each further write */
};

struct disk_copy;
/* Doesn't block. NULL: out of memory. */
struct disk_copy *disk_copy_new(const struct disk_source *from);
/* Only after disk_copy_end(), if it was begun. c may be NULL. */
void disk_copy_free(struct disk_copy *c);
/* For simulated guests, from any thread: reports a write of len bytes at the offset `at`; and asks
 * whether the other host has answered for every write that was reported. */
void disk_copy_wrote(struct disk_copy *c, uint64_t at, size_t len);
bool disk_copy_answered(struct disk_copy *c);

/* One thread calls the rest. After an error only disk_copy_end() may follow, and the guest's own
 * copy has all that the guest was told it has. */

/* From now on the guest's writes go to the other host, too. hashes is a descriptor from which the
 * hashes of that host's old copy are read, or -1 to copy everything. It stays the caller's. */
#define DISK_NOTHING_DIFFERS (-2) /* in its place: only further writes are sent */
#define DISK_MARKED_DIFFERS  (-3) /* only for copier_begin(): what it has been told of */
int disk_copy_begin(struct disk_copy *c, int hashes, char *why, size_t cap);
/* Sends some more, and checks that all is well. Call it a few times a second even when the copy is
 * whole, or holds. */
int disk_copy_step(struct disk_copy *c, enum disk_copy_state *state, char *why, size_t cap);
/* Makes a whole copy hold, and flushes the other side. It may hold after an error, too. A successor
 * stops the guest's writes instead, until it is switched to. */
int disk_copy_hold(struct disk_copy *c, char *why, size_t cap);
/* Lets these writes go on with the successor. The former standby's copy must have ended. */
int disk_copy_switch(struct disk_copy *c, char *why, size_t cap);
/* Asks a standby about the operator's snapshots, before or under the hold. False: it says no, can
 * have none, or is lost, which the next step finds out. */
bool disk_copy_ask(struct disk_copy *c, const struct keep_question *q);
/* Call it when the guest has stopped writing. Tells the other host that its copy is complete, if it
 * has every write. */
int disk_copy_finish(struct disk_copy *c, char *why, size_t cap);
/* The device becomes `linear`, unless it holds. The stream is only cut if the device holds, so that
 * the caller can say why the copy has ended before anybody sees that it has. */
void disk_copy_end(struct disk_copy *c);
/* Has this host's storage failed a request of the guest or of the copy? Also after its end. */
bool disk_copy_met_failure(const struct disk_copy *c);

/* For a copy that holds, one more thread may call these two until disk_copy_end(). */

/* Writes or reads whole sectors at the standby alone. data has the alignment DISK_SECTOR_MAX. */
bool disk_copy_pass(struct disk_copy *c, bool writes, uint8_t *data, size_t len, uint64_t at);
bool disk_copy_flush(struct disk_copy *c);

#endif
