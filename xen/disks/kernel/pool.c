/* See pool.h. Linux's Documentation/admin-guide/device-mapper/thin-provisioning.rst has the tables
 * and the status. */
#include "xen/disks/kernel/pool.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

#include "xen/disks/internal.h"

#define METADATA_BLOCK    8 /* sectors */
#define RESERVE_PART      20
#define POOL_RESERVE_MOST (((uint64_t)8 << 30) / DISK_SECTOR)
#define FILES_RESERVE_MOST                                                                         \
    ((256 << 20) / DISK_SECTOR)                /* ext4 keeps more for root, and so for guests */
#define FILES_CHUNK ((64 << 10) / DISK_SECTOR) /* a cluster of qcow2 */

static uint64_t beside_reserve(uint64_t size, uint64_t unused, uint64_t most)
{
    uint64_t reserve = MIN(size / RESERVE_PART, most);
    return unused > reserve ? unused - reserve : 0;
}

uint64_t pool_usable(uint64_t size, uint64_t unused)
{
    return beside_reserve(size, unused, POOL_RESERVE_MOST);
}

/* False: the device has another target. */
static bool describe(dev_t device, const char *target, char status[DM_TEXT], char table[DM_TEXT])
{
    char name[DISK_PATH], is[DM_TARGET];

    return disk_attribute(device, "dm/name", name, sizeof name) &&
           !dm_target(name, false, is, status, NULL, 0) && !strcmp(is, target) &&
           !dm_target(name, true, is, table, NULL, 0);
}

bool pool_of_device(struct pool *p, dev_t device)
{
    char status[DM_TEXT], table[DM_TEXT];
    uint64_t metadata_used, metadata, used, chunks;
    char held_root;

    if (!describe(device, "thin-pool", status, table))
        return false;
    *p = (struct pool){.id = device, .chunk = 1, .zeroes = !strstr(table, "skip_block_zeroing")};

    if (sscanf(table, "%*s %*s %" SCNu64, &p->chunk) != 1 ||
        sscanf(status, "%" SCNu64 " %" SCNu64 "/%" SCNu64 " %" SCNu64 "/%" SCNu64 " %c",
               &p->transaction, &metadata_used, &metadata, &used, &chunks, &held_root) != 6)
        return true;

    p->works = !strstr(status, " ro ") && !strstr(status, "needs_check");
    p->has_metadata_snapshot = held_root != '-';
    p->size = chunks * p->chunk;
    p->used = used * p->chunk;
    p->metadata_size = metadata * METADATA_BLOCK;
    p->metadata_used = metadata_used * METADATA_BLOCK;
    if (p->works && pool_usable(metadata, metadata - metadata_used))
        p->free = pool_usable(p->size, p->size - p->used);
    return true;
}

/* Only LVM's, since the table of dm-crypt may have its key. */
static bool read_lvm_table(dev_t device, char target[DM_TARGET], char table[DM_TEXT])
{
    char uuid[DM_TEXT], name[DM_TEXT];

    return disk_attribute(device, "dm/uuid", uuid, sizeof uuid) &&
           !strncmp(uuid, "LVM-", strlen("LVM-")) &&
           disk_attribute(device, "dm/name", name, sizeof name) &&
           !dm_target(name, true, target, table, NULL, 0);
}

bool pool_id_of(dev_t volume, dev_t *id)
{
    char target[DM_TARGET], table[DM_TEXT];
    unsigned major_is, minor_is;

    if (!read_lvm_table(volume, target, table) || strcmp(target, "thin") != 0 ||
        sscanf(table, "%u:%u", &major_is, &minor_is) != 2)
        return false;
    *id = makedev(major_is, minor_is);
    return true;
}

bool pool_is_thin(dev_t device)
{
    char target[DM_TARGET], table[DM_TEXT];

    return read_lvm_table(device, target, table) &&
           (!strcmp(target, "thin") || !strcmp(target, "thin-pool"));
}

bool pool_of_path(struct pool *p, const char *path)
{
    char status[DM_TEXT], table[DM_TEXT];
    unsigned major_is, minor_is;
    struct statvfs v;
    struct stat st;

    if (stat(path, &st))
        return false;
    if (S_ISBLK(st.st_mode))
        return describe(st.st_rdev, "thin", status, table) &&
               sscanf(table, "%u:%u", &major_is, &minor_is) == 2 &&
               pool_of_device(p, makedev(major_is, minor_is));
    if (statvfs(path, &v))
        return false;

    uint64_t block = v.f_frsize / DISK_SECTOR;
    *p = (struct pool){
        .id = st.st_dev,
        .free = beside_reserve(v.f_blocks * block, v.f_bavail * block, FILES_RESERVE_MOST),
        .chunk = FILES_CHUNK,
        .zeroes = true};
    return true;
}

bool pool_mapped(const char *volume, uint64_t *sectors)
{
    char status[DM_TEXT], table[DM_TEXT];
    dev_t device;

    return !dm_number(volume, &device, NULL, 0) && describe(device, "thin", status, table) &&
           sscanf(status, "%" SCNu64, sectors) == 1;
}

bool pool_metadata_at(const char *volume, uint64_t *sector)
{
    char status[DM_TEXT], table[DM_TEXT], name[DM_TEXT], target[DM_TARGET];
    unsigned major_is, minor_is;
    struct pool p;

    if (!pool_of_path(&p, volume) || !describe(p.id, "thin-pool", status, table) ||
        sscanf(table, "%u:%u", &major_is, &minor_is) != 2 ||
        !disk_attribute(makedev(major_is, minor_is), "dm/name", name, sizeof name) ||
        dm_first_target(name, target, table))
        return false;

    *sector = 0;
    return strcmp(target, "linear") != 0 || sscanf(table, "%*s %" SCNu64, sector) == 1;
}

/* A pool counts a write only when that has left the cache. This takes no error away from fd. */
bool pool_is_exhausted(const char *path, int fd)
{
    struct pool p;
    struct stat st;

    if (fstat(fd, &st) || !S_ISBLK(st.st_mode))
        return false;
    (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    return pool_of_path(&p, path) && !p.free;
}
