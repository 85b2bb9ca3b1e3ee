/* Copies in the pool. See storage.h.
 *
 * A link is made before its volume, and becomes VOLUME.trash before that is removed. So a crash
 * leaks no volume, and none is removed only because the folder doesn't know it. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/system/folder.h"
#include "peer/base/text.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/stack.h"
#include "xen/disks/kernel/stalled.h"
#include "xen/disks/kernel/tool.h"
#include "xen/disks/store/store_internal.h"

#define WHY      256
#define TRASH    ".trash"
#define NEW_LINK "renamed"

void disk_store_set_pool(struct disk_store *s, const struct pool_setting *setting)
{
    if (strcmp(s->pool->thin.setting.name, setting->name) != 0)
        *s->pool = (struct store_pool){0};
    s->pool->thin.setting = *setting;
}

struct pool_budget disk_store_pool(const struct disk_store *s)
{
    return s->pooled->look(s);
}

int pool_check(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char text[WHY];

    if (stalled_after_waiting(s->pool->thin.setting.name, text, sizeof text))
        return store_said(why, cap, VI_ESTATE, r, text);

    const struct pool_budget b = disk_store_pool(s);
    if (!b.name[0])
        return store_said(why, cap, VI_ESTATE, r, DISK_NO_POOL);
    if (b.health == POOL_OK || !pool_warning(&b, text, sizeof text))
        return 0;
    return store_said(why, cap, b.health == POOL_FULL ? VI_EFULL : VI_ESTATE, r, text);
}

/* ---- links */

bool pool_read_link(const struct disk_store *s, const char *link, char volume[DISK_PATH])
{
    ssize_t n = readlinkat(s->fd, link, volume, DISK_PATH - 1);

    volume[n > 0 ? n : 0] = '\0';
    return thin_has_our_form(volume);
}

struct disk_place disk_store_outside(const struct disk_store *s, const struct disk_record *r)
{
    struct disk_place at = {""};

    /* Each list of disks asks this many times for each copy, and a simulated pool has no links. */
    bool may_be_link = !r->below[0] && s->pooled != &storage_simulated;

    if (!may_be_link || !pool_read_link(s, file_of(&r->id, BYTES).name, at.path))
        memcpy(at.path, r->below, sizeof at.path);
    return at;
}

bool disk_store_in_pool(const struct disk_store *s, const struct disk_record *r)
{
    return !r->below[0] && disk_store_outside(s, r).path[0];
}

bool pool_each_link(const struct disk_store *s, const char *ending, pool_visitor *visit, void *arg)
{
    char volume[DISK_PATH];
    struct dirent **all;
    int n = scandirat(s->fd, ".", &all, NULL, NULL);
    bool whole = n >= 0;

    for (int i = 0; i < n; i++) {
        errno = 0;
        if (all[i]->d_type != DT_REG && vi_text_ending(all[i]->d_name, ending) &&
            pool_read_link(s, all[i]->d_name, volume))
            visit(s, all[i]->d_name, volume, arg);
        else if (errno && errno != EINVAL)
            whole = false;
        free(all[i]);
    }
    if (n >= 0)
        free(all);
    return whole;
}

/* ---- after `vgrename`. A volume keeps its own name, which is random, and its UUID. The copy of a
 * group that `vgimportclone` makes has other UUIDs, and isn't followed. */

/* The time of a template's link is its last use. */
static bool replace_link(const struct disk_store *s, const char *link, const char *volume)
{
    struct stat was;

    if (fstatat(s->fd, link, &was, AT_SYMLINK_NOFOLLOW))
        return false;
    unlinkat(s->fd, NEW_LINK, 0);
    if (symlinkat(volume, s->fd, NEW_LINK))
        return false;

    (void)utimensat(s->fd, NEW_LINK, (struct timespec[]){was.st_atim, was.st_mtim},
                    AT_SYMLINK_NOFOLLOW);
    return !fsync(s->fd) && !renameat(s->fd, NEW_LINK, s->fd, link) && !fsync(s->fd);
}

static void follow(const struct disk_store *s, const char *link, const char *volume, void *arg)
{
    (void)arg;
    if (!access(volume, F_OK))
        return;

    EACH_MATCH (now, PATH_OF("/dev/*/%s", home_leaf(volume)))
        if (strlen(now.path) < DISK_PATH && !access(now.path, F_OK) &&
            store_identify_volume(s, now.path) == COPY_SAME && replace_link(s, link, now.path)) {
            vi_log(VI_LOG_INFO, "disk", "%s is now called %s", volume, now.path);
            return;
        }
}

void pool_follow_renaming(const struct disk_store *s)
{
    (void)pool_each_link(s, "", follow, NULL);
}

/* ---- removing */

struct search {
    const char *volume;
    bool found;
};

static void compare_link(const struct disk_store *s, const char *link, const char *volume,
                         void *arg)
{
    struct search *q = arg;

    (void)s, (void)link;
    q->found |= !strcmp(volume, q->volume);
}

/* Only a crash while it was made leaves a volume without a proof. Its random name speaks for it. */
static int destroy(const struct disk_store *s, const char *volume, char *why, size_t cap)
{
    enum copy_identity is = store_identify_volume(s, volume);

    if (is == COPY_REPLACED) {
        vi_log(VI_LOG_WARN, "disk", "%s was replaced; it is left alone", volume);
        return 0;
    }
    if (is == COPY_GONE)
        return 0;
    if (is == COPY_UNPROVEN && !faccessat(s->fd, file_of_volume(volume, IDENTITY).name, F_OK, 0))
        return vi_fail(VI_EAGAIN, why, cap, "it can't be identified");

    through_close_abandoned(volume);
    const char *use = disk_in_use(volume, USE_BY_OTHERS);
    return use ? vi_fail(VI_ESTATE, why, cap, "%s", use) : thin_remove(volume, why, cap);
}

/* A restore gives a copy another id by a second link. */
static void dispose(const struct disk_store *s, const char *link, const char *volume, void *arg)
{
    struct search other = {.volume = volume};
    char why[WHY];

    (void)arg;
    if (!pool_each_link(s, BYTES, compare_link, &other))
        return;
    if (!other.found && destroy(s, volume, why, sizeof why)) {
        vi_log(VI_LOG_WARN, "disk", "%s can't be removed yet: %s", volume, why);
        return;
    }

    unlinkat(s->fd, link, 0);
    if (other.found)
        return;
    unlinkat(s->fd, file_of_volume(volume, IDENTITY).name, 0);
    seal_remove(&s->seals, volume);
}

void pool_unlink(const struct disk_store *s, const char *name)
{
    char volume[DISK_PATH];

    if (!pool_read_link(s, name, volume)) {
        unlinkat(s->fd, name, 0);
        return;
    }

    const struct file trash = file_of_volume(volume, TRASH);
    unlinkat(s->fd, trash.name, 0);
    /* While the store opens, LVM could wait for a device that an earlier agent has left. */
    if (!renameat(s->fd, name, s->fd, trash.name) && !fsync(s->fd) && !s->opens)
        dispose(s, trash.name, volume, NULL);
}

void pool_empty_trash(const struct disk_store *s)
{
    (void)pool_each_link(s, TRASH, dispose, NULL);
}

/* ---- struct storage */

uint64_t pool_unreserved(const struct disk_store *s, uint64_t yielding)
{
    const struct pool_budget b = disk_store_pool(s);
    return pool_room(&b, yielding);
}

static uint64_t share(const struct disk_store *s, const struct disk_record *r)
{
    if (!disk_store_in_pool(s, r) || disk_store_seems_replaced(s, r))
        return 0;
    return thin_sectors(&s->pool->thin, disk_store_outside(s, r).path);
}

static unsigned properties(const struct disk_store *s)
{
    char path[TOOL_PATH];

    (void)disk_store_pool(s);
    return stack_of_device(s->pool->thin.kernel.id) | DISK_THIN |
           (tool_find("qemu-nbd", path) ? DISK_WRITE_THROUGH : 0);
}

int pool_reserve(struct disk_store *s, const struct disk_record *r, uint64_t sectors, char *why,
                 size_t cap)
{
    s->pool->thin.list_again = 0;
    int err = pool_check(s, r, why, cap);
    return err ? err
               : storage_make_room(s, s->pooled, r, thin_round_up(&s->pool->thin, sectors), why,
                                   cap);
}

enum purpose { FOR_DISK, FOR_SNAPSHOT, FOR_ROLLBACK };

static int make(struct disk_store *s, const struct disk_record *r, const char *origin,
                enum purpose purpose, char *why, size_t cap)
{
    const struct file link = file_of(&r->id, BYTES);
    char volume[DISK_PATH], text[WHY];

    thin_new_path(origin ? origin : s->pool->thin.setting.name, r->name, volume);
    if (symlinkat(volume, s->fd, link.name) || fsync(s->fd))
        return store_said(why, cap, VI_EIO, r, "disk-folder can't be written to");

    struct thin_pool *p = &s->pool->thin;
    int err;
    if (purpose == FOR_SNAPSHOT)
        err = thin_snapshot(p, volume, origin, text, sizeof text);
    else if (purpose == FOR_ROLLBACK)
        err = thin_create_replacement(p, volume, origin, r->sectors, text, sizeof text);
    else
        err = thin_create(p, volume, origin, r->sectors, text, sizeof text);

    if (!err && !store_record_identity(s, r))
        err = vi_fail(VI_EIO, text, sizeof text, "disk-folder can't be written to");
    if (err)
        pool_unlink(s, link.name);
    return err ? store_said(why, cap, err, r, text) : 0;
}

int pool_make(struct disk_store *s, const struct disk_record *r, const char *origin, char *why,
              size_t cap)
{
    return make(s, r, origin, FOR_DISK, why, cap);
}

static int clone_snapshot(struct disk_store *s, const struct disk_record *r, const char *origin,
                          char *why, size_t cap)
{
    return make(s, r, origin, FOR_ROLLBACK, why, cap);
}

static int snapshot(struct disk_store *s, const struct disk_record *r, const char *origin,
                    char *why, size_t cap)
{
    return make(s, r, origin, FOR_SNAPSHOT, why, cap);
}

static int allocate(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    int err = pool_reserve(s, r, r->sectors, why, cap);
    return err ? err : pool_make(s, r, NULL, why, cap);
}

static int enlarge(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    const struct disk_place at = disk_store_outside(s, r);
    uint64_t has = 0;

    if (r->kind == DISK_TRUE && store_is_served(s, r))
        return store_said(
            why, cap, VI_ESTATE, r,
            "it writes through, and grows only after Violin has started its guest anew");
    if (!disk_sectors(at.path, &has) && has >= r->sectors)
        return 0;
    (void)disk_store_pool(s);
    if (!share(s, r))
        return vi_fail(VI_ESTATE, why, cap,
                       "%s is no active volume of `disk-pool`: enlarge it with `lvextend` first",
                       at.path);

    int err = pool_reserve(s, r, r->sectors - has, why, cap);
    return err ? err : thin_extend(&s->pool->thin, at.path, r->sectors, why, cap);
}

static struct pool_budget look(const struct disk_store *s)
{
    struct pool_budget b = thin_look(&s->pool->thin);

    if (b.reserved) {
        const struct points_space points = points_space(s);
        b.reserved -= MIN(b.reserved, snaps_excess(s) + points.size - points.used);
    }
    return b;
}

static int snapshot_path(const struct disk_store *s, const char *frozen, char path[DISK_PATH * 2],
                         char *why, size_t cap)
{
    if (!pool_read_link(s, frozen, path) || access(path, F_OK))
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "the snapshot %s is missing, or needs `lvchange -ay`", path);
    if (store_identify_volume(s, path) != COPY_SAME || !thin_is_read_only(path))
        return vi_fail(VI_ESTATE, why, cap, "the snapshot %s was replaced, or made writable", path);
    return 0;
}

static uint64_t snapshot_share(const struct disk_store *s, const char *frozen)
{
    char volume[DISK_PATH];

    if (!pool_read_link(s, frozen, volume) || thin_is_open(volume))
        return 0;
    return thin_sectors(&s->pool->thin, volume);
}

static uint64_t size_of(const struct disk_store *s, const char *name)
{
    char volume[DISK_PATH];

    return pool_read_link(s, name, volume) ? thin_sectors(&s->pool->thin, volume) : 0;
}

const struct storage storage_pool = {
    .name = "`disk-pool`",
    .room = pool_unreserved,
    .share = share,
    .properties = properties,
    .allocate = allocate,
    .enlarge = enlarge,
    .look = look,
    .has = disk_store_in_pool,
    .clone = clone_snapshot,
    .snapshot = snapshot,
    .make = pool_make,
    .size_of = size_of,
    .changes = delta_find,
    .snapshot_path = snapshot_path,
    .snapshot_share = snapshot_share,
    .seal = seal_make,
    .check_seal = seal_check,
};
