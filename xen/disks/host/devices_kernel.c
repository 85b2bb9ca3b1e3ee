/* The device mapper's devices. See devices.h. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/copy/hold.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/kernel/written.h"
#include "xen/disks/store/store_history.h"

/* Waits for the suspensions that an earlier agent has begun, and frees what they wait for. */
static void prepare(struct disk_host *h)
{
    const useconds_t look_again = 50 * VI_MSEC;

    if (dm_is_suspending())
        vi_log(VI_LOG_INFO, "disk",
               "waiting for a disk that an earlier root process was suspending");
    for (; dm_is_suspending(); usleep(look_again))
        for (unsigned i = 0; i < disk_store_count(h->store); i++) {
            const struct disk_record *r = disk_store_at(h->store, i);
            char name[DISK_NAME];

            disk_device_name(r->name, name);
            if (disk_has_device(r))
                hold_unblock(name, r->sectors);
        }
}

/* A mirror that an earlier agent has left has lost its other end, so it is ended. One that holds
 * stays: its standby copy may still count as whole. */
static void inherit(struct disk_host *h)
{
    for (unsigned i = 0; i < h->n_seen; i++) {
        char name[DISK_NAME], why[DISK_WHY] = "";
        enum disk_hold hold = DISK_FREE;
        disk_device_name(h->seen[i].record.name, name);
        if (h->seen[i].device[0] && (disk_holds(name, &hold, why, sizeof why) ||
                                     (hold == DISK_FREE ? disk_settle : routes_inherit_hold)(
                                         name, h->seen[i].record.sectors, why, sizeof why)))
            vi_log(VI_LOG_WARN, "disk", "%s: a mirror can't be ended: %s", h->seen[i].record.name,
                   why);
        if (hold == DISK_OWN_FAILED)
            disk_history_note_failure(h->store);
    }

    disk_uses_tend(h);
}

static bool exists(const struct disk_record *r)
{
    char name[DISK_NAME];
    struct dm_info info;

    disk_device_name(r->name, name);
    return !dm_info(name, &info, NULL, 0) && info.live;
}

static void path(const struct disk_seen *d, char out[DISK_PATH])
{
    char name[DISK_NAME];

    disk_device_name(d->record.name, name);
    snprintf(out, DISK_PATH, "/dev/mapper/%s", name);
}

/* ---- copies */

static void source(const struct disk_way *w, struct disk_source *from)
{
    from->device = w->user.of ? NULL : w->device;
    from->below = w->below;
    from->file = w->in_file ? w->bytes : NULL;
}

/* A device that holds has a cache in any case, but its guest may have seen it without. */
static bool begin_standby(const struct disk_way *w)
{
    return dm_caches(w->beside ? w->below : w->path);
}

/* The tables say all of this. */
static int will_hold(const struct disk_way *w, char *why, size_t cap)
{
    (void)w, (void)why, (void)cap;
    return 0;
}

static bool will_switch(const struct disk_way *w)
{
    (void)w;
    return true;
}

/* The file is opened first, so that it hears of each write that is lost from the release on. */
static void restart_counts(struct disk_job *j, const struct disk_record *r)
{
    char bytes[DISK_PATH * 2];

    disk_device_name(r->name, j->name);
    disk_store_bytes(j->host->store, r, bytes);
    bool in_file = disk_store_in_file(j->host->store, r);
    j->fd = in_file ? open(bytes, O_RDONLY | O_CLOEXEC | O_NOFOLLOW) : -1;

    j->token = written_restart(j->name, r->sectors);
    if ((in_file && j->fd < 0) || disk_below(j->name, j->path, NULL, 0))
        j->token = 0;
}

static void will_release(struct disk_job *j)
{
    enum disk_hold hold;

    if (!disk_store_holds(j->host->store, &j->id, &hold, NULL, 0) && hold != DISK_FREE)
        restart_counts(j, disk_store_find(j->host->store, &j->id));
}

static void forget_writes(const struct disk_way *w)
{
    written_forget(w->device);
}

/* ---- verification */

/* The suspension has waited for the writes. */
static bool is_drained(const struct disk_way *w)
{
    enum disk_hold hold;

    return !disk_holds(w->device, &hold, NULL, 0) && hold == DISK_HELD;
}

/* The tap leads to this host's disk alone, and a write to it isn't taken for another program's. */
static int open_tap(const struct disk_way *w)
{
    struct dm_info tap;

    if (dm_info(route_name(w->device, ROUTE_TAP).name, &tap, NULL, 0))
        return -1;
    return open(PATH_OF("/dev/dm-%u", minor(tap.number)), O_WRONLY | O_DIRECT | O_CLOEXEC);
}

static bool rewrite(const struct disk_way *w, const uint8_t *data, size_t length, uint64_t at)
{
    int fd = open_tap(w);

    if (fd < 0)
        return false;
    foreign_expect_write(disk_store_foreign(w->host->store), &w->id, length / DISK_SECTOR);
    bool is_written = file_write_all_at(fd, data, length, at);
    bool is_flushed = !fdatasync(fd);
    close(fd);

    /* The disk reports that only once, and it may have lost the guest's writes, too. */
    if (!is_flushed)
        (void)route_mark_failed(w->device, ROUTE_OWN_FLUSHES, NULL, 0);
    return is_written && is_flushed;
}

/* ---- backups */

static int find_origin(struct disk_host *h, const struct disk_record *r, struct disk_saving *k,
                       char *why, size_t cap)
{
    char device[DISK_PATH];

    disk_device_name(r->name, k->snapshot.device);
    k->own_device = disk_is_at_home(r) && !exists(r);
    return disk_store_device(h->store, &r->id, device, k->snapshot.below, why, cap);
}

static void take_in_loop(struct disk_set_work *w)
{
    (void)w;
}

static bool take_apart(struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;
    struct snapshot *all[BACKUP_DISKS_MAX];
    char why[DISK_WHY];

    for (unsigned i = 0; i < w->set.n; i++)
        all[i] = &w->saving[i].snapshot;
    int err = snapshots_take(all, w->set.n, &h->store_lock, why, sizeof why);
    return !err || disk_job_fail(w->job, err, "%s", why);
}

static int check_snapshot(struct disk_set_work *w, struct snapshot *s, char *why, size_t cap)
{
    (void)w;
    return snapshot_check(s, why, cap);
}

static bool read_snapshot(struct disk_set_work *w, const struct snapshot *s, size_t len,
                          uint64_t at)
{
    return file_read_all_at(s->fd, w->data, len, at);
}

static void end_snapshot(struct disk_set_work *w, struct snapshot *s)
{
    snapshot_end(s, &w->job->host->store_lock, disk_set_agent_ends(w));
}

const struct disk_devices disk_devices_kernel = {
    .are_blocks = true,
    .open_snapshot = snapshot_prepare,
    .prepare = prepare,
    .inherit = inherit,
    .exists = exists,
    .path = path,
    .source = source,
    .begin_standby = begin_standby,
    .will_hold = will_hold,
    .will_switch = will_switch,
    .will_release = will_release,
    .forget_writes = forget_writes,
    .move = disk_way_copy_and_switch,
    .is_drained = is_drained,
    .rewrite = rewrite,
    .find_origin = find_origin,
    .take_in_loop = take_in_loop,
    .take_apart = take_apart,
    .check_snapshot = check_snapshot,
    .read_snapshot = read_snapshot,
    .end_snapshot = end_snapshot,
};
