/* Which disks a host has. See store.h.
 *
 * A record is written before the operation that it describes, and every operation may be repeated.
 * So after a crash in between it is enough to ask for the operation again. ARRIVING is written
 * before the bytes are touched, and OLD before the device is removed. A record is deleted last of
 * all. */
#include "xen/disks/store/store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/store/store_internal.h"

/* characters that stay of a disk's name if another disk here has the same; the rest is a suffix */
#define NAME_KEPT 40

int store_said(char *why, size_t cap, int err, const struct disk_record *r, const char *what)
{
    return vi_fail(err, why, cap, "disk %s: %s", r->name, what);
}

bool store_lacks(const struct disk_store *s, const char *name)
{
    struct stat st;
    return fstatat(s->fd, name, &st, AT_SYMLINK_NOFOLLOW) && errno == ENOENT;
}

/* ---- records */

struct disk_record store_draft_for(const struct disk_record *r, uint64_t sectors)
{
    struct disk_record draft = {.sectors = sectors};

    memcpy(draft.name, r->name, sizeof draft.name);
    randombytes_buf(&draft.id, sizeof draft.id);
    return draft;
}

static int save(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char text[DISK_RECORD_MAX];
    int n = disk_record_encode(r, text, sizeof text);
    if (n < 0)
        return store_said(why, cap, VI_EINVAL, r, "its name, size or device isn't valid");
    if (file_replace_at(s->fd, file_of(&r->id, ".disk").name, text, (size_t)n, FILE_DURABLE))
        return store_said(why, cap, VI_EIO, r, "its record can't be written; check disk-folder");
    return 0;
}

static bool named(const struct disk_store *s, const char *name)
{
    for (unsigned i = 0; i < s->n; i++)
        if (strcmp(s->disks[i].name, name) == 0)
            return true;
    return false;
}

static void add_id_to_name(struct disk_record *r)
{
    snprintf(r->name + strnlen(r->name, NAME_KEPT), DISK_NAME - NAME_KEPT, "-%02x%02x%02x",
             r->id.b[0], r->id.b[1], r->id.b[2]);
}

static void put_at(struct disk_store *s, unsigned place, const struct disk_record *r)
{
    _Static_assert(DISKS_MAX <= ID_INDEX_PLACES, "each disk has a place");
    s->disks[place] = *r;
    id_index_put(&s->by_id, place, &r->id);
}

/* After a failure the name is still taken, which the caller finds out. */
void store_free_name(struct disk_store *s, const char *name)
{
    char why[200];

    for (struct disk_record *r = s->disks; r < s->disks + s->n; r++) {
        if (strcmp(r->name, name) != 0 || !disk_yields_name(r))
            continue;

        /* The time of its record is the age of the copy. */
        const struct timespec age[2] = {{.tv_nsec = UTIME_OMIT},
                                        {.tv_sec = disk_store_since(s, &r->id)}};
        struct disk_record renamed = *r;
        add_id_to_name(&renamed);
        if (named(s, renamed.name) || save(s, &renamed, why, sizeof why))
            return;

        (void)utimensat(s->fd, file_of(&r->id, ".disk").name, age, 0);
        vi_log(VI_LOG_INFO, "disk", "the stale copy %s is now called %s: a new disk has its name",
               name, renamed.name);
        *r = renamed;
    }
}

/* A record that couldn't be read may be a true copy's, so no new disk may take its files. */
static int check_unknown(const struct disk_store *s, const struct disk_record *r, char *why,
                         size_t cap)
{
    if (disk_store_find(s, &r->id) || store_lacks(s, file_of(&r->id, ".disk").name))
        return 0;
    return store_said(why, cap, VI_EEXIST, r,
                      "this host has a record of it that can't be read; see the log");
}

int store_put_record(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, &r->id);
    int err;
    /* An existing disk needs no new slot, and must not be removed to make room for itself. */
    if (!there && s->n >= DISKS_MAX && !storage_drop_spare(s, NULL))
        return vi_fail(VI_EFULL, why, cap, "disk %s: a host has at most %d disks", r->name,
                       DISKS_MAX);
    if (there && there->kind != DISK_TRUE && r->kind == DISK_TRUE &&
        !store_apply_caching(s, r, true))
        return store_said(why, cap, VI_EIO, r, "its file can't be made to write through");
    if (there && r->kind == DISK_TRUE)
        snaps_disown(s, there);
    s->untidy |= disk_is_misnamed(r);
    err = save(s, r, why, cap);
    if (err && !there) /* it may have got its name, without being synced */
        unlinkat(s->fd, file_of(&r->id, ".disk").name, 0);
    if (err)
        return err;

    if (there && there->kind != r->kind && !disk_kind_has_device(r->kind))
        (void)store_apply_caching(s, there, false);
    if (!there || (there->below[0] && !r->below[0]))
        store_remove_file(s, r, IDENTITY);
    else if (there->kind != r->kind)
        store_record_contents(s, r);

    struct disk_record is = *r;
    if (!there || there->kind != r->kind || !vi_id_equal(&there->by, &r->by))
        is.swap = DISK_NO_SWAP;
    if (is.kind != DISK_OLD && is.worth == DISK_IS_VISITORS)
        store_remove_file(s, r, VISITOR);
    if (is.kind != DISK_OLD)
        is.worth = DISK_MAY_BE_LAST;
    if (is.kind == DISK_TRUE || is.kind == DISK_OLD)
        store_remove_file(s, r, FORMER);
    if (is.kind != DISK_ARRIVING && is.swap != DISK_AWAITS_GUEST)
        store_remove_file(s, r, WITH_SNAPSHOTS);
    if (is.kind == DISK_TRUE)
        store_remove_file(s, r, FALLBACK);
    store_remove_file(s, r, is.kind == DISK_TRUE ? PARTIAL : SAVED);
    put_at(s, there ? (unsigned)(there - s->disks) : s->n++, &is);
    return 0;
}

void store_remove_file(const struct disk_store *s, const struct disk_record *r, const char *suffix)
{
    unlinkat(s->fd, file_of(&r->id, suffix).name, 0);
}

void store_forget(struct disk_store *s, const struct disk_record *r)
{
    store_remove_note(s, r);
    (void)store_apply_caching(s, r, false);
    foreign_unwatch(s->foreign, &r->id);
    snaps_forget(s, &r->id);
    pool_unlink(s, file_of(&r->id, BYTES).name);
    store_remove_file(s, r, ".disk");
    store_remove_file(s, r, FORMER);
    store_remove_file(s, r, FALLBACK);
    store_remove_file(s, r, WITH_SNAPSHOTS);
    store_remove_file(s, r, PARTIAL);
    store_remove_file(s, r, RENAMING);
    store_remove_file(s, r, SAVED);
    store_remove_file(s, r, UNCLEARED);
    store_remove_file(s, r, VISITOR);
    store_remove_file(s, r, IDENTITY);
    (void)fsync(s->fd);
    put_at(s, (unsigned)(r - s->disks), &s->disks[s->n - 1]);
    id_index_drop(&s->by_id, --s->n);
}

bool store_read_record(const struct disk_store *s, const char *file, struct disk_record *r)
{
    char text[DISK_RECORD_MAX];
    int fd = openat(s->fd, file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof text);
    file_close(fd);
    return n >= 0 && !disk_record_decode(r, text, (size_t)n);
}

static void load(struct disk_store *s, const char *name)
{
    struct disk_record r;
    if (!store_read_record(s, name, &r) || strncmp(name, ID_TEXT_OF(&r.id), VI_ID_TEXT - 1) != 0 ||
        s->n >= DISKS_MAX) {
        vi_log(VI_LOG_WARN, "disk", "%s/%s isn't a valid record of a disk; it is left alone",
               s->folder, name);
        return;
    }
    r.worth = store_worth_of(s, &r);
    put_at(s, s->n++, &r);
}

/* Removes bytes or a record that were being made for a disk that doesn't exist. If the disk has a
 * record, even an invalid one, they stay. */
static void sweep(struct disk_store *s, const char *name)
{
    char record[VI_ID_TEXT + 8];
    struct vi_id id;
    struct stat st;
    snprintf(record, sizeof record, "%.*s.disk", VI_ID_TEXT - 1, name);
    record[VI_ID_TEXT - 1] = '\0';
    if (vi_id_parse(&id, record))
        return;
    record[VI_ID_TEXT - 1] = '.';
    if (fstatat(s->fd, record, &st, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT)
        return;
    vi_log(VI_LOG_INFO, "disk", "%s/%s belongs to a disk that was never finished; it is removed",
           s->folder, name);
    pool_unlink(s, name);
}

static void read_other_file(struct disk_store *s, const struct vi_id *key, const char *ending)
{
    snaps_read_file(s, key, ending);
    points_read_file(s, key, ending);
}

static void read_folder(struct disk_store *s, DIR *d)
{
    struct dirent *e;
    char text[VI_ID_TEXT];
    struct vi_id key;

    while ((e = readdir(d))) {
        snprintf(text, sizeof text, "%.*s", VI_ID_TEXT - 1, e->d_name);
        const char *ending = e->d_name + strnlen(e->d_name, VI_ID_TEXT - 1);
        if (!strcmp(ending, ".disk"))
            load(s, e->d_name);
        else if (!strcmp(ending, ".img") || !strcmp(ending, ".disk" FILE_UNFINISHED) ||
                 !strcmp(ending, FILE_UNFINISHED))
            sweep(s, e->d_name);
        else if (!vi_id_parse(&key, text))
            read_other_file(s, &key, ending);
    }
    pool_follow_renaming(s);
    snaps_recover(s);
    (void)store_settle_rollback(s);
}

struct disk_store *disk_store_open(const char *folder, char *why, size_t cap)
{
    struct disk_store *s = calloc(1, sizeof *s);
    DIR *d;
    if (!s || strlen(folder) >= sizeof s->folder - VI_ID_TEXT - 8) {
        snprintf(why, cap, "out of memory, or the folder's path is too long");
        free(s);
        return NULL;
    }
    strcpy(s->folder, folder);
    s->fd = mkdir(folder, 0700) && errno != EEXIST
                ? -1
                : open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    s->devices = &store_devices_kernel;
    s->pooled = &storage_pool;
    s->seals.folder = s->fd;
    s->foreign = s->fd < 0 ? NULL : foreign_new();
    s->pool = calloc(1, sizeof *s->pool);
    d = s->foreign && s->pool ? opendir(folder) : NULL;
    if (!d) {
        snprintf(why, cap, "%s: %s", folder, strerror(errno));
        disk_store_close(s);
        return NULL;
    }
    s->opens = true;
    read_folder(s, d);
    s->opens = false;
    closedir(d);
    return s;
}

void disk_store_set_users(struct disk_store *s, const struct disk_users *users)
{
    s->users = users;
}

void disk_store_close(struct disk_store *s)
{
    if (s && s->fd >= 0)
        close(s->fd);
    if (s) {
        points_free(s);
        foreign_free(s->foreign);
        free(s->pool);
    }
    free(s);
}

unsigned disk_store_count(const struct disk_store *s)
{
    return s->n;
}

const struct disk_record *disk_store_at(const struct disk_store *s, unsigned i)
{
    return i < s->n ? &s->disks[i] : NULL;
}

const struct disk_record *disk_store_find(const struct disk_store *s, const struct vi_id *id)
{
    return disk_store_at(s, id_index_find(&s->by_id, id));
}

/* ---- a folder that changes */

static bool has_only_spares(const struct disk_store *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (disk_kind_has_device(s->disks[i].kind))
            return false;
    return true;
}

static void follow_folder(struct disk_store *s)
{
    struct stat was, is;
    DIR *d;
    if (fstat(s->fd, &was) || stat(s->folder, &is) ||
        (was.st_dev == is.st_dev && was.st_ino == is.st_ino) || !has_only_spares(s) ||
        points_are_pinned(s))
        return;
    if (is.st_uid != geteuid() || is.st_mode & (S_IWGRP | S_IWOTH) || !(d = opendir(s->folder)))
        return;

    /* The descriptor keeps its number, because other threads use it. */
    if (dup3(dirfd(d), s->fd, O_CLOEXEC) >= 0) {
        vi_log(VI_LOG_INFO, "disk", "%s is another folder now, and is read anew", s->folder);
        s->n = s->n_snaps = 0;
        id_index_clear(&s->by_id);
        points_free(s);
        read_folder(s, d);
    }
    closedir(d);
}

void disk_store_refresh(struct disk_store *s)
{
    follow_folder(s);
    pool_follow_renaming(s);
    if (s->rolls_back)
        (void)store_settle_rollback(s);
    store_tend_history(s);
    storage_relieve(s);
}

/* ---- for operators */

static int begin(struct disk_store *s, struct disk_record *r, const struct vi_id *id,
                 const char *name, char *why, size_t cap)
{
    memset(r, 0, sizeof *r);
    r->id = *id;
    r->kind = DISK_TRUE;
    r->generation = 1;
    if (!disk_name_ok(name))
        return vi_fail(
            VI_EINVAL, why, cap,
            "a disk's name may have letters, digits, `_`, `.` and `-`, and at most %d characters",
            DISK_NAME - 17);
    snprintf(r->name, sizeof r->name, "%s", name);
    return named(s, name) || disk_store_find(s, id)
               ? store_said(why, cap, VI_EEXIST, r, "a disk with this name or id exists already")
               : check_unknown(s, r, why, cap);
}

int disk_store_create(struct disk_store *s, const struct vi_id *id, const char *name,
                      uint64_t sectors, char *why, size_t cap)
{
    struct disk_record r;
    int err = disk_store_begin(s, &r, id, name, sectors, why, cap);
    return err ? err : disk_store_commit(s, &r, why, cap);
}

int disk_store_begin(struct disk_store *s, struct disk_record *r, const struct vi_id *id,
                     const char *name, uint64_t sectors, char *why, size_t cap)
{
    return store_begin_in(s, storage_for(s, 0), r, id, name, sectors, why, cap);
}

int store_begin_in(struct disk_store *s, const struct storage *in, struct disk_record *r,
                   const struct vi_id *id, const char *name, uint64_t sectors, char *why,
                   size_t cap)
{
    if (!disk_store_find(s, id))
        store_free_name(s, name);

    int err = begin(s, r, id, name, why, cap);
    if (!err && (sectors == 0 || sectors > DISK_SECTORS_MAX))
        err = store_said(why, cap, VI_EINVAL, r, "its size isn't valid");
    r->sectors = sectors;
    return err || !in ? err : storage_allocate(s, in, r, why, cap);
}

int disk_store_commit(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    int err = named(s, r->name) || disk_store_find(s, &r->id)
                  ? store_said(why, cap, VI_EEXIST, r, "a disk with this name or id exists already")
                  : 0;
    if (!err)
        err = store_put_record(s, r, why, cap);
    if (err)
        disk_store_abandon(s, r);
    return err;
}

void disk_store_abandon(struct disk_store *s, const struct disk_record *r)
{
    struct file bytes = file_of(&r->id, ".img"), new = file_of(&r->id, ".new");
    if (disk_store_find(s, &r->id))
        return;
    pool_unlink(s, bytes.name);
    unlinkat(s->fd, new.name, 0);
}

int disk_store_adopt(struct disk_store *s, const struct vi_id *id, const char *name,
                     const char *below, char *why, size_t cap)
{
    struct disk_record r;
    struct stat st;
    int err = begin(s, &r, id, name, why, cap);
    if (err)
        return err;
    if (strlen(below) >= sizeof r.below || stat(below, &st) ||
        (!S_ISBLK(st.st_mode) && !store_is_file(below)) || disk_sectors(below, &r.sectors))
        return store_said(why, cap, VI_ENOTFOUND, &r, "this is neither a block device nor a file");
    strcpy(r.below, below);
    for (unsigned i = 0; i < s->n; i++)
        if (strcmp(s->disks[i].below, below) == 0)
            return store_said(why, cap, VI_EEXIST, &s->disks[i], "it uses this device already");
    err = store_put_record(s, &r, why, cap);
    if (!err)
        store_record_identity(s, &r);
    return err;
}

int disk_store_remove(struct disk_store *s, const struct vi_id *id, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    int err;
    if (!r)
        return vi_fail(VI_ENOTFOUND, why, cap, "this host has no such disk");
    if (r->kind == DISK_ARRIVING)
        return store_said(why, cap, VI_ESTATE, r, "it is being migrated here");
    err = store_let_go(s, r, why, cap);
    if (!err && r->below[0] && disk_is_deleted_by_remove(r))
        err = store_destroy(s, r, why, cap);
    else if (!err && disk_store_in_pool(s, r))
        err = disk_store_seems_replaced(s, r) ? 0 : store_check_unused(s, r, why, cap);
    else if (!err && !r->below[0] && r->kind != DISK_TRUE)
        err = store_may_overwrite(s, r, why, cap);
    if (!err)
        store_forget(s, r);
    return err;
}

/* The other host chooses the name and the id, and no two disks may get the same device. */
int store_name(const struct disk_store *s, struct disk_record *r, char *why, size_t cap)
{
    if (named(s, r->name))
        add_id_to_name(r);
    if (named(s, r->name))
        return store_said(why, cap, VI_EEXIST, r, "a disk with this name or id exists already");
    return check_unknown(s, r, why, cap);
}
