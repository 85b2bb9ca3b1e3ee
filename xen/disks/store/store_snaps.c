/* See store_snaps.h.
 *
 * A draft's bytes are KEY.img. A commit writes all KEY.snapshot, and then renames the bytes to
 * KEY.frozen. A removal begins with the record. So a record without bytes means a commit that was
 * cut short, and bytes without a record are left over. */
#include "xen/disks/store/store_snaps.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/index/lists.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/stalled.h"
#include "xen/disks/store/store_internal.h"

#define RECORD ".snapshot"
#define FROZEN ".frozen"

/* ---- the table */

static const struct store_snap *entry_of(const struct disk_snap *snap)
{
    return (const struct store_snap *)snap;
}

const struct disk_snap *disk_snap_at(const struct disk_store *s, unsigned i)
{
    return i < s->n_snaps ? &s->snaps[i].is : NULL;
}

const struct disk_snap *disk_snap_find(const struct disk_store *s, const struct vi_id *disk,
                                       const struct vi_id *id)
{
    for (const struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        if (vi_id_equal(&e->is.disk, disk) && vi_id_equal(&e->is.id, id))
            return &e->is;
    return NULL;
}

unsigned disk_snaps_named(const struct disk_store *s, const struct vi_id *disk)
{
    unsigned n = 0;

    for (const struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        n += e->is.name[0] && vi_id_equal(&e->is.disk, disk);
    return n;
}

static void insert(struct disk_store *s, const struct store_snap *e)
{
    unsigned at = s->n_snaps++;

    for (; at && s->snaps[at - 1].is.taken > e->is.taken; at--)
        s->snaps[at] = s->snaps[at - 1];
    s->snaps[at] = *e;
}

static void take_out(struct disk_store *s, const struct store_snap *e)
{
    size_t at = (size_t)(e - s->snaps);
    memmove(&s->snaps[at], e + 1, (--s->n_snaps - at) * sizeof *e);
}

static bool save(const struct disk_store *s, const struct store_snap *e)
{
    char text[SNAP_TEXT];
    int n = snap_encode(&e->is, text);

    return n > 0 &&
           !file_replace_at(s->fd, file_of(&e->key, RECORD).name, text, (size_t)n, FILE_DURABLE);
}

static bool remove_record(const struct disk_store *s, const struct vi_id *key)
{
    return (!unlinkat(s->fd, file_of(key, RECORD).name, 0) || errno == ENOENT) && !fsync(s->fd);
}

static bool remove_files(const struct disk_store *s, const struct vi_id *key)
{
    if (!remove_record(s, key))
        return false;
    pool_unlink(s, file_of(key, FROZEN).name);
    return true;
}

/* The entry goes before the wait for LVM, or work that passes could save its record again. */
static bool drop(struct disk_store *s, const struct store_snap *e)
{
    const struct vi_id key = e->key;

    if (!remove_record(s, &key))
        return false;
    take_out(s, e);
    pool_unlink(s, file_of(&key, FROZEN).name);
    return true;
}

int disk_snap_remove(struct disk_store *s, const struct vi_id *disk, const struct vi_id *id,
                     char *why, size_t cap)
{
    const struct disk_snap *snap = disk_snap_find(s, disk, id);
    return !snap || drop(s, entry_of(snap)) ? 0 : vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
}

int disk_snap_relabel(struct disk_store *s, const struct disk_snap *as, char *why, size_t cap)
{
    const struct disk_snap *snap = disk_snap_find(s, &as->disk, &as->id);

    if (!snap || snap->sectors != as->sectors)
        return vi_fail(VI_ENOTFOUND, why, cap, NO_SNAPSHOT);

    const struct store_snap e = {*as, .key = entry_of(snap)->key};
    if (!save(s, &e))
        return vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
    take_out(s, entry_of(snap));
    insert(s, &e);
    return 0;
}

int disk_snap_path(const struct disk_store *s, const struct disk_snap *snap,
                   char path[DISK_PATH * 2], char *why, size_t cap)
{
    const struct file link = file_of(&entry_of(snap)->key, FROZEN);

    int err = s->pooled->snapshot_path(s, link.name, path, why, cap);
    if (err)
        return err;
    if (snaps_is_damaged(s, snap))
        return vi_fail(VI_ESTATE, why, cap,
                       "the snapshot %s has lost data, as by a repair of its pool", path);
    return 0;
}

bool snaps_is_damaged(const struct disk_store *s, const struct disk_snap *snap)
{
    char volume[DISK_PATH];

    return pool_read_link(s, file_of(&entry_of(snap)->key, FROZEN).name, volume) &&
           seal_check(&s->seals, volume) == SEAL_DAMAGED;
}

/* ---- the store opens */

void snaps_read_file(struct disk_store *s, const struct vi_id *key, const char *ending)
{
    struct store_snap e = {.key = *key};
    char text[SNAP_TEXT];

    if (!strcmp(ending, FROZEN) && store_lacks(s, file_of(key, RECORD).name))
        pool_unlink(s, file_of(key, FROZEN).name);
    if (!strcmp(ending, RECORD FILE_UNFINISHED))
        unlinkat(s->fd, file_of(key, ending).name, 0);
    if (strcmp(ending, RECORD) != 0)
        return;

    int fd = openat(s->fd, file_of(key, RECORD).name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd >= 0 && snap_decode(&e.is, text, file_read(fd, text, sizeof text)) &&
        s->n_snaps < SNAPS_MAX)
        insert(s, &e);
    else
        vi_log(VI_LOG_WARN, "disk", "%s/%s isn't a valid record of a snapshot; it is left alone",
               s->folder, file_of(key, RECORD).name);
    file_close(fd);
}

static bool lacks_bytes(const struct disk_store *s, const struct store_snap *e)
{
    return store_lacks(s, file_of(&e->key, FROZEN).name);
}

static bool was_cut_short(const struct disk_store *s, const struct disk_snap *snap)
{
    for (const struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        if (vi_id_equal(&e->is.id, &snap->id) && vi_id_equal(&e->is.guest, &snap->guest) &&
            lacks_bytes(s, e))
            return true;
    return false;
}

/* The records without bytes go last, since this may be cut short, too. */
void snaps_recover(struct disk_store *s)
{
    for (unsigned i = s->n_snaps; i-- > 0;)
        if (!lacks_bytes(s, &s->snaps[i]) && was_cut_short(s, &s->snaps[i].is))
            (void)drop(s, &s->snaps[i]);

    for (unsigned i = s->n_snaps; i-- > 0;)
        if (lacks_bytes(s, &s->snaps[i]) ||
            store_lacks(s, file_of(&s->snaps[i].is.disk, ".disk").name))
            (void)drop(s, &s->snaps[i]);
}

/* ---- what happens to their copy */

void snaps_forget(struct disk_store *s, const struct vi_id *disk)
{
    for (unsigned i = s->n_snaps; i-- > 0;)
        if (vi_id_equal(&s->snaps[i].is.disk, disk))
            (void)drop(s, &s->snaps[i]);
}

void snaps_follow(struct disk_store *s, const struct vi_id *from, const struct vi_id *to)
{
    for (struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++) {
        if (!vi_id_equal(&e->is.disk, from))
            continue;
        e->is.disk = *to;
        if (!save(s, e))
            vi_log(VI_LOG_WARN, "disk", "a snapshot can't follow its disk: " FOLDER_FAILS);
    }
}

/* A standby copy is told which ones its disk has (copy/keep.h). */
static bool is_unconfirmed(const struct disk_snap *snap, const struct disk_record *copy)
{
    return copy->kind == DISK_ARRIVING && !vi_id_equal(&snap->by, &copy->by);
}

static void disown(const struct disk_store *s, struct store_snap *e)
{
    e->is.name[0] = '\0';
    if (!save(s, e))
        vi_log(VI_LOG_WARN, "disk", "a former snapshot stays: " FOLDER_FAILS);
}

void snaps_disown(struct disk_store *s, const struct disk_record *copy)
{
    bool are_dropped =
        copy->swap == DISK_AWAITS_GUEST && !store_has_mark(s, &copy->id, WITH_SNAPSHOTS);

    for (struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        if (e->is.name[0] && vi_id_equal(&e->is.disk, &copy->id) &&
            (are_dropped || is_unconfirmed(&e->is, copy)))
            disown(s, e);
}

void disk_snaps_keep_only(struct disk_store *s, const struct vi_id *disk, const struct vi_id *ids,
                          unsigned n)
{
    for (struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        if (e->is.name[0] && vi_id_equal(&e->is.disk, disk) && !vi_id_among(ids, n, &e->is.id)) {
            disown(s, e);
            e->unwanted = true;
        }
}

void snaps_drop_unwanted(struct disk_store *s)
{
    for (unsigned i = s->n_snaps; i-- > 0;)
        if (s->snaps[i].unwanted)
            (void)drop(s, &s->snaps[i]);
}

/* ---- space */

/* A snapshot from before a growth arrives in a volume of the disk's new size. That is read-only,
 * and so never maps more than it does. */
static uint64_t excess_of(const struct disk_store *s, const struct store_snap *e)
{
    const struct disk_record *copy = disk_store_find(s, &e->is.disk);
    const struct thin_pool *p = &s->pool->thin;
    char volume[DISK_PATH];
    uint64_t mapped;

    if (!copy || copy->sectors <= e->is.sectors ||
        !pool_read_link(s, file_of(&e->key, FROZEN).name, volume))
        return 0;

    uint64_t size = thin_sectors(p, volume);
    if (size <= thin_round_up(p, e->is.sectors) || !thin_is_read_only(volume) ||
        stalled_in(volume, NULL, 0) || !pool_mapped(volume, &mapped))
        return 0;
    return size - MIN(size, thin_round_up(p, MAX(mapped, e->is.sectors)));
}

uint64_t snaps_excess(const struct disk_store *s)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < s->n_snaps; i++)
        sum += excess_of(s, &s->snaps[i]);
    return sum;
}

/* ---- giving way */

static uint64_t yields(const struct disk_store *s, const struct store_snap *e)
{
    const struct disk_record *copy = disk_store_find(s, &e->is.disk);

    if (store_needs_fallback(s, &e->is))
        return 0;
    if (e->is.name[0] && !(copy && (disk_gives_way(copy) || is_unconfirmed(&e->is, copy))))
        return 0;

    uint64_t size = s->pooled->snapshot_share(s, file_of(&e->key, FROZEN).name);
    return size - MIN(size, excess_of(s, e));
}

uint64_t snaps_yielding(const struct disk_store *s)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < s->n_snaps; i++)
        sum += yields(s, &s->snaps[i]);
    return sum;
}

/* Bases go last, because they are certain to be needed. */
bool snaps_drop_oldest(struct disk_store *s)
{
    const struct store_snap *base = NULL;

    for (const struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++) {
        if (!yields(s, e))
            continue;
        if (!snap_is_base(&e->is))
            return drop(s, e);
        base = base ? base : e;
    }

    if (base)
        vi_log(
            VI_LOG_WARN, "disk",
            "`disk-pool` needs the space of a replica's base, so its next round compares all data");
    return base && drop(s, base);
}

/* ---- making */

static int check_name(const struct disk_store *s, const struct disk_record *r,
                      const struct disk_snap *snap, char *why, size_t cap)
{
    unsigned n = 0;

    for (const struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++) {
        if (!e->is.name[0] || !vi_id_equal(&e->is.disk, &r->id) || is_unconfirmed(&e->is, r))
            continue;
        if (!strcmp(e->is.name, snap->name))
            return vi_fail(VI_EEXIST, why, cap, "disk %s has a snapshot `%s` already", r->name,
                           snap->name);
        n++;
    }
    return n < SNAPS_A_DISK ? 0
                            : vi_fail(VI_EFULL, why, cap,
                                      "disk %s has %d snapshots, which is the limit: remove one",
                                      r->name, SNAPS_A_DISK);
}

static uint64_t next_time(const struct disk_store *s, const struct vi_id *disk, uint64_t now)
{
    for (const struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        if (vi_id_equal(&e->is.disk, disk))
            now = MAX(now, e->is.taken + 1);
    return now;
}

static int prepare(struct disk_store *s, struct snap_draft *d, uint64_t now, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, &d->snap.disk);
    char text[SNAP_TEXT];

    if (!r)
        return vi_fail(VI_ENOTFOUND, why, cap, "this host has no such disk");
    int err = pool_check(s, r, why, cap);
    if (err)
        return err;
    if (!s->pooled->share(s, r))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "disk %s isn't in `disk-pool`: use `violin disk move %s`", r->name, r->name);
    if (disk_snap_find(s, &r->id, &d->snap.id))
        return store_said(why, cap, VI_EEXIST, r, "it has that snapshot already");

    if (!d->snap.sectors)
        d->snap.sectors = r->sectors;
    if (!d->snap.taken)
        d->snap.taken = next_time(s, &r->id, now);
    if (snap_encode(&d->snap, text) < 0 || d->snap.sectors > r->sectors)
        return store_said(why, cap, VI_EINVAL, r, "its snapshot's name or size isn't valid");

    d->bytes = store_draft_for(r, d->snap.sectors);
    snprintf(d->bytes.name, sizeof d->bytes.name, "%s-%.40s", d->snap.name[0] ? "snap" : "base",
             r->name);
    return d->snap.name[0] ? check_name(s, r, &d->snap, why, cap) : 0;
}

static int check_count(const struct disk_store *s, unsigned more, char *why, size_t cap)
{
    return s->n_snaps + more > SNAPS_MAX
               ? vi_fail(VI_EFULL, why, cap,
                         "a host has at most %d snapshots of disks: remove some", SNAPS_MAX)
               : 0;
}

int disk_snaps_prepare(struct disk_store *s, struct snap_draft *drafts, unsigned n, char *why,
                       size_t cap)
{
    uint64_t now = (uint64_t)vi_clock_wall(), sectors = 0;
    int err = check_count(s, n, why, cap);

    for (unsigned i = 0; i < n && !err; i++)
        if (!(err = prepare(s, &drafts[i], now, why, cap)))
            sectors += s->pooled->share(s, disk_store_find(s, &drafts[i].snap.disk));
    if (err || !sectors)
        return err;
    return pool_reserve(s, &(struct disk_record){.name = "snapshot"}, sectors, why, cap);
}

int disk_snap_take(struct disk_store *s, struct snap_draft *d, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, &d->snap.disk);
    char origin[DISK_PATH * 2];

    if (!r || store_identify(s, r) != COPY_SAME)
        return store_said(why, cap, VI_ESTATE, &d->bytes, "it was removed or replaced");
    disk_store_bytes(s, r, origin);
    disk_drop_cache(origin);
    return s->pooled->snapshot(s, &d->bytes, origin, why, cap);
}

static bool write_files(const struct disk_store *s, const struct snap_draft *drafts, unsigned n)
{
    for (const struct snap_draft *d = drafts; d < drafts + n; d++)
        if (!save(s, &(struct store_snap){d->snap, .key = d->bytes.id}))
            return false;

    for (const struct snap_draft *d = drafts; d < drafts + n; d++)
        if (renameat(s->fd, file_of(&d->bytes.id, BYTES).name, s->fd,
                     file_of(&d->bytes.id, FROZEN).name))
            return false;
    return !fsync(s->fd);
}

int disk_snaps_commit(struct disk_store *s, const struct snap_draft *drafts, unsigned n, char *why,
                      size_t cap)
{
    int err = check_count(s, n, why, cap);

    for (const struct snap_draft *d = drafts; d < drafts + n && !err; d++)
        if (!disk_store_find(s, &d->snap.disk) || disk_snap_find(s, &d->snap.disk, &d->snap.id))
            err = store_said(why, cap, VI_ESTATE, &d->bytes, "it is gone, or has that snapshot");
    if (err)
        return err;

    for (unsigned i = 0; i < n; i++)
        s->pooled->seal(&s->seals, disk_store_outside(s, &drafts[i].bytes).path,
                        drafts[i].doubtful);

    bool written = write_files(s, drafts, n);
    for (const struct snap_draft *d = drafts; d < drafts + n; d++)
        if (written)
            insert(s, &(struct store_snap){d->snap, .key = d->bytes.id});
        else
            (void)remove_files(s, &d->bytes.id);
    return written ? 0 : vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
}

void disk_snaps_abandon(struct disk_store *s, const struct snap_draft *drafts, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        disk_store_abandon(s, &drafts[i].bytes);
}
