/* Puts clones of snapshots in the place of copies' bytes. See store_snaps.h.
 *
 * Each clone waits as ID.rolled. The file `rollback` decides for all of them: with it they replace
 * ID.img, and without it they are removed. A disk gets no device while its clone waits. The clone
 * needs no reservation, because nobody writes to either until the former volume is gone. */
#include <fcntl.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/store_snaps.h"

#define ROLLED  ".rolled"
#define DECIDED "rollback"

bool store_rolls_back(const struct disk_store *s, const struct vi_id *id)
{
    return s->rolls_back && !store_lacks(s, file_of(id, ROLLED).name);
}

static bool settle(struct disk_store *s, const struct disk_record *r, bool decided)
{
    const struct file clone = file_of(&r->id, ROLLED), bytes = file_of(&r->id, BYTES);

    if (store_lacks(s, clone.name))
        return true;
    if (!decided) {
        pool_unlink(s, clone.name);
        return store_lacks(s, clone.name);
    }

    store_remove_note(s, r);
    foreign_unwatch(s->foreign, &r->id);
    pool_unlink(s, bytes.name);
    return !renameat(s->fd, clone.name, s->fd, bytes.name);
}

bool store_settle_rollback(struct disk_store *s)
{
    bool decided = !store_lacks(s, DECIDED), settled = true;

    s->rolls_back = true;
    if (decided && (faccessat(s->fd, DECIDED, F_OK, 0) || fsync(s->fd)))
        return false;
    for (unsigned i = 0; i < s->n; i++)
        settled &= settle(s, &s->disks[i], decided);
    if (settled && decided)
        settled = !fsync(s->fd) && !unlinkat(s->fd, DECIDED, 0) && !fsync(s->fd);

    s->rolls_back = !settled;
    return settled;
}

static int check(struct disk_store *s, const struct vi_id *disk, const struct vi_id *id,
                 char origin[DISK_PATH * 2], char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, disk);
    const struct disk_snap *snap = disk_snap_find(s, disk, id);

    if (!r || !snap || r->below[0] || snap->sectors > r->sectors)
        return vi_fail(VI_ENOTFOUND, why, cap, NO_SNAPSHOT);
    if (disk_store_used(s, disk))
        return store_said(why, cap, VI_ESTATE, r, "a guest still uses it");
    if (disk_store_pool(s).health == POOL_FAILED)
        return pool_check(s, r, why, cap);
    return disk_snap_path(s, snap, origin, why, cap);
}

int disk_store_may_roll_back(struct disk_store *s, const struct vi_id *disks, unsigned n,
                             const struct vi_id *id, char *why, size_t cap)
{
    char origin[DISK_PATH * 2];
    int err = 0;

    for (unsigned i = 0; i < n && !err; i++)
        err = check(s, &disks[i], id, origin, why, cap);
    return err;
}

/* The counts of its writes go with its device. */
static int let_go(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    enum disk_hold hold;
    int err = disk_store_holds(s, &r->id, &hold, why, cap);

    if (!err && hold != DISK_FREE)
        return store_said(why, cap, VI_EAGAIN, r, "its writes still go to a standby");
    if (!err)
        err = store_let_go(s, r, why, cap);
    return err || disk_store_is_missing(s, r) ? err : store_check_unused(s, r, why, cap);
}

static int make_clone(struct disk_store *s, const struct vi_id *disk, const struct vi_id *id,
                      char *why, size_t cap)
{
    char origin[DISK_PATH * 2];
    int err = check(s, disk, id, origin, why, cap);

    if (err)
        return err;

    const struct disk_record *r = disk_store_find(s, disk), draft = store_draft_for(r, r->sectors);
    err = s->pooled->clone(s, &draft, origin, why, cap);
    if (!err && renameat(s->fd, file_of(&draft.id, BYTES).name, s->fd, file_of(disk, ROLLED).name))
        err = vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
    disk_store_abandon(s, &draft);
    return err;
}

int disk_store_roll_back(struct disk_store *s, const struct vi_id *disks, unsigned n,
                         const struct vi_id *id, char *why, size_t cap)
{
    if (!store_settle_rollback(s))
        return vi_fail(VI_EIO, why, cap, FOLDER_FAILS);

    int err = disk_store_may_roll_back(s, disks, n, id, why, cap);
    for (unsigned i = 0; i < n && !err; i++)
        err = let_go(s, disk_store_find(s, &disks[i]), why, cap);
    for (unsigned i = 0; i < n && !err; i++)
        err = make_clone(s, &disks[i], id, why, cap);

    bool decided = !err && !fsync(s->fd) && !file_replace_at(s->fd, DECIDED, "", 0, FILE_DURABLE);
    if ((store_settle_rollback(s) && decided) || err)
        return err;
    return vi_fail(VI_EIO, why, cap, FOLDER_FAILS ": fix that, and repeat the rollback");
}
