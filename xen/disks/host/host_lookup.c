/* Finds disks and their devices for the hypervisor, without waiting for the store. See host.h. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "xen/disks/host/devices.h"

int disk_host_device(struct disks *s, const struct vi_id *id, bool arriving, char path[DISK_PATH],
                     char *why, size_t cap)
{
    struct disk_host *h = (struct disk_host *)s;
    const struct disk_seen *d = NULL;
    int err = 0;
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen && !d; i++)
        if (vi_id_equal(&h->seen[i].record.id, id))
            d = &h->seen[i];
    if (!d)
        err = VI_ENOTFOUND;
    else if (!disk_has_device(&d->record) || (d->record.kind != DISK_TRUE && !arriving))
        err = VI_ESTATE;
    else if (!d->device[0])
        err = VI_EIO;
    if (!err)
        memcpy(path, d->device, DISK_PATH);
    if (err == VI_ENOTFOUND)
        snprintf(why, cap, "this host has no such disk");
    else if (err)
        snprintf(why, cap, "disk %s %s", d->record.name,
                 err == VI_EIO ? "has no device here; the root process's log says why"
                 : d->record.kind == DISK_STANDBY
                     ? "is a standby copy here: its guest is on another host"
                 : d->record.kind == DISK_OLD ? "is a stale copy here: its guest has migrated"
                                              : "is still being copied to this host");
    pthread_mutex_unlock(&h->lock);
    return err;
}

uint64_t disk_host_sectors(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;
    uint64_t sectors = 0;
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen && !sectors; i++)
        if (vi_id_equal(&h->seen[i].record.id, id))
            sectors = h->seen[i].record.sectors;
    pthread_mutex_unlock(&h->lock);
    return sectors;
}

bool disk_host_find(struct disks *s, const char *device, struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;
    struct stat it, one;
    bool found = false, block = stat(device, &it) == 0 && S_ISBLK(it.st_mode);
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen && !found; i++) {
        char path[DISK_PATH];
        h->devices->path(&h->seen[i], path);
        found = path[0] && (strcmp(path, device) == 0 ||
                            (block && stat(path, &one) == 0 && one.st_rdev == it.st_rdev));
        if (found)
            *id = h->seen[i].record.id;
    }
    pthread_mutex_unlock(&h->lock);
    return found;
}

bool disk_host_named(struct disks *s, const char *name, struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;
    bool found = false;
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen && !found; i++) {
        found = strcmp(h->seen[i].record.name, name) == 0;
        if (found)
            *id = h->seen[i].record.id;
    }
    pthread_mutex_unlock(&h->lock);
    return found;
}

bool disk_host_discards(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;
    bool may = false;

    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen; i++)
        may |= vi_id_equal(&h->seen[i].record.id, id) && h->seen[i].volume.path[0];
    pthread_mutex_unlock(&h->lock);
    return may;
}
