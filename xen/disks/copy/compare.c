/* Finds the regions in which two hosts' copies of a disk differ, by their hashes. See disk.h.
 *
 * The guest writes meanwhile. That does no harm, because each of those writes goes to both hosts.
 * It can only make a region seem to differ, which is then copied. */
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/zeros.h"

/* Reads are large, because a busy disk does only a few of them per second. */
#define REGIONS_AT_ONCE 32
#define READ_BYTES      (REGIONS_AT_ONCE * DISK_REGION_BYTES)
#define HELLO_MS        2000
#define LOOK_MS         10

_Static_assert(sizeof DISK_KEY_MARK - 1 == DISK_HASH, "the mark stands in the place of a hash");

/* One batch. */
struct hashes {
    uint64_t first; /* region */
    size_t n;
    bool unreadable; /* the hashes are zeros */
    uint8_t of[REGIONS_AT_ONCE][DISK_HASH];
};

/* A disk that is being hashed. */
struct reading {
    int disk, holes;
    uint64_t size;
    uint64_t hole_end; /* of the last hole that was found */
    uint8_t *data;
    struct disk_hasher *hasher;
    uint8_t of_zeros[DISK_HASH]; /* the hash of a region */
};

static void hash_zeros(struct reading *r)
{
    disk_hash(r->hasher, r->of_zeros, memset(r->data, 0, DISK_REGION_BYTES), DISK_REGION_BYTES);
}

/* Call reading_close() after an error, too. */
static int reading_open(struct reading *r, const char *path, const char *file, uint64_t sectors,
                        struct disk_hasher *hasher)
{
    *r = (struct reading){.disk = disk_open_direct(path),
                          .holes = zeros_open_holes(path, file),
                          .size = sectors * DISK_SECTOR,
                          .data = aligned_alloc(DISK_SECTOR_MAX, READ_BYTES),
                          .hasher = hasher};
    if (r->disk < 0)
        return VI_ENOTFOUND;
    if (!r->data || sodium_init() < 0)
        return VI_ENOMEM;

    hash_zeros(r);
    return 0;
}

static void reading_close(struct reading *r)
{
    free(r->data);
    file_close(r->disk);
    file_close(r->holes);
}

static bool use_key(struct reading *r, const uint8_t key[DISK_KEY])
{
    if (!disk_hasher_set_key(r->hasher, key))
        return false;
    hash_zeros(r);
    return true;
}

/* Hashes the batch that begins at the byte `first`. The disk's last region may be short. */
static void hash_batch(struct reading *r, struct hashes *h, uint64_t first)
{
    size_t len = r->size - first < READ_BYTES ? (size_t)(r->size - first) : READ_BYTES;

    if (first >= r->hole_end)
        r->hole_end = first + zeros_hole_at(r->holes, first);
    bool hole = len == READ_BYTES && first + len <= r->hole_end;

    *h = (struct hashes){.first = first / DISK_REGION_BYTES,
                         .n = (size_t)disk_regions(len / DISK_SECTOR),
                         .unreadable = !hole && !file_read_all_at(r->disk, r->data, len, first)};
    for (size_t i = 0; i < h->n && !h->unreadable; i++) {
        size_t at = i * DISK_REGION_BYTES;
        size_t n = len - at < DISK_REGION_BYTES ? len - at : DISK_REGION_BYTES;

        if (hole || (n == DISK_REGION_BYTES && vi_all_zeros(r->data + at, n)))
            memcpy(h->of[i], r->of_zeros, DISK_HASH);
        else
            disk_hash(r->hasher, h->of[i], r->data + at, n);
    }
}

/* ---- the host that has the old copy */

/* It doesn't wait for the key, because a source may never ask for one. */
static bool tell_batch(struct reading *r, int fd, const struct disk_target *to, uint64_t first)
{
    const struct disk_key *key = to->key;
    struct hashes h;

    if (key && !r->hasher->gmac && atomic_load(&key->is_made) && use_key(r, key->bytes) &&
        !(file_send_all(fd, DISK_KEY_MARK, DISK_HASH) && file_send_all(fd, key->bytes, DISK_KEY)))
        return false;

    hash_batch(r, &h, first);
    if (h.unreadable && to->failed)
        to->failed(to->arg);
    return file_send_all(fd, h.of, h.n * DISK_HASH);
}

/* Snapshots may make the hashes needless, so they wait a moment for the source's greeting. */
static void await_source(int fd, const struct disk_key *key)
{
    for (unsigned ms = 0; ms < HELLO_MS && !key->wanted && !key->unwanted; ms += LOOK_MS)
        if (poll(&(struct pollfd){.fd = fd}, 1, LOOK_MS) > 0)
            return;
}

static int tell_all(int fd, const struct disk_target *to, uint64_t sectors)
{
    struct disk_hasher hasher = {0};
    struct reading r;
    int err = reading_open(&r, to->path, NULL, sectors, &hasher);

    if (to->history && to->pooled)
        await_source(fd, to->key);
    for (uint64_t at = 0; at < r.size && !err && !(to->key && to->key->unwanted); at += READ_BYTES)
        err = tell_batch(&r, fd, to, at) ? 0 : VI_EIO;

    reading_close(&r);
    disk_hasher_clear(&hasher);
    return err;
}

int disk_tell_hashes(int fd, const struct disk_target *to, char *why, size_t cap)
{
    uint64_t sectors = 0;
    int err = disk_target_sectors(to, &sectors);
    if (!err)
        err = tell_all(fd, to, sectors);
    if (err)
        snprintf(why, cap, "%s: its contents can't be read or compared", to->path);
    return err;
}

/* ---- the source */

/* Reads a batch's first hash, and the key if one comes before it. */
static bool hear_first(struct reading *r, int fd, uint8_t hash[DISK_HASH])
{
    uint8_t key[DISK_KEY];

    if (!file_read_all(fd, hash, DISK_HASH))
        return false;
    if (r->hasher->gmac || memcmp(hash, DISK_KEY_MARK, DISK_HASH) != 0)
        return true;
    return file_read_all(fd, key, sizeof key) && use_key(r, key) &&
           file_read_all(fd, hash, DISK_HASH);
}

int disk_compare(const struct disk_source *from, int hashes, struct disk_hasher *hasher,
                 bool (*compared)(void *arg, uint64_t region, bool equal), void *arg)
{
    uint8_t theirs[REGIONS_AT_ONCE][DISK_HASH];
    struct hashes h;
    struct reading r;
    int err = reading_open(&r, from->below, from->file, from->sectors, hasher);
    bool well = !err;

    for (uint64_t at = 0; at < r.size && well; at += READ_BYTES) {
        if (!(well = hear_first(&r, hashes, theirs[0])))
            break;
        hash_batch(&r, &h, at);

        well = file_read_all(hashes, theirs + 1, (h.n - 1) * DISK_HASH);
        for (size_t i = 0; well && i < h.n; i++)
            well = compared(arg, h.first + i,
                            !h.unreadable && memcmp(h.of[i], theirs[i], DISK_HASH) == 0);
    }

    reading_close(&r);
    return err || well ? err : VI_EIO;
}
