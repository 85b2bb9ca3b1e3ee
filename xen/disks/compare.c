/* Finds the regions in which two hosts' copies of a disk differ, by their hashes. See disk.h.
 *
 * The guest writes meanwhile. That does no harm, because each of those writes goes to both hosts.
 * It can only make a region seem to differ, which is then copied. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/zeros.h"

/* Reads are large, because a busy disk does only a few of them per second. */
#define REGIONS_AT_ONCE 32
#define READ_BYTES      (REGIONS_AT_ONCE * DISK_REGION_BYTES)

struct hashes {
    uint64_t first; /* region */
    size_t n;
    bool unreadable; /* the hashes are zeros */
    uint8_t of[REGIONS_AT_ONCE][DISK_HASH];
};

/* A disk that is being hashed. */
struct reading {
    int disk, holes;
    uint64_t hole_end; /* of the last hole that was found */
    uint8_t *data;
    uint8_t of_zeros[DISK_HASH]; /* the hash of a region */
};

void disk_hash(uint8_t out[DISK_HASH], const uint8_t *data, size_t len)
{
    (void)crypto_generichash(out, DISK_HASH, data, len, NULL, 0);
}

void disk_hash_blocks(uint8_t out[DISK_REGION_BLOCKS * DISK_HASH], const uint8_t *region)
{
    for (size_t i = 0; i < DISK_REGION_BLOCKS; i++)
        disk_hash(out + i * DISK_HASH, region + i * DISK_BLOCK, DISK_BLOCK);
}

/* The last region may be short. */
static void hash_all(struct reading *r, struct hashes *h, uint64_t first, size_t len)
{
    if (first >= r->hole_end)
        r->hole_end = first + zeros_hole_at(r->holes, first);
    bool hole = len == READ_BYTES && first + len <= r->hole_end;

    h->unreadable = !hole && !file_read_all_at(r->disk, r->data, len, first);
    for (size_t i = 0; i < h->n && !h->unreadable; i++) {
        size_t at = i * DISK_REGION_BYTES, left = len - at;
        if (hole || (left >= DISK_REGION_BYTES && zeros_are(r->data + at, DISK_REGION_BYTES)))
            memcpy(h->of[i], r->of_zeros, DISK_HASH);
        else
            disk_hash(h->of[i], r->data + at, left < DISK_REGION_BYTES ? left : DISK_REGION_BYTES);
    }
}

static int each_hash(const char *path, const char *file, uint64_t sectors,
                     bool (*take)(void *arg, const struct hashes *h), void *arg)
{
    uint64_t size = sectors * DISK_SECTOR;
    struct reading r = {.disk = disk_open_direct(path),
                        .holes = zeros_open_holes(path, file),
                        .data = aligned_alloc(DISK_SECTOR_MAX, READ_BYTES)};
    int err = 0;

    if (r.disk < 0)
        err = VI_ENOTFOUND;
    else if (!r.data || sodium_init() < 0)
        err = VI_ENOMEM;
    else
        disk_hash(r.of_zeros, memset(r.data, 0, DISK_REGION_BYTES), DISK_REGION_BYTES);

    for (uint64_t at = 0; at < size && !err; at += READ_BYTES) {
        size_t len = size - at < READ_BYTES ? (size_t)(size - at) : READ_BYTES;
        struct hashes h = {.first = at / DISK_REGION_BYTES,
                           .n = (size_t)disk_regions(len / DISK_SECTOR)};
        hash_all(&r, &h, at, len);
        err = take(arg, &h) ? 0 : VI_EIO;
    }

    free(r.data);
    if (r.disk >= 0)
        close(r.disk);
    if (r.holes >= 0)
        close(r.holes);
    return err;
}

static bool tell(void *fd, const struct hashes *h)
{
    return file_send_all(*(int *)fd, h->of, h->n * DISK_HASH);
}

int disk_tell_hashes(int fd, const char *path, char *why, size_t cap)
{
    uint64_t sectors = 0;
    int err = disk_sectors(path, &sectors);
    if (!err)
        err = each_hash(path, NULL, sectors, tell, &fd);
    if (err)
        snprintf(why, cap, "%s: its contents can't be read or compared", path);
    return err;
}

struct comparing {
    int fd;
    bool (*compared)(void *arg, uint64_t region, bool equal);
    void *arg;
};

static bool compare(void *arg, const struct hashes *h)
{
    const struct comparing *c = arg;
    uint8_t theirs[REGIONS_AT_ONCE][DISK_HASH];
    bool well = file_read_all(c->fd, theirs, h->n * DISK_HASH);
    for (size_t i = 0; well && i < h->n; i++)
        well = c->compared(c->arg, h->first + i,
                           !h->unreadable && memcmp(h->of[i], theirs[i], DISK_HASH) == 0);
    return well;
}

int disk_compare(const struct disk_source *from, int hashes,
                 bool (*compared)(void *arg, uint64_t region, bool equal), void *arg)
{
    struct comparing c = {.fd = hashes, .compared = compared, .arg = arg};
    return each_hash(from->below, from->file, from->sectors, compare, &c);
}
