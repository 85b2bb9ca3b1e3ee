/* The source's side of a disk's copy. See disk.h.
 *
 * 1. An nbd device is opened on the stream. 2. The disk's table becomes a mirror whose regions all
 * count as in sync, so that new writes go to both hosts. 3. The other side's hashes are compared
 * with the disk here. 4. A new mirror gets a log that marks the regions that differ, and the kernel
 * copies these. 5. When the guest is suspended, pending writes are completed on both sides and
 * flushed. Then the table is `linear` again, and the nbd device is closed.
 *
 * A write during step 3 may change a region after the other side has hashed it. The region then
 * seems to differ, and is copied once more. If a region here equals the other side's hash, it is
 * equal on both sides, because both have had the same writes since.
 *
 * After a failure the stream is cut, so that requests that wait in the second leg fail. Then the
 * table is `linear` again, and the nbd device is closed. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"

#define REGION_BYTES (DISK_REGION * 512)
/* Bytes per read. Reads are large, because a busy disk does only a few of them per second. */
#define READ_BYTES     (32 * REGION_BYTES)
#define WHOLE_REGION   1024 /* sectors in a region when the whole disk is copied */
#define HASHES_AT_ONCE 256

struct disk_copy {
    char name[DISK_NAME], below[DISK_PATH];
    uint64_t sectors, differed;
    struct nbd *nbd;
    bool holds;
    bool frozen; /* it is suspended, because its first leg has failed */
    /* The loop device of the mirror's log, which exists as long as this is open. -1: none. */
    int log_fd;
    char log[DISK_PATH];
};

/* ---- hashes */

/* Reads past the cache, since the device below has a cache of its own. */
static int open_direct(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    return fd >= 0 ? fd : open(path, O_RDONLY | O_CLOEXEC);
}

/* Calls `take` with the hash of each region. The last region may be short. */
static bool hash_each(const uint8_t *data, size_t len, bool (*take)(void *arg, const uint8_t *hash),
                      void *arg)
{
    uint8_t hash[DISK_HASH];
    for (size_t at = 0; at < len; at += REGION_BYTES)
        if (crypto_generichash(hash, DISK_HASH, data + at,
                               len - at < REGION_BYTES ? len - at : REGION_BYTES, NULL, 0) ||
            !take(arg, hash))
            return false;
    return true;
}

static int each_hash(const char *path, uint64_t sectors,
                     bool (*take)(void *arg, const uint8_t *hash), void *arg)
{
    uint64_t size = sectors * 512;
    int disk = open_direct(path), err = 0;
    void *buffer = NULL;
    if (disk < 0 || posix_memalign(&buffer, 4096, READ_BYTES)) {
        if (disk >= 0)
            close(disk);
        return disk < 0 ? VI_ENOTFOUND : VI_ENOMEM;
    }
    for (uint64_t at = 0; at < size && !err; at += READ_BYTES) {
        size_t len = size - at < READ_BYTES ? (size_t)(size - at) : READ_BYTES;
        if (!disk_read_all_at(disk, buffer, len, at) || !hash_each(buffer, len, take, arg))
            err = VI_EIO;
    }
    free(buffer);
    close(disk);
    return err;
}

struct telling {
    int fd;
    size_t n;
    uint8_t hashes[HASHES_AT_ONCE][DISK_HASH];
};

static bool tell(void *arg, const uint8_t *hash)
{
    struct telling *t = arg;
    memcpy(t->hashes[t->n++], hash, DISK_HASH);
    if (t->n < HASHES_AT_ONCE)
        return true;
    t->n = 0;
    return disk_write_all(t->fd, t->hashes, sizeof t->hashes);
}

int disk_tell_hashes(int fd, const char *path, char *why, size_t cap)
{
    struct telling t = {.fd = fd};
    uint64_t sectors = 0;
    int err = disk_sectors(path, &sectors);
    if (!err)
        err = each_hash(path, sectors, tell, &t);
    if (!err && !disk_write_all(fd, t.hashes, t.n * DISK_HASH))
        err = VI_EIO;
    if (err)
        snprintf(why, cap, "%s: its contents can't be read or compared", path);
    return err;
}

struct comparing {
    int fd;
    uint64_t region, differed;
    uint8_t *bits;
    int (*flush)(void *arg);
    void *arg;
    const struct disk_compared *told;
    time_t flushed, said;
};

static time_t seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec;
}

static bool compare(void *arg, const uint8_t *hash)
{
    struct comparing *c = arg;
    uint8_t theirs[DISK_HASH];
    if (!disk_read_all(c->fd, theirs, sizeof theirs))
        return false;
    if (memcmp(hash, theirs, sizeof theirs) == 0)
        c->bits[c->region / 8] |= (uint8_t)(1U << (c->region % 8));
    else
        c->differed++;
    c->region++;
    if (c->told && seconds() != c->said) {
        c->said = seconds();
        c->told->told(c->told->arg, c->region, c->differed);
    }
    if (seconds() - c->flushed >= DISK_QUIET_S) {
        c->flushed = seconds();
        return c->flush(c->arg) == 0;
    }
    return true;
}

int disk_compare(const char *path, uint64_t sectors, int hashes, uint8_t *bits, uint64_t *differed,
                 int (*flush)(void *arg), void *arg, const struct disk_compared *told)
{
    struct comparing k = {
        .fd = hashes, .bits = bits, .flush = flush, .arg = arg, .told = told, .flushed = seconds()};
    int err = each_hash(path, sectors, compare, &k);
    *differed = k.differed;
    return err;
}

static int flush_copy(void *arg)
{
    return disk_copy_flush(arg);
}

/* ---- tables */

/* The kernel refuses a region that is larger than the disk. */
static int whole_region(const struct disk_copy *c)
{
    return c->sectors < WHOLE_REGION ? DISK_REGION : WHOLE_REGION;
}

static int mirror(struct disk_copy *c, const char *log, char *why, size_t cap)
{
    char params[256];
    dev_t here, there;
    int err = dm_number(c->below, &here, why, cap);
    if (!err)
        err = dm_number(nbd_path(c->nbd), &there, why, cap);
    if (err)
        return err;
    snprintf(params, sizeof params, "%s 2 %u:%u 0 %u:%u 0 %s", log, major(here), minor(here),
             major(there), minor(there), c->holds ? "1 handle_errors" : "2 handle_errors keep_log");
    return dm_table(c->name, "mirror", c->sectors, params, true, why, cap);
}

static int write_log(struct disk_copy *c, const char *folder, const uint8_t *bits, char *why,
                     size_t cap)
{
    uint64_t regions = disk_regions(c->sectors);
    size_t size = disk_log_size(regions);
    uint8_t *log = malloc(size);
    char file[DISK_PATH + 32];
    int fd, err = log ? 0 : VI_ENOMEM;
    snprintf(file, sizeof file, "%s/violin-disk-log.XXXXXX", folder);
    fd = mkostemp(file, O_CLOEXEC);
    if (!err && fd < 0)
        err = VI_EIO;
    if (!err) {
        disk_log_encode(log, regions, bits);
        err = disk_write_all(fd, log, size) ? 0 : VI_EIO;
    }
    if (err)
        snprintf(why, cap, "can't write the mirror's log to %s: is there room?", folder);
    free(log);
    if (!err)
        err = loop_temporary(file, c->log, &c->log_fd, why, cap);
    if (fd >= 0) {
        close(fd);
        unlink(file); /* the loop device keeps the file */
    }
    return err;
}

/* Suspends the device and checks that both legs still work. Only the present table knows of a lost
 * leg, and a new one would not. So no write may come between this check and the new table. */
static int still_both(struct disk_copy *c, struct disk_mirror_status *s, char *why, size_t cap)
{
    int err = dm_suspend(c->name, true, why, cap);
    if (!err && disk_copy_status(c, s)) {
        snprintf(why, cap, "the other host's copy was lost");
        err = VI_EIO;
    }
    return err;
}

/* Finds and marks the regions that differ, while both sides get all writes. An error may leave the
 * device suspended; disk_copy_end() puts that right. */
static int only_differences(struct disk_copy *c, int hashes, const char *log_folder,
                            const struct disk_compared *told, char *why, size_t cap)
{
    uint64_t regions = disk_regions(c->sectors);
    uint8_t *bits = calloc(1, (size_t)(regions + 7) / 8);
    struct disk_mirror_status s;
    char log[192];
    dev_t n;
    int err =
        bits ? disk_compare(c->below, c->sectors, hashes, bits, &c->differed, flush_copy, c, told)
             : VI_ENOMEM;
    if (err)
        snprintf(why, cap, "the other host's copy can't be compared with this one");
    if (!err)
        err = write_log(c, log_folder, bits, why, cap);
    free(bits);
    if (!err)
        err = dm_number(c->log, &n, why, cap);
    if (err)
        return err;
    snprintf(log, sizeof log, "disk 2 %u:%u %d", major(n), minor(n), DISK_REGION);
    err = still_both(c, &s, why, cap);
    return err ? err : mirror(c, log, why, cap);
}

/* ---- disk.h */

static void release(struct disk_copy *c)
{
    if (c->nbd)
        nbd_close(c->nbd);
    if (c->log_fd >= 0)
        close(c->log_fd);
    free(c);
}

int disk_copy_begin(struct disk_copy **out, const char *name, const char *below, uint64_t sectors,
                    int fd, int hashes, bool standby, const char *log_folder,
                    const struct disk_compared *told, char *why, size_t cap)
{
    struct disk_copy *c = calloc(1, sizeof *c);
    char log[64];
    int err;
    if (!c || sodium_init() < 0 || strlen(name) >= sizeof c->name ||
        strlen(below) >= sizeof c->below || strlen(log_folder) >= DISK_PATH) {
        free(c);
        snprintf(why, cap, "out of memory, or a name that is too long");
        return VI_ENOMEM;
    }
    c->log_fd = -1;
    strcpy(c->name, name);
    strcpy(c->below, below);
    c->sectors = sectors;
    err = nbd_open(&c->nbd, fd, sectors, standby, why, cap);
    if (!err) {
        snprintf(log, sizeof log, hashes < 0 ? "core 1 %d" : "core 2 %d nosync", whole_region(c));
        c->differed = disk_regions(sectors);
        err = mirror(c, log, why, cap);
    }
    if (!err && hashes >= 0)
        err = only_differences(c, hashes, log_folder, told, why, cap);
    if (err) {
        disk_copy_end(c);
        return err;
    }
    *out = c;
    return 0;
}

int disk_copy_status(struct disk_copy *c, struct disk_mirror_status *s)
{
    char text[256], why[128];
    int err = dm_status(c->name, false, text, sizeof text, why, sizeof why);
    if (!err)
        err = disk_mirror_status_parse(s, text);
    if (!err && s->own_lost && !c->frozen)
        vi_log(VI_LOG_ERROR, "disk",
               "%s: %s failed while it was mirrored; only the other host may have what the guest "
               "wrote "
               "since",
               c->name, c->below);
    if (!err && s->own_lost && c->holds) {
        /* If the second leg were lost as well, the guest would get errors. */
        c->frozen = c->frozen || !dm_suspend(c->name, false, why, sizeof why);
        return 0;
    }
    return err ? err : s->broken ? VI_EIO : 0;
}

int disk_copy_flush(struct disk_copy *c)
{
    char why[128];
    return nbd_flush(c->nbd, why, sizeof why);
}

int disk_copy_ping(struct disk_copy *c)
{
    return nbd_ping(c->nbd);
}

uint64_t disk_copy_differed(const struct disk_copy *c)
{
    return c->differed;
}

/* Suspends the device, and checks that both legs have every write. */
static int suspend_whole(struct disk_copy *c, char *why, size_t cap)
{
    struct disk_mirror_status s;
    int err = still_both(c, &s, why, cap);
    if (err || s.whole)
        return err;
    snprintf(why, cap, "the other host's copy isn't complete yet");
    return VI_EIO;
}

/* Without keep_log the kernel holds a write or a flush that fails on one leg. The device is
 * suspended from the check until the new table is there, so no write passes in between. */
int disk_copy_hold(struct disk_copy *c, char *why, size_t cap)
{
    char log[64];
    int err;
    if (c->holds) /* a suspend that flushes would fail the writes that are held */
        return nbd_flush(c->nbd, why, cap);
    err = suspend_whole(c, why, cap);
    if (err)
        return err;
    snprintf(log, sizeof log, "core 2 %d nosync", whole_region(c));
    c->holds = true;
    err = mirror(c, log, why, cap);
    c->holds = !err;
    if (c->log_fd >= 0)
        close(c->log_fd);
    c->log_fd = -1;
    return err ? err : nbd_flush(c->nbd, why, cap);
}

int disk_copy_finish(struct disk_copy *c, char *why, size_t cap)
{
    int err = suspend_whole(c, why, cap), again;
    if (!err)
        err = nbd_flush(c->nbd, why, cap);
    if (!err)
        err = disk_linear(c->name, c->below, c->sectors, false, why, cap);
    if (err) {
        char ignored[128];
        again = dm_resume(c->name, ignored, sizeof ignored);
        return again ? again : err;
    }
    release(c);
    return 0;
}

void disk_copy_end(struct disk_copy *c)
{
    char why[128];
    if (!c)
        return;
    if (c->nbd)
        nbd_cut(c->nbd); /* otherwise the kernel would wait for the second leg's requests */
    if (!c->holds)
        (void)disk_linear(c->name, c->below, c->sectors, true, why, sizeof why);
    release(c);
}
