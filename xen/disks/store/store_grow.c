/* Enlarges copies. See store.h.
 *
 * A true copy grows in three steps: its bytes, its record, its device. So the bytes always reach as
 * far as the record says, and the guest never sees more than the record. After a crash the bytes
 * may be longer than the record, as if somebody had enlarged them. Or the device may be shorter,
 * which disk_store_device() mends.
 *
 * A linear volume's new extents are cleared in a temporary volume, whose path is in the file
 * SET_ASIDE meanwhile. So not even a guest of `xl` ever reads what was in them.
 *
 * Where LVM must choose the extents, they are cleared in place. Before such a volume is extended,
 * the file ID.uncleared gets its size: 8 bytes, big-endian. While that exists, the disk doesn't
 * follow its volume, however the clearing has ended. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/store/lvm_extents.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/volumes.h"

#define WHY       200
#define SET_ASIDE "set-aside"

static uint64_t sectors_of_file(const char *path)
{
    struct stat st;
    return lstat(path, &st) ? 0 : (uint64_t)st.st_size / DISK_SECTOR;
}

/* Of a qcow2 file, only its server knows the size that a guest can have. */
uint64_t disk_store_capacity(const struct disk_store *s, const struct disk_record *r)
{
    char bytes[DISK_PATH * 2];
    uint64_t sectors = 0;

    disk_store_bytes(s, r, bytes);
    if (disk_store_in_file(s, r))
        sectors = sectors_of_file(bytes);
    else if (disk_is_qcow2(r) || !r->below[0] || disk_sectors(bytes, &sectors))
        return r->sectors;

    if (sectors <= r->sectors || store_has_mark(s, &r->id, UNCLEARED))
        return r->sectors;
    sectors = sectors < DISK_SECTORS_MAX ? sectors : DISK_SECTORS_MAX;
    return sectors - sectors % (disk_store_sector_size(s, r) / DISK_SECTOR);
}

/* The file gets its room first, and then its size in one step. Returns an errno. ZFS can't allocate
 * room in advance. */
static int lengthen(int fd, off_t size)
{
    struct stat st;
    int error;

    if (fstat(fd, &st))
        return errno;
    if (st.st_size >= size)
        return 0;

    do
        error = fallocate(fd, FALLOC_FL_KEEP_SIZE, st.st_size, size - st.st_size) ? errno : 0;
    while (error == EINTR);
    if (error == EOPNOTSUPP)
        error = 0;

    /* Its operator may have enlarged it meanwhile. Its own size gives back what was allocated. */
    if (fstat(fd, &st))
        return errno;
    return ftruncate(fd, error || st.st_size > size ? st.st_size : size) ? errno : error;
}

int store_enlarge_file(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char bytes[DISK_PATH * 2];

    disk_store_bytes(s, r, bytes);
    uint64_t has = sectors_of_file(bytes);
    if (has >= r->sectors && r->kind != DISK_TRUE) /* a true copy's size must be synced anyway */
        return 0;
    int err = r->below[0] || has >= r->sectors
                  ? 0
                  : storage_make_room(s, &storage_folder, r, r->sectors - has, why, cap);
    if (err)
        return err;

    int fd = open(bytes, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    int error = fd < 0 ? errno : lengthen(fd, (off_t)(r->sectors * DISK_SECTOR));
    if (!error && fsync(fd))
        error = errno;
    if (fd >= 0)
        foreign_close(s->foreign, &r->id, fd);
    return error ? store_said(why, cap, error == ENOSPC ? VI_EFULL : VI_EIO, r, strerror(error))
                 : 0;
}

int store_enlarge(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    bool can = disk_store_in_file(s, r) || disk_store_in_pool(s, r);
    return can ? storage_of(s, r)->enlarge(s, r, why, cap) : 0;
}

/* ---- a true copy */

static int check_growth(struct disk_store *s, const struct disk_record *r, uint64_t sectors,
                        char *why, size_t cap)
{
    enum disk_hold hold;

    if (r->kind != DISK_TRUE)
        return store_said(why, cap, VI_ESTATE, r, "this host doesn't have its primary copy");
    if (sectors < r->sectors)
        return store_said(why, cap, VI_EINVAL, r, "it is larger already, and never shrinks");
    if (sectors > DISK_SECTORS_MAX || !disk_sector_size_ok(disk_store_sector_size(s, r), sectors))
        return store_said(why, cap, VI_EINVAL, r, "that size isn't valid");
    if (vi_id_equal(&s->clears, &r->id))
        return store_said(why, cap, VI_EAGAIN, r, "it is growing already");

    int err = disk_store_holds(s, &r->id, &hold, why, cap);
    if (!err && hold != DISK_FREE)
        return store_said(why, cap, VI_EAGAIN, r, "its writes still go to a standby");
    return err;
}

static int check_capacity(const struct disk_store *s, const struct disk_record *r, uint64_t sectors,
                          char *why, size_t cap)
{
    char advice[DISK_ADVICE];

    if (!disk_store_in_file(s, r) && !disk_store_in_pool(s, r) &&
        disk_store_capacity(s, r) < sectors)
        return store_said(why, cap, VI_EUNSUPPORTED, r, disk_growth_advice(r, sectors, advice));
    return 0;
}

/* Also finds out that the device lies on other bytes than the record names. */
static int fit_device(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char name[DISK_NAME], path[DISK_PATH], below[DISK_PATH];

    disk_device_name(r->name, name);
    if (s->devices->below(name, below, why, cap))
        return 0;
    return disk_store_device(s, &r->id, path, below, why, cap);
}

int disk_store_grow(struct disk_store *s, const struct vi_id *id, uint64_t sectors, char *why,
                    size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);

    if (!there)
        return vi_fail(VI_ENOTFOUND, why, cap, "this host has no such disk");
    int err = check_growth(s, there, sectors, why, cap);
    if (!err)
        err = check_capacity(s, there, sectors, why, cap);
    if (!err)
        err = disk_store_check_true(s, there, why, cap);

    struct disk_record r = *there;
    if (!err)
        err = fit_device(s, &r, why, cap);
    if (err || r.sectors == sectors)
        return err;

    r.sectors = sectors;
    err = store_enlarge(s, &r, why, cap);
    if (!err)
        err = store_put_record(s, &r, why, cap);
    return err ? err : fit_device(s, &r, why, cap);
}

/* ---- an LVM volume of the operator's */

/* It may lie in `disk-pool`, too, and must not take what is reserved there. */
static int admit_to_pool(struct disk_store *s, const struct disk_record *r, uint64_t more,
                         char *why, size_t cap)
{
    struct pool pool;

    if (!pool_of_path(&pool, r->below) || !pool.zeroes)
        return vi_fail(VI_EREFUSED, why, cap,
                       "the thin pool of %s would show its guest old data: use `lvchange -Zy`",
                       r->below);

    (void)disk_store_pool(s);
    return thin_sectors(&s->pool->thin, r->below) ? pool_reserve(s, r, more, why, cap) : 0;
}

/* The first sector that an earlier growth has left uncleared, or `had`. A guest of `xl` may have
 * got all of the volume since, and the record has that size then. */
static int find_uncleared(const struct disk_store *s, const struct disk_record *r, uint64_t had,
                          uint64_t *first, char *why, size_t cap)
{
    const struct file f = file_of(&r->id, UNCLEARED);
    uint64_t stored;

    *first = had;
    if (store_lacks(s, f.name))
        return 0;

    int fd = openat(s->fd, f.name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    bool was_read = fd >= 0 && file_read_all(fd, &stored, sizeof stored);
    file_close(fd);
    if (!was_read)
        return store_said(why, cap, VI_EIO, r, "disk-folder can't be read");
    *first = MIN(had, MAX(be64toh(stored), r->sectors));
    return 0;
}

static int note_uncleared(const struct disk_store *s, const struct disk_record *r, uint64_t first,
                          char *why, size_t cap)
{
    const uint64_t stored = htobe64(first);

    if (file_replace_at(s->fd, file_of(&r->id, UNCLEARED).name, &stored, sizeof stored,
                        FILE_DURABLE))
        return store_said(why, cap, VI_EIO, r, FOLDER_FAILS);
    return 0;
}

/* *first comes with the volume's size, and gets the first sector to clear. */
static int extend_thick(struct disk_store *s, const struct disk_record *r,
                        const struct disk_home *volume, uint64_t sectors, uint64_t *first,
                        char *why, size_t cap)
{
    const uint64_t had = *first;
    char stall[WHY];
    uint64_t has;

    int err = find_uncleared(s, r, had, first, why, cap);
    if (err || had >= sectors || (err = note_uncleared(s, r, *first, why, cap)) != 0)
        return err;

    err = volume_extend(volume, sectors, why, cap);
    bool was_refused = err && !volume_is_stalled(r->below, stall, sizeof stall) &&
                       !disk_sectors(r->below, &has) && has == *first;
    if (was_refused)
        store_remove_file(s, r, UNCLEARED);
    return err;
}

bool disk_store_undo_growth(struct disk_store *s)
{
    char path[DISK_PATH], why[WHY];

    if (!file_read_line(PATH_OF("%s/" SET_ASIDE, s->folder), path, sizeof path))
        return true;
    if (volume_exists(HOME_LVM, path) && volume_remove(HOME_LVM, path, why, sizeof why)) {
        vi_log(VI_LOG_WARN, "disk", "the temporary volume %s can't be removed: %s", path, why);
        return false;
    }
    (void)unlinkat(s->fd, SET_ASIDE, 0);
    return true;
}

/* Returns VI_EUNSUPPORTED as lvm_extents_set_aside() does. */
static int set_aside(struct disk_store *s, const struct disk_record *r,
                     const struct disk_home *volume, uint64_t more, struct disk_extension *x,
                     char *why, size_t cap)
{
    const int folder_len = (int)(home_leaf(volume->path) - volume->path);
    int len = snprintf(x->path, sizeof x->path, "%.*sviolin.%s.new", folder_len, volume->path,
                       ID_TEXT_OF(&r->id));

    if (len >= (int)sizeof x->path)
        return store_said(why, cap, VI_EINVAL, r, "the name of its volume group is too long");
    if (!disk_store_undo_growth(s))
        return store_said(why, cap, VI_EAGAIN, r,
                          "an earlier growth's volume can't be removed yet");
    if (file_replace_at(s->fd, SET_ASIDE, x->path, (size_t)len, FILE_DURABLE))
        return store_said(why, cap, VI_EIO, r, FOLDER_FAILS);

    int err = lvm_extents_set_aside(volume, x->path, more, why, cap);
    if (!err && disk_sectors(x->path, &x->added.sectors))
        err = store_said(why, cap, VI_EIO, r, "its temporary volume doesn't appear");
    if (err) {
        (void)disk_store_undo_growth(s);
        *x = (struct disk_extension){.sectors = x->sectors};
        return err;
    }

    x->must_clear = x->is_set_aside = true;
    s->clears = r->id;
    return 0;
}

static int measure_extended(struct disk_store *s, const struct disk_record *r,
                            struct disk_extension *x, char *why, size_t cap)
{
    const uint64_t wanted = x->sectors;

    s->pool->thin.list_again = 0;
    if (disk_sectors(r->below, &x->sectors) || x->sectors < wanted)
        return store_said(why, cap, VI_EIO, r, "its volume hasn't got its new size");
    return 0;
}

int disk_store_extend_volume(struct disk_store *s, const struct vi_id *id, uint64_t sectors,
                             struct disk_extension *x, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);
    struct disk_home volume;
    uint64_t had;

    *x = (struct disk_extension){.sectors = sectors};
    bool is_lvm = there && there->below[0] && !disk_is_qcow2(there) &&
                  home_of_path(&volume, there->below, false) &&
                  (volume.kind == HOME_LVM || volume.kind == HOME_THIN);
    if (!is_lvm || disk_sectors(there->below, &had))
        return 0;

    bool is_thick = volume.kind == HOME_LVM;
    bool resumes = is_thick && sectors > there->sectors && store_has_mark(s, id, UNCLEARED);
    if (had >= sectors && !resumes)
        return 0;
    if (!vi_id_is_zero(&s->clears))
        return store_said(why, cap, VI_EAGAIN, there, "a volume is growing already");

    const struct disk_record r = *there; /* a reservation moves the records */
    int err = check_growth(s, there, sectors, why, cap);
    if (!err)
        err = disk_store_check_true(s, there, why, cap);
    if (!err && is_thick && !resumes) {
        const int result = set_aside(s, &r, &volume, sectors - had, x, why, cap);

        if (result != VI_EUNSUPPORTED)
            return result;
    }

    if (!err && !is_thick)
        err = admit_to_pool(s, &r, sectors - had, why, cap);
    if (!err)
        err = is_thick ? extend_thick(s, &r, &volume, sectors, &had, why, cap)
                       : volume_extend(&volume, sectors, why, cap);
    if (err || (err = measure_extended(s, &r, x, why, cap)) != 0)
        return err;

    memcpy(x->path, r.below, sizeof x->path);
    x->added = (struct disk_range){had, x->sectors - had};
    x->must_clear = is_thick;
    if (x->must_clear)
        s->clears = r.id;
    return 0;
}

/* The clearing has taken long, so the disk may have gone or changed meanwhile. */
static int take_cleared_extents(struct disk_store *s, const struct vi_id *id,
                                struct disk_extension *x, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    struct disk_home volume;

    if (!r || !home_of_path(&volume, r->below, false) || volume.kind != HOME_LVM)
        return vi_fail(VI_ESTATE, why, cap, "the disk has left its volume meanwhile");

    int err = check_growth(s, r, x->sectors, why, cap);
    if (!err)
        err = disk_store_check_true(s, r, why, cap);
    if (!err)
        err = lvm_extents_hand_over(x->path, &volume, x->sectors, why, cap);
    return err ? err : measure_extended(s, r, x, why, cap);
}

int disk_store_cleared(struct disk_store *s, struct disk_extension *x, int err, char *why,
                       size_t cap)
{
    const struct vi_id id = s->clears;

    s->clears = (struct vi_id){0};
    if (x->is_set_aside) {
        if (!err)
            err = take_cleared_extents(s, &id, x, why, cap);
        (void)disk_store_undo_growth(s);
    } else if (!x->must_clear) {
        store_set_mark(s, &id, UNCLEARED, false);
    }
    return err;
}

/* ---- a copy that its disk has outgrown */

int store_outgrow(const struct disk_store *s, const struct disk_record *r, uint64_t sectors,
                  char *why, size_t cap)
{
    char advice[DISK_ADVICE], text[WHY + DISK_ADVICE];
    uint64_t has, used;

    if (!r->below[0] || disk_store_in_file(s, r) || r->home.kind == HOME_DEVICE ||
        (!home_measure(r->home.kind, r->below, &has, &used) && has >= sectors))
        return 0;
    if (r->made && !disk_is_misnamed(r))
        return store_destroy(s, r, why, cap);
    if (disk_is_at_home(r) && !home_exists(r->home.kind, r->below))
        return 0;

    snprintf(text, sizeof text, "its stale copy there is too small: %s",
             disk_growth_advice(r, sectors, advice));
    return store_said(why, cap, VI_EUNSUPPORTED, r, text);
}

/* ---- in words */

const char *disk_growth_advice(const struct disk_record *r, uint64_t sectors, char out[DISK_ADVICE])
{
    unsigned long long mib = (sectors * DISK_SECTOR + (1 << 20) - 1) >> 20;
    struct disk_home is = r->home;
    const char *path = r->below;

    if (is.kind == HOME_NONE && !home_of_spelling(&is, path, false))
        is.kind = HOME_DEVICE;

    if (is.kind == HOME_LVM || is.kind == HOME_THIN)
        snprintf(out, DISK_ADVICE, "use `lvextend -L %lluM %s`", mib, path);
    else if (is.kind == HOME_ZVOL)
        snprintf(out, DISK_ADVICE, "use `zfs set volsize=%lluM %s`", mib,
                 path + strnlen(path, strlen("/dev/zvol/")));
    else if (is.kind == HOME_QCOW2)
        snprintf(out, DISK_ADVICE, "use `qemu-img resize -f qcow2 %s %lluM` while no guest has it",
                 path, mib);
    else if (is.kind == HOME_FILE)
        snprintf(out, DISK_ADVICE, "use `truncate -s '>%lluM' %s` while no guest has it", mib,
                 path);
    else
        snprintf(out, DISK_ADVICE, "enlarge %s to %llu MiB with the tool that has made it", path,
                 mib);
    return out;
}
