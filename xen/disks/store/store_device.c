/* Where a copy's bytes are, and the device that a guest gets on them. See store.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/written.h"
#include "xen/disks/store/store_internal.h"

void disk_store_bytes(const struct disk_store *s, const struct disk_record *r,
                      char path[DISK_PATH * 2])
{
    struct file f = file_of(&r->id, ".img");
    const struct disk_place at = disk_store_outside(s, r);
    if (at.path[0])
        snprintf(path, DISK_PATH * 2, "%s", at.path);
    else
        snprintf(path, DISK_PATH * 2, "%s/%s", s->folder, f.name);
}

/* A host that was away learns only at its return that its copy is an old one. */
int64_t disk_store_since(const struct disk_store *s, const struct vi_id *id)
{
    const struct disk_record *r = disk_store_find(s, id);
    char path[DISK_PATH * 2];
    struct stat record, bytes;

    if (fstatat(s->fd, file_of(id, ".disk").name, &record, AT_SYMLINK_NOFOLLOW))
        return 0;
    if (!r || r->kind != DISK_OLD)
        return record.st_mtime;

    disk_store_bytes(s, r, path);
    bool earlier =
        !lstat(path, &bytes) && S_ISREG(bytes.st_mode) && bytes.st_mtime < record.st_mtime;
    return earlier ? bytes.st_mtime : record.st_mtime;
}

/* A plain file gets a loop device. A symbolic link isn't accepted, because its owner could lead
 * root to another file. */
bool store_is_file(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0 && S_ISREG(st.st_mode);
}

bool disk_store_is_missing(const struct disk_store *s, const struct disk_record *r)
{
    char bytes[DISK_PATH * 2];
    disk_store_bytes(s, r, bytes);
    return access(bytes, F_OK) != 0;
}

bool disk_store_in_file(const struct disk_store *s, const struct disk_record *r)
{
    char bytes[DISK_PATH * 2];
    disk_store_bytes(s, r, bytes);
    return store_is_file(bytes) && !disk_is_qcow2(r);
}

unsigned disk_store_sector_size(const struct disk_store *s, const struct disk_record *r)
{
    if (r->below[0] && !disk_store_in_file(s, r))
        return disk_sector_size(r->below);
    return r->sector_size ? r->sector_size : DISK_SECTOR;
}

bool disk_store_used(struct disk_store *s, const struct vi_id *id)
{
    const struct disk_record *r = disk_store_find(s, id);
    return r && s->devices->is_used(s, r);
}

bool store_is_served(const struct disk_store *s, const struct disk_record *r)
{
    char name[DISK_NAME], below[DISK_PATH];

    disk_device_name(r->name, name);
    return disk_store_in_pool(s, r) && !disk_below(name, below, NULL, 0) && strstr(below, "/nbd");
}

enum device_state store_device_state(const struct disk_store *s, const struct disk_record *r)
{
    char name[DISK_NAME], below[DISK_PATH], bytes[DISK_PATH * 2];

    disk_device_name(r->name, name);
    if (s->devices->below(name, below, NULL, 0))
        return DEVICE_NONE;
    disk_store_bytes(s, r, bytes);
    return (disk_is_qcow2(r) || store_is_served(s, r) ? qcow2_lies_on : disk_lies_on)(below, bytes)
               ? DEVICE_FITS
               : DEVICE_STRAY;
}

static int open_file(const struct disk_record *r, const char *bytes, char below[DISK_PATH],
                     char *why, size_t cap)
{
    return disk_is_qcow2(r) ? qcow2_open(bytes, below, why, cap)
                            : disk_loop_open(bytes, r->sector_size, below, why, cap);
}

static int close_file(const struct disk_record *r, const char *bytes, const char *below)
{
    return disk_is_qcow2(r) ? qcow2_close(below, bytes) : disk_loop_close(below);
}

/* A pool stores where a write went only at a flush, or a second later. Its sectors have 512 bytes.
 * A loop device makes larger ones, and goes with its last user. */
int store_open_volume(const struct disk_store *s, const struct disk_record *r, bool through,
                      char below[DISK_PATH], int *held, char *why, size_t cap)
{
    const struct disk_place at = disk_store_outside(s, r);

    *held = -1;
    memcpy(below, at.path, DISK_PATH);
    if (access(at.path, F_OK))
        return vi_fail(VI_ENOTFOUND, why, cap, "%s is missing, or needs `lvchange -ay`", at.path);
    if (through && r->sector_size)
        return vi_fail(VI_EUNSUPPORTED, why, cap, POOL_NOT_THROUGH);
    if (through)
        return through_open(at.path, below, why, cap);
    return r->sector_size ? loop_open_held(at.path, r->sector_size, held, below, why, cap) : 0;
}

int disk_store_device(struct disk_store *s, const struct vi_id *id, char path[DISK_PATH],
                      char below[DISK_PATH], char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    char bytes[DISK_PATH * 2];

    if (r && r->kind == DISK_STANDBY && !disk_has_device(r))
        return store_said(why, cap, VI_ESTATE, r, "this host has only a standby copy");
    if (!r || r->kind == DISK_OLD)
        return vi_fail(r ? VI_ESTATE : VI_ENOTFOUND, why, cap,
                       r ? "disk %s is a stale copy here: its guest has migrated"
                         : "this host has no such disk",
                       r ? r->name : "");
    if (store_rolls_back(s, id))
        return store_said(why, cap, VI_EIO, r, "its rollback isn't finished: " FOLDER_FAILS);
    disk_store_bytes(s, r, bytes);
    return s->devices->open(s, r, bytes, path, below, why, cap);
}

static int open_device(struct disk_store *s, const struct disk_record *r, const char *bytes,
                       char path[DISK_PATH], char below[DISK_PATH], char *why, size_t cap)
{
    const struct vi_id *id = &r->id;
    char name[DISK_NAME];
    bool file;
    int err, held = -1;

    disk_device_name(r->name, name);
    if (!disk_below(name, below, why, cap)) { /* it may be left by another disk of the same name */
        if (store_device_state(s, r) != DEVICE_FITS)
            return store_said(
                why, cap, VI_ESTATE, r,
                "another device has its name already; `dmsetup remove` takes it away");
        err = disk_extend(name, below, r->sectors, why, cap);
        return err ? err : disk_open(name, below, r->sectors, path, why, cap);
    }

    foreign_lock_out(s->foreign, id, NULL); /* the device mapper locks it instead */
    file = store_is_file(bytes);
    bool pooled = disk_store_in_pool(s, r), through = pooled && disk_store_writes_through(s, id);
    if (!file && !pooled && !r->below[0])
        return store_said(why, cap, VI_ENOTFOUND, r, "its file in disk-folder is missing");
    snprintf(below, DISK_PATH, "%s", r->below);
    if (file && (err = open_file(r, bytes, below, why, cap)) != 0)
        return err;
    if (pooled && (err = store_open_volume(s, r, through, below, &held, why, cap)) != 0)
        return err;
    err = disk_open(name, below, r->sectors, path, why, cap);
    file_close(held);
    if (err && through)
        (void)qcow2_close(below, bytes);
    if (err && file)
        (void)close_file(r, bytes, below);
    if (!err && (r->kind == DISK_TRUE || disk_is_qcow2(r)))
        foreign_watch(s->foreign, id, bytes);
    if (!err && disk_is_qcow2(r))
        foreign_track_writers(s->foreign, id, bytes);
    return err;
}

static bool is_used_directly(const struct disk_store *s, const struct disk_record *r)
{
    struct disk_user user;
    char why[160];

    const struct disk_place at = disk_store_outside(s, r);
    return s->users && at.path[0] &&
           s->users->find(at.path, &user, why, sizeof why) != VI_ENOTFOUND;
}

static void flush_server(const struct disk_store *s, const struct disk_record *r, const char *below)
{
    if (!disk_is_qcow2(r))
        return;
    if (qcow2_lies_on(below, r->below) &&
        (is_used_directly(s, r) || foreign_wrote_beside(s->foreign, &r->id, qcow2_server(below))))
        return;
    if (qcow2_flush(below))
        vi_log(VI_LOG_ERROR, "disk", "%s may lack the last writes that its guest didn't flush",
               r->below);
}

void store_flush_server(const struct disk_store *s, const struct disk_record *r)
{
    char name[DISK_NAME], below[DISK_PATH];

    disk_device_name(r->name, name);
    if (!disk_below(name, below, NULL, 0))
        flush_server(s, r, below);
}

/* A file that was deleted still has its loop device or server. */
static bool was_file(const char *bytes)
{
    return store_is_file(bytes) ||
           (access(bytes, F_OK) && strncmp(bytes, "/dev/", strlen("/dev/")) != 0);
}

static int remove_device(const struct disk_store *s, const struct disk_record *r, const char *bytes,
                         char *why, size_t cap)
{
    char name[DISK_NAME], below[DISK_PATH];

    disk_device_name(r->name, name);
    int err = disk_below(name, below, why, cap);
    if (err == VI_ENOTFOUND || err == VI_EUNSUPPORTED)
        return 0;
    bool has_file = !err && was_file(bytes), served = store_is_served(s, r);

    unsigned users;
    if (r->sector_size && disk_store_in_pool(s, r) && !disk_users(name, &users, NULL, 0) && !users)
        foreign_expect_close(s->foreign, &r->id);
    err = disk_close(name, why, cap);
    if (!err && (has_file || served)) {
        flush_server(s, r, below);
        foreign_track_writers(s->foreign, &r->id, NULL);
        foreign_expect_close(s->foreign, &r->id);
        err = served ? qcow2_close(below, bytes) : close_file(r, bytes, below);
    }
    return err ? store_said(why, cap, VI_ESTATE, r, "a guest still uses it") : 0;
}

int store_release(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char bytes[DISK_PATH * 2];

    disk_store_bytes(s, r, bytes);
    int err = s->devices->release(s, r, bytes, why, cap);
    if (!err && r->kind != DISK_STANDBY)
        foreign_unwatch(s->foreign, &r->id);
    return err;
}

int disk_store_release(struct disk_store *s, const struct vi_id *id, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    return r ? store_release(s, r, why, cap) : 0;
}

int store_let_go(const struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    if (is_used_directly(s, r))
        return store_said(why, cap, VI_ESTATE, r, "a guest still uses it");
    return store_release(s, r, why, cap);
}

/* ---- the rest of store_devices_kernel */

static bool serves(enum home_kind kind)
{
    return kind != HOME_NONE;
}

static bool is_open(const struct disk_store *s, const struct disk_record *r)
{
    return store_device_state(s, r) != DEVICE_NONE;
}

static bool is_used(const struct disk_store *s, const struct disk_record *r)
{
    char name[DISK_NAME];
    unsigned users = 0;

    (void)s;
    disk_device_name(r->name, name);
    return !disk_users(name, &users, NULL, 0) && users > 0;
}

static int holds(const struct disk_store *s, const struct disk_record *r, enum disk_hold *hold,
                 char *why, size_t cap)
{
    char name[DISK_NAME];

    (void)s;
    disk_device_name(r->name, name);
    return disk_holds(name, hold, why, cap);
}

static int unhold(struct disk_store *s, const struct disk_record *r, enum disk_hold hold, char *why,
                  size_t cap)
{
    char name[DISK_NAME];

    disk_device_name(r->name, name);
    int err = disk_settle(name, r->sectors, why, cap);
    if (hold == DISK_OWN_FAILED) /* perhaps while no mirror ran, which would have noted it */
        seals_break(&s->seals);
    return err;
}

/* While a device lies on a volume, closing that volume doesn't write its cache out. */
static void forget_writes(const struct disk_store *s, const struct disk_record *r,
                          const char *bytes)
{
    char name[DISK_NAME];

    (void)s;
    disk_device_name(r->name, name);
    (void)written_rename_hold(name, 0);
    written_forget(name);
    disk_drop_cache(bytes);
}

/* A note must go when its disk fails, and the folder may not allow that then. */
static void place_note(const struct disk_store *s, const struct disk_record *r, struct note *note)
{
    (void)s;
    snprintf(note->path, sizeof note->path, "/run/violin-%s", file_of(&r->id, ".note").name);
}

static unsigned properties(const char *path, bool through)
{
    return home_properties(path) | (through ? DISK_WRITE_THROUGH : 0);
}

const struct store_devices store_devices_kernel = {
    .serves = serves,
    .open = open_device,
    .release = remove_device,
    .below = disk_below,
    .is_open = is_open,
    .is_used = is_used,
    .holds = holds,
    .unhold = unhold,
    .forget_writes = forget_writes,
    .place_note = place_note,
    .properties = properties,
};
