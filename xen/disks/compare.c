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

/* Reads are large, because a busy disk does only a few of them per second. */
#define REGIONS_AT_ONCE 32
#define READ_BYTES      (REGIONS_AT_ONCE * DISK_REGION_BYTES)

struct hashes {
    uint64_t first; /* region */
    size_t n;
    bool unreadable; /* the hashes are zeros */
    uint8_t of[REGIONS_AT_ONCE][DISK_HASH];
};

/* The last region may be short. */
static void hash_all(struct hashes *h, const uint8_t *data, size_t len)
{
    for (size_t i = 0; i < h->n; i++) {
        size_t at = i * DISK_REGION_BYTES, left = len - at;
        (void)crypto_generichash(h->of[i], DISK_HASH, data + at,
                                 left < DISK_REGION_BYTES ? left : DISK_REGION_BYTES, NULL, 0);
    }
}

static int each_hash(const char *path, uint64_t sectors,
                     bool (*take)(void *arg, const struct hashes *h), void *arg)
{
    uint64_t size = sectors * DISK_SECTOR;
    uint8_t *data = aligned_alloc(DISK_SECTOR_MAX, READ_BYTES);
    int disk = disk_open_direct(path), err = 0;
    if (disk < 0)
        err = VI_ENOTFOUND;
    else if (!data || sodium_init() < 0)
        err = VI_ENOMEM;

    for (uint64_t at = 0; at < size && !err; at += READ_BYTES) {
        size_t len = size - at < READ_BYTES ? (size_t)(size - at) : READ_BYTES;
        struct hashes h = {.first = at / DISK_REGION_BYTES,
                           .n = (size_t)disk_regions(len / DISK_SECTOR),
                           .unreadable = !file_read_all_at(disk, data, len, at)};
        if (!h.unreadable)
            hash_all(&h, data, len);
        err = take(arg, &h) ? 0 : VI_EIO;
    }

    free(data);
    if (disk >= 0)
        close(disk);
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
        err = each_hash(path, sectors, tell, &fd);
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

int disk_compare(const char *path, uint64_t sectors, int hashes,
                 bool (*compared)(void *arg, uint64_t region, bool equal), void *arg)
{
    struct comparing c = {.fd = hashes, .compared = compared, .arg = arg};
    return each_hash(path, sectors, compare, &c);
}
