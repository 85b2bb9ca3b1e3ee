/* Files in the folder, and how space is made in either storage. See storage.h. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/store_internal.h"

#define TEMPLATE_KEPT (30 * 24 * 3600)            /* seconds after its last use */
#define GIB           ((uint64_t)(1 << 30) / 512) /* sectors */
/* sectors that no disk may take, so that a record can always be written */
#define KEPT_FREE ((4 << 20) / 512)

/* ---- the folder */

static uint64_t free_now(const struct disk_store *s)
{
    struct statvfs v;
    return fstatvfs(s->fd, &v) ? 0 : (uint64_t)v.f_bavail * v.f_frsize / 512;
}

static uint64_t room(const struct disk_store *s, uint64_t yielding)
{
    uint64_t sectors = free_now(s) + yielding;
    return sectors > KEPT_FREE ? sectors - KEPT_FREE : 0;
}

static uint64_t share(const struct disk_store *s, const struct disk_record *r)
{
    return r->below[0] || disk_store_is_pooled(s, r) ? 0 : r->sectors;
}

static unsigned properties(const struct disk_store *s)
{
    return s->devices->properties(s->folder, false) |
           (loop_can_write_through(s->folder) ? DISK_WRITE_THROUGH : 0);
}

static int allocate(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    struct file f = file_of(&r->id, ".img");
    int fd, err;
    err = storage_make_room(s, &storage_folder, r, r->sectors, why, cap);
    if (err)
        return err;
    fd = openat(s->fd, f.name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return store_said(why, cap, VI_EIO, r, strerror(errno));
    /* posix_fallocate() would write the whole file if the file system can't allocate room, and
     * other operations would wait for that. */
    do
        err = fallocate(fd, 0, 0, (off_t)(r->sectors * 512)) ? errno : 0;
    while (err == EINTR);
    if (!err && fsync(fd))
        err = EIO;
    close(fd);
    if (!err)
        return 0;
    unlinkat(s->fd, f.name, 0);
    if (err == EOPNOTSUPP)
        return store_said(
            why, cap, VI_EUNSUPPORTED, r,
            "the file system of disk-folder can't allocate room in advance; use ext4 or xfs");
    return store_said(why, cap, err == ENOSPC ? VI_EFULL : VI_EIO, r, strerror(err));
}

const struct storage storage_folder = {
    .name = "the disks' folder",
    .room = room,
    .share = share,
    .properties = properties,
    .allocate = allocate,
    .enlarge = store_enlarge_file,
};

/* ---- either */

bool disk_store_is_pooled(const struct disk_store *s, const struct disk_record *r)
{
    return s->pooled->has(s, r);
}

const struct storage *storage_of(const struct disk_store *s, const struct disk_record *r)
{
    return disk_store_is_pooled(s, r) ? s->pooled : &storage_folder;
}

const struct storage *storage_for(const struct disk_store *s, unsigned wanted)
{
    if (!s->pool->thin.setting.name[0] ||
        (wanted && (storage_folder.properties(s) & wanted) > (s->pooled->properties(s) & wanted)))
        return &storage_folder;
    return s->pooled;
}

int storage_allocate(struct disk_store *s, const struct storage *in, const struct disk_record *r,
                     char *why, size_t cap)
{
    pool_unlink(s, file_of(&r->id, BYTES).name);
    return in->allocate(s, r, why, cap);
}

int disk_store_begin_beside(struct disk_store *s, const struct vi_id *of, struct disk_record *r,
                            uint64_t sectors, char *why, size_t cap)
{
    unsigned secrecy = disk_store_properties(s, disk_store_find(s, of)) & DISK_ENCRYPTED;
    char name[VI_ID_TEXT];
    struct vi_id id;

    randombytes_buf(id.b, sizeof id.b);
    const struct storage *in = storage_for(s, secrecy);
    int err = store_begin_in(s, in, r, &id, vi_id_format(&id, name), sectors, why, cap);
    if (!err || err == VI_EFULL || in == &storage_folder)
        return err;

    /* LVM makes no volume. The folder may be on this host's root, so half of that stays free. */
    bool folder_suits = sectors <= room(s, 0) / 2 && !(secrecy & ~properties(s));
    return folder_suits ? store_begin_in(s, &storage_folder, r, &id, name, sectors, why, cap) : err;
}

static uint64_t room_at_most(const struct disk_store *s, const struct storage *in)
{
    uint64_t yielding = in == s->pooled ? templates_sectors(s) + snaps_yielding(s) : 0;

    for (unsigned i = 0; i < s->n; i++)
        if (disk_gives_way(&s->disks[i]))
            yielding += in->share(s, &s->disks[i]);
    return in->room(s, yielding);
}

uint64_t disk_store_room(const struct disk_store *s)
{
    return room_at_most(s, storage_for(s, 0));
}

/* A copy whose migrated guest is still here is left alone. */
bool storage_drop_spare(struct disk_store *s, const struct storage *in)
{
    const struct disk_record *oldest = NULL;
    time_t since = 0;
    char why[160];
    for (unsigned i = 0; i < s->n; i++) {
        const struct disk_record *r = &s->disks[i];
        struct file f = file_of(&r->id, ".disk");
        struct stat st;
        if (!disk_gives_way(r) || (in && !in->share(s, r)) ||
            fstatat(s->fd, f.name, &st, AT_SYMLINK_NOFOLLOW))
            continue;
        if ((!oldest || st.st_mtime < since) && !store_let_go(s, r, why, sizeof why) &&
            !store_may_overwrite(s, r, why, sizeof why)) {
            oldest = r;
            since = st.st_mtime;
        }
    }
    if (oldest) {
        vi_log(VI_LOG_INFO, "disk", "the stale copy of %s is removed: its room is needed",
               oldest->name);
        store_forget(s, oldest);
    }
    return oldest != NULL;
}

static bool give_way(struct disk_store *s, const struct storage *in)
{
    return (in == s->pooled && (templates_drop_oldest(s, 0) || snaps_drop_oldest(s))) ||
           storage_drop_spare(s, in);
}

/* Below 10 GiB the size is in MiB, so that two similar sizes don't look the same. */
static void size_text(uint64_t sectors, char out[24])
{
    bool gib = sectors >= 10 * GIB;
    snprintf(out, 24, "%llu %s", (unsigned long long)(sectors / (gib ? GIB : GIB / 1024)),
             gib ? "GiB" : "MiB");
}

static int no_room(const struct disk_store *s, const struct storage *in,
                   const struct disk_record *r, uint64_t sectors, char *why, size_t cap)
{
    char wanted[24], there[24], text[160];
    size_text(sectors, wanted);
    size_text(room_at_most(s, in), there);
    snprintf(text, sizeof text,
             "there is no room for it: %s are wanted, %s are left in %s (violin disk list)", wanted,
             there, in->name);
    return store_said(why, cap, VI_EFULL, r, text);
}

/* It removes nothing in vain if there won't be enough room anyway. */
int storage_make_room(struct disk_store *s, const struct storage *in, const struct disk_record *r,
                      uint64_t sectors, char *why, size_t cap)
{
    while (in->room(s, 0) < sectors)
        if (room_at_most(s, in) < sectors || !give_way(s, in))
            return no_room(s, in, r, sectors, why, cap);
    return 0;
}

void storage_relieve(struct disk_store *s)
{
    struct statvfs v;

    while (!fstatvfs(s->fd, &v) && !(v.f_flag & ST_RDONLY) && free_now(s) < KEPT_FREE / 2 &&
           give_way(s, &storage_folder))
        ;

    if (vi_clock_boottime() >= s->pool->tidy_again) {
        s->pool->tidy_again = vi_clock_boottime() + VI_MIN;
        pool_empty_trash(s);
        (void)templates_drop_oldest(s, TEMPLATE_KEPT);
    }

    struct pool_budget b = disk_store_pool(s);
    if (b.health == POOL_FAILED)
        seals_break(&s->seals);
    while (pool_is_tight(&b) && give_way(s, s->pooled))
        b = disk_store_pool(s);
}
