/* The pool of a simulated host. It has the budget of a thin pool, and so refuses the same. See
 * storage.h.
 *
 * Its volumes are sparse files in the folder, where the links to real ones would be. The sticky bit
 * tells them from the folder's own files: Linux ignores it on a file, and it follows each rename
 * and link that the store makes. A snapshot is a copy. Snapshots and disks without the bit stay
 * usable outside the pool. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/points/store_points.h"

#define VOLUME_MODE   (S_ISVTX | 0600)
#define OF_A_POINT    ".point"                   /* in the names of its record and its volumes */
#define CHUNK         ((64 << 10) / DISK_SECTOR) /* as the manual advises for a real pool */
#define METADATA_PART 1000                       /* of its size, which is about LVM's choice */

/* ---- the budget */

static bool is_volume(const struct disk_store *s, const char *name, struct stat *st)
{
    return !fstatat(s->fd, name, st, AT_SYMLINK_NOFOLLOW) && S_ISREG(st->st_mode) &&
           st->st_mode & S_ISVTX;
}

/* Most files are records, whose name spares us a question to the kernel. */
static bool may_count(const char *name)
{
    static const char *const OTHERS[] = {OF_A_POINT, ".disk", ".snapshot", ".note"};
    const char *suffix = strchr(name, '.');

    for (unsigned i = 0; suffix && i < ARRAY_SIZE(OTHERS); i++)
        if (!strncmp(suffix, OTHERS[i], strlen(OTHERS[i])))
            return false;
    return true;
}

static bool add_volumes(const struct disk_store *s, struct pool_budget *b)
{
    struct dirent **all;
    int n = scandirat(s->fd, ".", &all, NULL, NULL);

    if (n < 0)
        return false;
    for (int i = 0; i < n; i++) {
        struct stat st;

        if (may_count(all[i]->d_name) && is_volume(s, all[i]->d_name, &st)) {
            b->reserved += (uint64_t)st.st_size / DISK_SECTOR;
            b->used += (uint64_t)MIN(st.st_blocks, st.st_size / DISK_SECTOR);
        }
        free(all[i]);
    }
    free(all);
    return true;
}

/* As if they shared their chunks. */
static uint64_t used_by_points(const struct disk_store *s)
{
    uint64_t sum = catalog_space(s).used;

    for (const struct store_point *p = s->points; p; p = p->next)
        sum += point_used(&p->is);
    return sum;
}

static struct pool_budget look(const struct disk_store *s)
{
    const struct pool_setting *setting = &s->pool->thin.setting;
    struct pool_budget b = {.size = setting->simulated,
                            .metadata_size = setting->simulated / METADATA_PART};

    if (!setting->name[0])
        return (struct pool_budget){0};
    memcpy(b.name, setting->name, sizeof b.name);

    b.reserved = b.used = used_by_points(s);
    bool listed = add_volumes(s, &b);
    b.used = MIN(b.used, b.size);
    if (!listed)
        b.health = POOL_UNLISTED;
    else if (!pool_usable(b.size, b.size - b.used))
        b.health = POOL_FULL;

    pool_set_limit(&b, pool_usable(b.size, b.size), CHUNK, setting->overcommit);
    return b;
}

static bool has(const struct disk_store *s, const struct disk_record *r)
{
    struct stat st;
    return !r->below[0] && is_volume(s, file_of(&r->id, BYTES).name, &st);
}

static uint64_t share_of_file(const struct disk_store *s, const char *name)
{
    struct stat st;

    if (!s->pool->thin.setting.name[0] || !is_volume(s, name, &st))
        return 0;
    return (uint64_t)st.st_size / DISK_SECTOR;
}

static uint64_t share(const struct disk_store *s, const struct disk_record *r)
{
    return r->below[0] ? 0 : share_of_file(s, file_of(&r->id, BYTES).name);
}

static unsigned properties(const struct disk_store *s)
{
    return storage_folder.properties(s) | DISK_THIN;
}

/* ---- volumes */

/* Gives the copy's file the record's size. A missing one is made, with this mode. */
static int set_size(const struct disk_store *s, const struct disk_record *r, mode_t mode, char *why,
                    size_t cap)
{
    int fd = openat(s->fd, file_of(&r->id, BYTES).name, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW,
                    mode);

    if (fd < 0)
        return store_said(why, cap, VI_EIO, r, strerror(errno));

    int error = ftruncate(fd, (off_t)(r->sectors * DISK_SECTOR)) || fsync(fd) ? errno : 0;
    foreign_close(s->foreign, &r->id, fd);
    return error ? store_said(why, cap, VI_EIO, r, strerror(error)) : 0;
}

static int allocate(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    int err = pool_reserve(s, r, r->sectors, why, cap);

    if (!err && (err = set_size(s, r, VOLUME_MODE, why, cap)) != 0)
        store_remove_file(s, r, BYTES);
    return err;
}

static int enlarge(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    struct stat st;

    if (!is_volume(s, file_of(&r->id, BYTES).name, &st))
        return store_said(why, cap, VI_ENOTFOUND, r, "its file in disk-folder is missing");

    uint64_t sectors = (uint64_t)st.st_size / DISK_SECTOR;
    if (sectors >= r->sectors)
        return 0;
    int err = pool_reserve(s, r, r->sectors - sectors, why, cap);
    return err ? err : set_size(s, r, VOLUME_MODE, why, cap);
}

bool simulated_take_in(const struct disk_store *s, const struct disk_record *r)
{
    return !fchmodat(s->fd, file_of(&r->id, BYTES).name, VOLUME_MODE, 0);
}

/* ---- snapshots */

/* sendfile() also copies between file systems, which copy_file_range() may refuse. */
static bool copy_data(int from, int to)
{
    for (off_t at = 0; (at = lseek(from, at, SEEK_DATA)) >= 0;) {
        off_t end = lseek(from, at, SEEK_HOLE);

        if (end < 0 || lseek(to, at, SEEK_SET) < 0 ||
            sendfile(to, from, &at, (size_t)(end - at)) <= 0)
            return false;
    }
    return errno == ENXIO;
}

bool simulated_fill(const struct disk_store *s, const struct disk_record *draft, const char *origin)
{
    int from = open(origin, O_RDONLY | O_CLOEXEC);
    int to = openat(s->fd, file_of(&draft->id, BYTES).name, O_WRONLY | O_CLOEXEC);
    bool copied = from >= 0 && to >= 0 && copy_data(from, to);

    file_close(from);
    file_close(to);
    return copied;
}

/* The copy is in the pool if its origin is. */
static int copy(struct disk_store *s, const struct disk_record *draft, const char *origin,
                char *why, size_t cap)
{
    struct stat st;

    if (stat(origin, &st))
        return store_said(why, cap, VI_EIO, draft, strerror(errno));

    int err = set_size(s, draft, st.st_mode & VOLUME_MODE, why, cap);
    if (!err && !simulated_fill(s, draft, origin))
        err = store_said(why, cap, VI_EIO, draft, "its file can't be copied");
    return err;
}

static int make(struct disk_store *s, const struct disk_record *draft, const char *origin,
                char *why, size_t cap)
{
    return origin ? copy(s, draft, origin, why, cap) : set_size(s, draft, VOLUME_MODE, why, cap);
}

static int snapshot_path(const struct disk_store *s, const char *frozen, char path[DISK_PATH * 2],
                         char *why, size_t cap)
{
    snprintf(path, DISK_PATH * 2, "%s/%s", s->folder, frozen);
    return store_is_file(path)
               ? 0
               : vi_fail(VI_ENOTFOUND, why, cap, "the snapshot %s is missing", path);
}

/* Nobody repairs this pool, so it needs no seals. */
static void seal(struct seals *seals, const char *path, bool doubtful)
{
    (void)seals, (void)path, (void)doubtful;
}

static enum seal_state check_seal(const struct seals *seals, const char *path)
{
    (void)seals, (void)path;
    return SEAL_INTACT;
}

const struct storage storage_simulated = {
    .name = "`disk-pool`",
    .room = pool_unreserved,
    .share = share,
    .properties = properties,
    .allocate = allocate,
    .enlarge = enlarge,
    .look = look,
    .has = has,
    .clone = copy,
    .snapshot = copy,
    .make = make,
    .size_of = share_of_file,
    .changes = simulated_changes,
    .snapshot_path = snapshot_path,
    .snapshot_share = share_of_file,
    .seal = seal,
    .check_seal = check_seal,
};
