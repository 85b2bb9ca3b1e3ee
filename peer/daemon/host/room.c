/* Watches the file system of `state-dir`, and says what Violin has on it when it is full. */
#include "peer/daemon/host/internal.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/system/folder.h"

#define LOOK_EVERY  (2 * VI_SEC)
#define COUNT_EVERY VI_MIN    /* each new text of a warning is an event */
#define LEAST_FREE  (1 << 20) /* bytes: a takeover's records need less */

static unsigned long long mib(uint64_t bytes)
{
    return (bytes + (1 << 20) - 1) >> 20;
}

/* Of the files in a folder itself whose names begin so, and that are on that device. */
static uint64_t bytes_in(const char *folder, const char *prefix, dev_t device)
{
    struct stat st;
    uint64_t bytes = 0;

    EACH_NAME (f, folder)
        if (!strncmp(f.name, prefix, strlen(prefix)) &&
            !fstatat(dirfd(f.dir), f.name, &st, AT_SYMLINK_NOFOLLOW) && S_ISREG(st.st_mode) &&
            st.st_dev == device)
            bytes += (uint64_t)st.st_blocks * 512;
    return bytes;
}

static void warn(struct daemon *d)
{
    const struct host_disks *all = host_disks(d);
    uint64_t disks = 0;
    struct stat st;
    if (stat(d->cfg.state_dir, &st))
        return;

    for (unsigned i = 0; i < all->n; i++)
        disks += all->disk[i].record.below[0] || all->disk[i].volume[0]
                     ? 0
                     : all->disk[i].record.sectors * 512;
    daemon_warn(d, WARN_ROOM,
                "the file system of %.100s is full: make room there. Violin has %llu MiB of "
                "records and %llu MiB of images (`violin image list`) on it, and %llu MiB in "
                "`disk-folder` (`violin disk list`)",
                d->cfg.state_dir, mib(bytes_in(d->cfg.state_dir, "violin.db", st.st_dev)),
                mib(bytes_in(d->cfg.image_cache, "", st.st_dev)), mib(disks));
}

void host_room_turn(struct daemon *d, vi_time now)
{
    struct host *h = d->host;
    struct statvfs v;
    if (now < h->next_room)
        return;
    h->next_room = now + LOOK_EVERY;
    if (statvfs(d->cfg.state_dir, &v))
        return;

    h->state_is_full = v.f_flag & ST_RDONLY || (uint64_t)v.f_bavail * v.f_frsize < LEAST_FREE ||
                       (v.f_files && !v.f_favail);
    if (!h->state_is_full) {
        if (daemon_warning(d, WARN_ROOM)[0])
            daemon_warn(d, WARN_STORE, NULL);
        h->next_count = 0;
        daemon_warn(d, WARN_ROOM, NULL);
    } else if (v.f_flag & ST_RDONLY) {
        daemon_warn(d, WARN_ROOM, "the file system of %.100s is read-only: see `dmesg`",
                    d->cfg.state_dir);
    } else if (now >= h->next_count) {
        h->next_count = now + COUNT_EVERY;
        warn(d);
    }
}

bool host_state_is_full(const struct daemon *d)
{
    return d->host->state_is_full || store_stalls(d->store);
}
