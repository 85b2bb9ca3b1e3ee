/* See stamp.h. Stamps are stored, so what goes into them must not change. */
#include "peer/root/saved/stamp.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "peer/base/bytes.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/host/host.h"
#include "xen/disks/store/identity.h"
#include "peer/root/saved/file.h"

/* A guest counts on all writes that it has seen completed, also on those that it hasn't flushed. */
static bool sync_disk(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_synced = fd >= 0 && !fsync(fd);

    file_close(fd);
    return is_synced;
}

/* The qemu-nbd of a qcow2 file outlives the domain, and writes its cached tables when its device is
 * flushed. Left to itself, it would change the file after the stamp. */
static bool sync_server(struct disks *disks, const struct disk_record *record)
{
    char device[DISK_PATH];

    return !disk_is_qcow2(record) || disk_host_device(disks, &record->id, false, device, NULL, 0) ||
           sync_disk(device);
}

static bool add_disk(struct saved_stamp *stamp, const struct disk_record *record, const char *path)
{
    const struct vi_id before = stamp->hash;
    struct {
        struct vi_id id, object, contents;
        uint8_t generation[8], sectors[8];
    } facts = {.id = record->id};

    put_le(facts.generation, 8, record->generation);
    put_le(facts.sectors, 8, record->sectors);
    if (!identity_of(path, &facts.object) || !identity_of_contents(path, &facts.contents))
        return false;

    vi_id_hash(&stamp->hash, "violin saved guest's disk", &before, sizeof before, &facts,
               sizeof facts);
    stamp->write_counts[stamp->n_disks++] = identity_write_count(path);
    return true;
}

int saved_stamp(struct disks *disks, const struct hv_description *guest, enum stamp_moment moment,
                struct saved_stamp *stamp, char *why)
{
    bool is_cached = false;

    *stamp = (struct saved_stamp){0};
    vi_id_hash(&stamp->hash, "violin saved guest", &guest->uuid, sizeof guest->uuid, "", 0);
    for (const struct hv_disk *k = guest->disks; k < guest->disks + guest->n_disks; k++) {
        struct disk_record record;
        char path[DISK_PATH * 2];

        if (k->kind != HV_DISK_MOVABLE)
            continue;
        if (!disks || !disk_host_true_copy(disks, &k->id, &record, path))
            return vi_fail(VI_ESTATE, why, SAVED_WHY, "its disk %s isn't on this host", k->vdev);

        /* A write to a volume is only counted once it has left the page cache. */
        bool is_synced = moment == STAMP_LATER
                             ? identity_write_count(path) == IDENTITY_NO_VOLUME || sync_disk(path)
                             : sync_server(disks, &record) && sync_disk(path);
        if (!is_synced || !add_disk(stamp, &record, path))
            return vi_fail(VI_EIO, why, SAVED_WHY, "its disk %s can't be read or synced: %s",
                           k->vdev, strerror(errno));

        /* QEMU writes its cached tables only when it closes the file. */
        is_cached |= moment == STAMP_SUSPENDED && disk_is_qcow2(&record);
    }
    if (is_cached)
        stamp->hash = (struct vi_id){0};
    return 0;
}

/* A volume that was activated anew begins with a new count. */
static bool count_shows_writes(uint64_t then, uint64_t now)
{
    return now != then && now > IDENTITY_UNWRITTEN;
}

bool saved_stamp_holds(const struct saved_stamp *then, const struct saved_stamp *now)
{
    for (unsigned i = 0; i < now->n_disks; i++)
        if (count_shows_writes(then->write_counts[i], now->write_counts[i]))
            return false;
    return vi_id_equal(&then->hash, &now->hash);
}

bool saved_volume_was_written(struct disks *disks, const struct vi_id ids[],
                              const struct saved_stamp *stamp)
{
    struct disk_record record;
    char path[DISK_PATH * 2];

    for (unsigned i = 0; disks && i < stamp->n_disks; i++)
        if (stamp->write_counts[i] != IDENTITY_NO_VOLUME &&
            disk_host_true_copy(disks, &ids[i], &record, path) &&
            count_shows_writes(stamp->write_counts[i], identity_write_count(path)))
            return true;
    return false;
}
