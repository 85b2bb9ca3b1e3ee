/* Follows what other programs do to the copies' volumes and files. See store.h. */
#include <fcntl.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/store_internal.h"

struct foreign *disk_store_foreign(const struct disk_store *s)
{
    return s->foreign;
}

bool disk_store_has_foreign_loop(const struct disk_store *s, const struct vi_id *id)
{
    const struct disk_record *r = disk_store_find(s, id);
    char bytes[DISK_PATH * 2];

    if (!r || store_device_state(s, r) != DEVICE_NONE)
        return false;
    disk_store_bytes(s, r, bytes);
    return disk_has_writable_loop(bytes);
}

static bool holds(struct disk_store *s, const struct disk_record *r)
{
    enum disk_hold hold;
    return disk_store_holds(s, &r->id, &hold, NULL, 0) || hold != DISK_FREE;
}

/* Would a guest get other bytes from the device than are at the path? A stray device that was never
 * seen to fit may be another disk's. */
static bool is_outdated(struct disk_store *s, const struct disk_record *r, const char *bytes,
                        enum device_state device)
{
    if (foreign_moved(s->foreign, &r->id, bytes))
        return true;
    if (device == DEVICE_STRAY)
        return store_identify(s, r) != COPY_SAME;
    return disk_is_qcow2(r) && (!foreign_knows(s->foreign, &r->id) ||
                                foreign_writes(s->foreign, &r->id) == FOREIGN_SEEN);
}

static void count_if_idle(struct disk_store *s, const struct disk_record *r)
{
    char name[DISK_NAME];
    struct dm_info info;

    disk_device_name(r->name, name);
    if (disk_store_outside(s, r).path[0] && store_device_state(s, r) != DEVICE_NONE &&
        !dm_info(name, &info, NULL, 0) && !info.users)
        foreign_count(s->foreign, &r->id, info.number);
}

int disk_store_review(struct disk_store *s, const struct disk_record *r, bool copied, char *why,
                      size_t cap)
{
    enum device_state device = store_device_state(s, r);
    char bytes[DISK_PATH * 2];

    if (device == DEVICE_NONE && !s->devices->is_open(s, r))
        return 0;
    count_if_idle(s, r);

    enum foreign_writes writes = foreign_writes(s->foreign, &r->id);
    bool idle = !disk_store_used(s, &r->id);
    disk_store_bytes(s, r, bytes);

    if (writes == FOREIGN_SEEN ||
        (writes == FOREIGN_UNKNOWN && idle && disk_store_outside(s, r).path[0]))
        s->devices->forget_writes(s, r, bytes);

    if (idle && is_outdated(s, r, bytes, device)) {
        if (!copied && !holds(s, r))
            return store_release(s, r, why, cap);
        if (copied &&
            writes != FOREIGN_SEEN) /* this ends its mirror, and the daemon then its hold */
            foreign_note(s->foreign, &r->id);
        return vi_fail(VI_EAGAIN, why, cap,
                       "%s was changed, and its copy is being given up; try again", r->name);
    }

    if (!idle && device == DEVICE_FITS && disk_store_seems_replaced(s, r)) /* `xl` has started it */
        (void)store_accept(s, r, why, cap);
    if (device != DEVICE_STRAY && writes != FOREIGN_NONE && !copied) {
        foreign_watch(s->foreign, &r->id, bytes);
        if (disk_is_qcow2(r))
            foreign_track_writers(s->foreign, &r->id, bytes);
        count_if_idle(s, r);
    }
    return 0;
}

/* ---- a guest starts */

static int check_replacement(struct disk_store *s, const struct disk_record *r, char *why,
                             size_t cap)
{
    int fd = open(disk_store_outside(s, r).path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const char *format = fd < 0 || disk_is_qcow2(r) ? NULL : home_other_format(fd);

    file_close(fd);
    if (format)
        return vi_fail(VI_EINVAL, why, cap, "%s was raw, and looks like %s now",
                       disk_store_outside(s, r).path, format);
    return store_check_unused(s, r, why, cap);
}

/* The daemon follows a small growth, since a volume may only be rounded up. */
static bool has_other_size(const struct disk_store *s, const struct disk_record *r, bool replaced)
{
    uint64_t sectors, used;

    if (!replaced && store_has_mark(s, &r->id, UNCLEARED))
        return false;
    if (home_measure(r->home.kind, r->below, &sectors, &used))
        return false;
    if (replaced || disk_is_qcow2(r) || sectors < r->sectors)
        return sectors != r->sectors;
    return disk_is_at_home(r) && sectors - r->sectors > HOME_ROUNDED_MOST;
}

int disk_store_start(struct disk_store *s, const struct disk_record *r, bool copied, bool boots,
                     char *why, size_t cap)
{
    const struct disk_place at = disk_store_outside(s, r);

    if (at.path[0] && copied && foreign_writes(s->foreign, &r->id) == FOREIGN_UNKNOWN)
        foreign_note(s->foreign, &r->id);

    int err = disk_store_review(s, r, copied, why, cap);
    /* A guest that boots sees the cache, and flushes. */
    if (!err && boots && !disk_store_used(s, &r->id))
        (void)store_apply_caching(s, r, false);
    if (err || !at.path[0])
        return err;
    disk_drop_cache(at.path);
    if (copied || holds(s, r))
        return 0;

    bool replaced = store_identify(s, r) == COPY_REPLACED;
    if (disk_is_qcow2(r) || replaced || store_is_served(s, r))
        (void)store_release(s, r, why, cap);
    if (replaced && (err = check_replacement(s, r, why, cap)) != 0)
        return err;
    return has_other_size(s, r, replaced) ? disk_store_note(s, r, why, cap)
                                          : store_accept(s, r, why, cap);
}

int disk_store_check_size(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    uint64_t rounding = r->made && !disk_store_in_file(s, r) ? HOME_ROUNDED_MOST : 0;
    int err;

    if (!r->below[0] || disk_store_used(s, &r->id))
        return 0;
    if (has_other_size(s, r, false))
        err = disk_store_note(s, r, why, cap);
    else if (disk_store_capacity(s, r) > r->sectors + rounding)
        err = disk_store_grow(s, &r->id, disk_store_capacity(s, r), why, cap);
    else
        return 0;
    return err ? err : vi_fail(VI_EAGAIN, why, cap, "%s has a new size; try again", r->below);
}

/* ---- its guest has ended */

void disk_store_rest(struct disk_store *s, const struct disk_record *r, bool keeps_device)
{
    char why[160];

    if (keeps_device || !disk_is_at_home(r) || holds(s, r)) {
        store_flush_server(s, r);
        disk_drop_cache(disk_store_outside(s, r).path);
    } else if (store_release(s, r, why, sizeof why)) {
        vi_log(VI_LOG_INFO, "disk", "%s keeps its device: %s", r->name, why);
    }
}
