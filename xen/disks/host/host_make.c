/* Makes disks for operators: of zeros, from an image, or from an existing device or file (adopt).
 * It also enlarges and revives them. See disks.h.
 *
 * From an image: the store's thread allocates the file. A thread of its own copies the image, which
 * may take long, and checks its hash meanwhile. The record is written last. Without a record there
 * is no disk, so a crash leaves nothing. In a pool the image is copied to a template in that way,
 * by one job at a time, and the disk is its clone.
 *
 * From then on root writes to an adopted device or file for a guest. So nobody else may be able to
 * replace it, be it with a link, a second name, or write access to its folder. And nobody else may
 * be using it. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/image/cloud_image.h"
#include "xen/disks/image/convert.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/chunks.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/zeros.h"

#define CHUNK (1 << 20)
#define TEMPLATE_LEAST                                                                             \
    ((8 << 20) / DISK_SECTOR) /* a smaller image is copied faster than cloned                      \
                               */

static int said(struct disk_job *j, int err, const char *what)
{
    return vi_fail(err, j->why, sizeof j->why, "%.100s: %s", j->path[0] ? j->path : j->name, what);
}

/* Such a file would give its guest a header instead of a disk. */
static int check_raw(struct disk_job *j, int fd)
{
    const char *format = home_other_format(fd);
    char text[128];

    if (!format)
        return 0;
    snprintf(text, sizeof text,
             "it looks like %s, not raw; `qemu-img convert -f %s -O raw` converts it", format,
             format);
    return said(j, VI_EINVAL, text);
}

/* ---- from an image */

static int open_image(struct disk_job *j, uint64_t *size)
{
    struct disk_host *h = j->host;
    int fd;

    pthread_mutex_lock(&h->images_lock);
    fd = images_read(h->images, j->hash, size);
    if (fd < 0) { /* the image may be new */
        (void)images_refresh(h->images);
        fd = images_read(h->images, j->hash, size);
    }
    pthread_mutex_unlock(&h->images_lock);
    return fd < 0 ? said(j, VI_ENOTFOUND, "this host has no such image") : fd;
}

/* Reports the progress. False: the host's disks are being closed, or the pool is nearly full. */
static bool go_on(struct disk_job *j, uint64_t written, uint64_t of)
{
    struct disk_host *h = j->host;
    bool on;
    pthread_mutex_lock(&h->lock);
    j->written = written / 512;
    j->to_write = (of + 511) / 512;
    on = !h->end;
    uv_async_send(&h->wake);
    pthread_mutex_unlock(&h->lock);
    return on && !pool_is_exhausted(disk_store_outside(h->store, &j->record).path, j->fd);
}

static int copy_bytes(struct disk_job *j, int from, int to, uint64_t size)
{
    crypto_generichash_state state;
    uint8_t hash[HV_HASH_SIZE], *data = aligned_alloc(DISK_SECTOR_MAX, CHUNK);
    uint64_t at = 0;
    int err = data ? 0 : VI_ENOMEM;
    crypto_generichash_init(&state, NULL, 0, sizeof hash);
    while (!err && at < size) {
        size_t n = size - at < CHUNK ? (size_t)(size - at) : CHUNK;
        if (!file_read_all(from, data, n)) {
            err = said(j, VI_EIO, "the image can't be read");
        } else {
            crypto_generichash_update(&state, data, n);
            err = chunks_fill(to, data, n, at)
                      ? 0
                      : said(j, VI_EIO, "the image can't be written to the disk");
            at += n;
        }
        if (!err && !go_on(j, at, size))
            err = VI_ECANCELED;
    }
    crypto_generichash_final(&state, hash, sizeof hash);
    if (!err && memcmp(hash, j->hash, sizeof hash) != 0)
        err = said(j, VI_ENOTFOUND, "the image was changed while it was copied");
    if (!err && fsync(to))
        err = said(j, VI_EIO, strerror(errno));
    free(data);
    return err;
}

static bool converted(void *arg, unsigned percent)
{
    struct disk_job *j = arg;
    return go_on(j, j->sectors * 512 / 100 * percent, j->sectors * 512);
}

/* The daemon's word doesn't count: what the image is, is judged here again. */
static int check_image(struct disk_job *j, int fd, uint64_t size, struct cloud_image *image)
{
    const char *refusal = j->converts ? cloud_image_read(fd, size, image) : NULL;

    if (refusal)
        return said(j, VI_EINVAL, refusal);
    if (image->bytes > j->sectors * 512)
        return said(j, VI_EINVAL, "the image is larger than the disk");
    return j->converts ? 0 : check_raw(j, fd);
}

static int convert(struct disk_job *j, int from, int to)
{
    struct stat before, after;
    int err = fstat(from, &before) ? said(j, VI_EIO, "the image can't be read")
                                   : convert_qcow2(from, to, converted, j, j->why, sizeof j->why);

    if (!err && (fstat(from, &after) || after.st_mtim.tv_sec != before.st_mtim.tv_sec ||
                 after.st_mtim.tv_nsec != before.st_mtim.tv_nsec))
        return said(j, VI_ENOTFOUND, "the image was changed while it was converted");
    return err;
}

/* Returns the image's descriptor, or an error. */
static int open_checked(struct disk_job *j, struct cloud_image *image, uint64_t *size)
{
    int from = open_image(j, size);
    if (from < 0)
        return from;

    *image = (struct cloud_image){.bytes = *size};
    int err = check_image(j, from, *size, image);
    if (err)
        close(from);
    return err ? err : from;
}

static void measure_work(struct disk_job *j)
{
    struct cloud_image image;
    uint64_t size = 0;
    int from = open_checked(j, &image, &size);

    if (from < 0) {
        j->err = from;
        return;
    }
    j->image_sectors = (image.bytes + DISK_SECTOR - 1) / DISK_SECTOR;
    close(from);
}

static int fill(struct disk_job *j, int from, const struct cloud_image *image, uint64_t size)
{
    bool pooled = disk_store_in_pool(j->host->store, &j->record);
    char path[DISK_PATH * 2];
    struct pool pool;

    disk_store_bytes(j->host->store, &j->record, path); /* uses only fields that never change */
    if (pooled && pool_of_path(&pool, path) && pool.free < j->image_sectors)
        return said(j, VI_EFULL, "`disk-pool` is too full for the image");
    if ((j->fd = open(path, O_WRONLY | O_CLOEXEC | (pooled ? 0 : O_NOFOLLOW))) < 0)
        return said(j, VI_EIO, strerror(errno));

    int err = image->qcow2 ? convert(j, from, j->fd) : copy_bytes(j, from, j->fd, size);
    if (err && pool_is_exhausted(path, j->fd))
        err = said(j, VI_EFULL, "`disk-pool` is too full for the image");
    close(j->fd);
    return err;
}

static void fill_work(struct disk_job *j)
{
    struct cloud_image image;
    uint64_t size = 0;
    int from = open_checked(j, &image, &size);

    j->err = from < 0 ? from : fill(j, from, &image, size);
    file_close(from);
}

/* ---- create */

static void made(struct disk_job *j)
{
    for (struct disk_job **p = &j->host->making; *p; p = &(*p)->next_making)
        if (*p == j) {
            *p = j->next_making;
            break;
        }
    disk_job_done(j);
}

static void create_work(struct disk_job *j)
{
    j->err = disk_store_create(j->host->store, &j->id, j->name, j->sectors, j->why, sizeof j->why);
}

static struct vi_id template_key(const struct disk_job *j)
{
    struct vi_id key;

    vi_id_hash(&key, "violin disk's template", j->hash, sizeof j->hash, &j->converts,
               sizeof j->converts);
    return key;
}

static void begin_work(struct disk_job *j)
{
    const struct vi_id key = template_key(j);
    bool cloned;

    j->err = disk_store_begin_clone(j->host->store, &j->record, &j->id, j->name, j->sectors, &key,
                                    &cloned, j->why, sizeof j->why);
    j->fills = !cloned;
}

static void end_work(struct disk_job *j)
{
    if (j->err)
        disk_store_abandon(j->host->store, &j->record);
    else
        j->err = disk_store_commit(j->host->store, &j->record, j->why, sizeof j->why);
}

static void filled(struct disk_job *j)
{
    disk_job_submit(j, end_work, made);
}

static void begun(struct disk_job *j)
{
    if (j->err)
        made(j);
    else if (j->fills)
        disk_job_apart(j, fill_work, filled);
    else
        filled(j);
}

/* ---- before that, the template */

static void next_turn(struct disk_host *h, const uint8_t hash[HV_HASH_SIZE]);

static void template_ended(struct disk_job *j)
{
    j->turn = IMAGE_PASSED;
    next_turn(j->host, j->hash);
    if (j->err)
        made(j);
    else
        disk_job_submit(j, begin_work, begun);
}

static void end_template(struct disk_job *j)
{
    const struct vi_id key = template_key(j);

    if (!j->err)
        j->err =
            disk_store_commit_template(j->host->store, &j->record, &key, j->why, sizeof j->why);
    disk_store_abandon(j->host->store, &j->record);
}

static void template_filled(struct disk_job *j)
{
    disk_job_submit(j, end_template, template_ended);
}

static void template_begun(struct disk_job *j)
{
    if (j->fills)
        disk_job_apart(j, fill_work, template_filled);
    else
        template_ended(j);
}

static void begin_template(struct disk_job *j)
{
    const struct vi_id key = template_key(j);

    j->fills =
        j->image_sectors >= TEMPLATE_LEAST &&
        disk_store_begin_template(j->host->store, &j->record, &key, j->image_sectors, j->sectors);
}

static void next_turn(struct disk_host *h, const uint8_t hash[HV_HASH_SIZE])
{
    struct disk_job *next = NULL;

    for (struct disk_job *j = h->making; j; j = j->next_making) {
        if (memcmp(j->hash, hash, HV_HASH_SIZE) != 0)
            continue;
        if (j->turn == IMAGE_HAS_TURN)
            return;
        if (j->turn == IMAGE_WAITS)
            next = j;
    }
    if (next) {
        next->turn = IMAGE_HAS_TURN;
        disk_job_submit(next, begin_template, template_begun);
    }
}

static void measured(struct disk_job *j)
{
    if (j->err) {
        made(j);
        return;
    }
    j->turn = IMAGE_WAITS;
    next_turn(j->host, j->hash);
}

/* ---- the request */

bool disk_being_made(struct disk_host *h, const struct vi_id *id)
{
    for (struct disk_job *j = h->making; j; j = j->next_making)
        if (vi_id_equal(&j->id, id))
            return true;
    return disk_in_set(h, id, true) || disk_host_is_stopped(&h->disks, id);
}

static bool name_being_made(struct disk_host *h, const char *name)
{
    for (struct disk_job *j = h->making; j; j = j->next_making)
        if (strcmp(j->name, name) == 0)
            return true;
    return false;
}

static struct disk_job *new_job(struct disks *s, const struct vi_id *id, const char *name,
                                hv_done *done, void *arg, int *err)
{
    struct disk_job *j = disk_job_new((struct disk_host *)s, done, arg, err);
    if (!j)
        return NULL;
    j->id = *id;
    snprintf(j->name, sizeof j->name, "%s", name);
    return j;
}

static int create(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                  const uint8_t image[HV_HASH_SIZE], bool converts, disks_progress *progress,
                  hv_done *done, void *arg)
{
    struct disk_host *h = (struct disk_host *)s;
    int err;
    struct disk_job *j = new_job(s, id, name, done, arg, &err);
    if (!j)
        return err;
    j->sectors = sectors;
    j->progress = progress;
    if (disk_being_made(h, id) || name_being_made(h, name)) {
        disk_job_later(j, VI_EEXIST, "a disk with this name is being made already");
        return 0;
    }
    j->next_making = h->making;
    h->making = j;
    j->converts = converts;
    if (image)
        memcpy(j->hash, image, sizeof j->hash);
    if (image && h->pool.name[0])
        disk_job_apart(j, measure_work, measured);
    else
        disk_job_submit(j, image ? begin_work : create_work, image ? begun : made);
    return 0;
}

int disk_make_create(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                     const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                     void *arg)
{
    return create(s, id, name, sectors, image, false, progress, done, arg);
}

int disk_make_convert(struct disks *s, const struct vi_id *id, const char *name, uint64_t sectors,
                      const uint8_t image[HV_HASH_SIZE], disks_progress *progress, hv_done *done,
                      void *arg)
{
    return create(s, id, name, sectors, image, true, progress, done, arg);
}

void disk_makings_look(struct disk_host *h)
{
    struct disk_job *next;
    for (struct disk_job *j = h->making; j; j = next) {
        uint64_t written, to_write;
        next = j->next_making;
        pthread_mutex_lock(&h->lock);
        written = j->written;
        to_write = j->to_write;
        pthread_mutex_unlock(&h->lock);
        if (j->progress && to_write && written != j->told) {
            j->told = written;
            j->progress(j->arg, written, j->sectors, to_write);
        }
    }
}

/* ---- old copies */

static void revive_work(struct disk_job *j)
{
    j->err = disk_store_revive(j->host->store, &j->id, j->why, sizeof j->why);
}

int disk_make_revive(struct disks *s, const struct vi_id *id, hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = new_job(s, id, "", done, arg, &err);

    if (j)
        disk_job_submit(j, revive_work, NULL);
    return err;
}

static void worth_work(struct disk_job *j)
{
    j->err = disk_store_set_worth(j->host->store, &j->id, j->worth, j->why, sizeof j->why);
}

int disk_make_set_worth(struct disks *s, const struct vi_id *id, enum disk_worth worth,
                        hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = new_job(s, id, "", done, arg, &err);

    if (!j)
        return err;
    j->worth = worth;
    disk_job_submit(j, worth_work, NULL);
    return 0;
}

/* ---- adopt: may it be? */

/* Can only root write to the folder? */
static bool is_roots(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() &&
           !(st.st_mode & (S_IWGRP | S_IWOTH));
}

/* Is the folder (a real path) the allowed one or below it, and can only root write to all folders
 * in between? */
static bool is_below(const char *folder, const char *allowed)
{
    char top[PATH_MAX], part[PATH_MAX];
    size_t n;
    if (!realpath(allowed, top))
        return false;
    n = strcmp(top, "/") ? strlen(top) : 0;
    if (strncmp(folder, top, n) != 0 || (folder[n] && folder[n] != '/'))
        return false;
    snprintf(part, sizeof part, "%s", folder);
    for (char *slash = part + strlen(part); slash; slash = strrchr(part, '/')) {
        *slash = '\0';
        if (strlen(part) < n || !part[0])
            break;
        if (!is_roots(part))
            return false;
    }
    return true;
}

static bool may_adopt(struct disk_host *h, char *folder)
{
    struct home_entries adopt;

    disk_host_entries(h, &adopt);
    for (unsigned i = 0; i < adopt.n; i++)
        if (is_below(folder, adopt.at[i]))
            return true;
    return false;
}

/* The path under which the disk will be known: the real path of its folder, and its own name
 * unchanged. A link to a device isn't resolved, because the device may have another number after a
 * boot. */
static int resolve(struct disk_job *j, char real[PATH_MAX])
{
    const char *name = strrchr(j->path, '/');
    char folder[DISK_PATH], path[PATH_MAX];
    if (!name || !name[1] || j->path[0] != '/' || strstr(j->path, ".."))
        return said(j, VI_EINVAL, "give the whole path, from /");
    snprintf(folder, sizeof folder, "%.*s", (int)(name == j->path ? 1 : name - j->path), j->path);
    if (!realpath(folder, path))
        return said(j, VI_ENOTFOUND, strerror(errno));
    if (may_adopt(j->host, path)) {
        int n = snprintf(real, PATH_MAX, "%s%s", strcmp(path, "/") ? path : "", name);
        return n < DISK_PATH ? 0 : said(j, VI_EINVAL, "the path is too long");
    }
    return said(j, VI_EREFUSED,
                "its directory must be writable only by root, and be in violin.conf, like "
                "disk-adopt = {\"/dev/vg0\"}, or += to add it; then use `violin config reload`");
}

static int check_kind(struct disk_job *j, const char *path, struct stat *st)
{
    struct stat link;
    if (lstat(path, &link) || stat(path, st))
        return said(j, VI_ENOTFOUND, strerror(errno));
    if (S_ISREG(st->st_mode) && !S_ISLNK(link.st_mode))
        return st->st_nlink == 1
                   ? 0
                   : said(j, VI_EREFUSED,
                          "the file has a second name (a hard link); remove that first");
    if (!S_ISBLK(st->st_mode))
        return said(j, VI_EINVAL, "it is neither a block device nor a plain file");
    if (S_ISLNK(link.st_mode) && link.st_uid != geteuid())
        return said(j, VI_EREFUSED, "the symbolic link doesn't belong to root");
    if (!S_ISLNK(link.st_mode) && strrchr(path, '/') == path + 4 && strncmp(path, "/dev/", 5) == 0)
        return said(j, VI_EREFUSED,
                    "after a boot that name may be another device's; adopt it by one that stays, "
                    "of /dev/disk/by-id or its "
                    "volume group");
    return j->host->devices->are_blocks
               ? 0
               : said(j, VI_EUNSUPPORTED, "simulated guests can only use files as disks");
}

static int check_free(struct disk_job *j, const char *path)
{
    const char *use = disk_in_use(path, USE_BY_ANYBODY);
    return use ? said(j, VI_ESTATE, use) : 0;
}

static int refuse_old_copy(struct disk_job *j, const struct disk_record *r)
{
    char advice[DISK_OLD_ADVICE];

    return vi_fail(VI_EEXIST, j->why, sizeof j->why, "that is the stale copy of %s: %s", r->name,
                   disk_old_advice(r, advice));
}

/* It may be one of this host's disks already, also under another name. Files in the disks' own
 * folder are never adopted. */
static int check_new(struct disk_job *j, const char *path, const struct stat *st)
{
    struct disk_host *h = j->host;
    char bytes[DISK_PATH * 2], folder[PATH_MAX];
    struct vi_id id;
    struct stat one;
    bool is = disk_host_find(&h->disks, path, &id);
    for (unsigned i = 0; i < disk_store_count(h->store) && !is; i++) {
        const struct disk_record *r = disk_store_at(h->store, i);
        disk_store_bytes(h->store, r, bytes);
        is = stat(bytes, &one) == 0 && disk_is_same(st, &one);
        if (is && r->kind == DISK_OLD)
            return refuse_old_copy(j, r);
    }
    if (!is && realpath(h->folder, folder))
        is = strncmp(path, folder, strlen(folder)) == 0 && path[strlen(folder)] == '/';
    return is ? said(j, VI_EEXIST, "it is one of this host's disks already") : 0;
}

/* A disk that a guest has used directly has a record once that guest was described. If it has never
 * moved, the operator's name for it takes that record's place. */
static void forget_found(struct disk_job *j, const char *path, const struct stat *st)
{
    struct disk_store *s = j->host->store;
    const struct disk_record *r;
    struct stat one;
    char why[DISK_WHY];

    for (unsigned i = 0; (r = disk_store_at(s, i)); i++)
        if (disk_is_at_home(r) && vi_id_is_zero(&r->by) && !stat(r->below, &one) &&
            disk_is_same(st, &one) && !check_free(j, path)) {
            struct vi_id id = r->id;
            if (!disk_store_remove(s, &id, why, sizeof why)) {
                disk_found_forget(j->host, &id);
                disk_host_lost_device(j->host, &id);
            }
            return;
        }
}

static int check_format(struct disk_job *j, const char *path)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    int err =
        fd < 0 ? said(j, errno == ETXTBSY ? VI_ESTATE : VI_EIO, strerror(errno)) : check_raw(j, fd);

    file_close(fd);
    return err;
}

static void adopt_work(struct disk_job *j)
{
    char real[PATH_MAX];
    struct stat st;
    j->err = resolve(j, real);
    if (!j->err)
        j->err = check_kind(j, real, &st);
    if (!j->err)
        forget_found(j, real, &st);
    if (!j->err)
        j->err = check_new(j, real, &st);
    if (!j->err)
        j->err = check_free(j, real);
    if (!j->err)
        j->err = check_format(j, real);
    if (!j->err)
        j->err = disk_store_adopt(j->host->store, &j->id, j->name, real, j->why, sizeof j->why);
}

int disk_make_adopt(struct disks *s, const struct vi_id *id, const char *name, const char *path,
                    hv_done *done, void *arg)
{
    struct disk_host *h = (struct disk_host *)s;
    int err;
    struct disk_job *j = new_job(s, id, name, done, arg, &err);
    if (!j)
        return err;
    if (disk_being_made(h, id) || name_being_made(h, name)) {
        disk_job_later(j, VI_EEXIST, "a disk with this name is being made already");
        return 0;
    }
    if ((size_t)snprintf(j->path, sizeof j->path, "%s", path) >= sizeof j->path) {
        disk_job_later(j, VI_EINVAL, "the path is too long");
        return 0;
    }
    disk_job_submit(j, adopt_work, NULL);
    return 0;
}
