/* Looks at homes, chooses them, and makes, renames and removes their files. See home.h. */
#include "xen/disks/store/home.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/stack.h"
#include "xen/disks/kernel/tool.h"
#include "xen/disks/store/volumes.h"

#define WHY         160
#define QCOW2_MAGIC "QFI\xfb"
#define SECTORS_MIB ((1 << 20) / DISK_SECTOR)
#define THIN_SLACK  8 /* a thin copy gets an eighth more room than it takes at its source */

static bool is_in_file(enum home_kind kind)
{
    return kind == HOME_FILE || kind == HOME_QCOW2;
}

static void folder_of(const char *path, char out[DISK_PATH])
{
    int n = (int)(home_leaf(path) - path) - 1;
    snprintf(out, DISK_PATH, "%.*s", n > 0 ? n : 1, path);
}

/* ---- what is there */

/* The sectors of a thin volume that take room. False: it is no thin volume. */
static bool thin_used(dev_t device, uint64_t *used)
{
    char name[DISK_PATH], target[DM_TARGET], status[DM_TEXT], why[WHY];

    if (!disk_attribute(device, "dm/name", name, sizeof name) ||
        dm_target(name, false, target, status, why, sizeof why) || strcmp(target, "thin") != 0)
        return false;
    *used = strtoull(status, NULL, 10);
    return true;
}

bool home_keeps_zeros(const char *path)
{
    struct pool pool;
    uint64_t sectors, used;

    return !pool_of_path(&pool, path) || pool.zeroes ||
           (!home_measure(HOME_THIN, path, &sectors, &used) && used == sectors);
}

unsigned home_properties(const char *path)
{
    struct disk_home h;
    bool zfs = home_of_spelling(&h, path, false) && h.kind == HOME_ZVOL;

    return stack_of_path(path) | (zfs ? volume_zfs_properties(path) : 0);
}

static bool home_of_device(struct disk_home *h, const char *path, dev_t device)
{
    char uuid[DISK_PATH], name[DISK_PATH];
    dev_t pool;

    if (disk_attribute(device, "dm/uuid", uuid, sizeof uuid) &&
        !strncmp(uuid, "LVM-", strlen("LVM-")) &&
        disk_attribute(device, "dm/name", name, sizeof name)) {
        if (home_of_spelling(h, PATH_OF("/dev/mapper/%s", name), false) && h->kind == HOME_LVM) {
            h->kind = pool_id_of(device, &pool) ? HOME_THIN : HOME_LVM;
            return true;
        }
    }

    if (home_of_spelling(h, path, false) && h->kind == HOME_ZVOL)
        return true;
    h->kind = HOME_DEVICE;
    return (size_t)snprintf(h->path, sizeof h->path, "%s", path) < sizeof h->path && home_ok(h);
}

bool home_of_path(struct disk_home *h, const char *path, bool qcow2)
{
    char real[PATH_MAX];
    struct stat st;

    if (path[0] != '/' || stat(path, &st) || !realpath(path, real))
        return home_of_spelling(h, path, qcow2);
    if (S_ISBLK(st.st_mode))
        return !qcow2 && home_of_device(h, path, st.st_rdev);
    return S_ISREG(st.st_mode) && home_of_spelling(h, real, qcow2) && is_in_file(h->kind);
}

/* The beginning of the header: docs/interop/qcow2.txt of QEMU. */
struct qcow2_head {
    char magic[4];
    uint32_t version;
    uint64_t backing_at;
    uint32_t backing_len, cluster_bits;
    uint64_t bytes;
    uint8_t encryption_and_tables[28];
    uint32_t snapshots;
};

static bool read_qcow2_head(int fd, struct qcow2_head *head)
{
    return file_read_all_at(fd, head, sizeof *head, 0) &&
           !memcmp(head->magic, QCOW2_MAGIC, sizeof head->magic);
}

unsigned home_qcow2_snapshots(const char *path)
{
    struct qcow2_head head;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return 0;

    unsigned n = read_qcow2_head(fd, &head) ? be32toh(head.snapshots) : 0;
    close(fd);
    return n;
}

static int measure_qcow2(int fd, const struct stat *st, uint64_t *sectors, uint64_t *used)
{
    struct qcow2_head head;

    if (!read_qcow2_head(fd, &head))
        return VI_EINVAL;
    *sectors = be64toh(head.bytes) / DISK_SECTOR;
    *used = head.backing_at ? *sectors : (uint64_t)st->st_blocks;
    return 0;
}

int home_measure(enum home_kind kind, const char *path, uint64_t *sectors, uint64_t *used)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), err = VI_ENOTFOUND;

    if (fd >= 0 && !fstat(fd, &st))
        err = kind == HOME_QCOW2 ? measure_qcow2(fd, &st, sectors, used)
                                 : disk_sectors(path, sectors);
    file_close(fd);
    if (err)
        return err;

    if (kind == HOME_FILE)
        *used = (uint64_t)st.st_blocks;
    else if (kind != HOME_QCOW2 && !(kind == HOME_THIN && thin_used(st.st_rdev, used)))
        *used = *sectors;
    *used = *used < *sectors ? *used : *sectors;
    return 0;
}

const char *home_format_of(const uint8_t head[HOME_FORMAT_HEAD])
{
    static const struct {
        const char *name, *magic;
        size_t at;
    } formats[] = {{"qcow2", QCOW2_MAGIC, 0}, {"vmdk", "KDMV", 0}, {"vhdx", "vhdxfile", 0},
                   {"vpc", "conectix", 0},    {"qed", "QED", 0},   {"vdi", "\x7f\x10\xda\xbe", 64}};

    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (!memcmp(head + formats[i].at, formats[i].magic, strlen(formats[i].magic)))
            return formats[i].name;
    return NULL;
}

const char *home_other_format(int fd)
{
    uint8_t head[HOME_FORMAT_HEAD];

    return file_read_all_at(fd, head, sizeof head, 0) ? home_format_of(head) : NULL;
}

bool home_exists(enum home_kind kind, const char *path)
{
    struct stat st;

    if (is_in_file(kind) || kind == HOME_DEVICE)
        return lstat(path, &st) == 0 || errno != ENOENT;
    return volume_exists(kind, path);
}

/* ---- what root allows */

/* The length of `top` if path is it or below it, or -1. */
static int length_within(const char *path, const char *top)
{
    size_t n = strlen(top);

    while (n && top[n - 1] == '/')
        n--;
    return !strncmp(path, top, n) && (!path[n] || path[n] == '/') ? (int)n : -1;
}

/* Can only root change the folders of path, from the one that is `top` bytes long downwards? Those
 * that are missing will be root's, if the one above them is. */
static bool is_roots(const char *path, int top)
{
    char part[DISK_PATH];
    bool seen = false;
    struct stat st;

    snprintf(part, sizeof part, "%s", path);
    for (char *slash; (slash = strrchr(part, '/')) && (!seen || slash - part >= top);) {
        *slash = '\0';
        if (lstat(part[0] ? part : "/", &st) && errno == ENOENT)
            continue;
        if (lstat(part[0] ? part : "/", &st) || !S_ISDIR(st.st_mode) || st.st_uid != geteuid() ||
            st.st_mode & (S_IWGRP | S_IWOTH))
            return false;
        seen = true;
    }
    return true;
}

int home_allowed(const struct disk_home *h, const struct home_entries *entries)
{
    char real[PATH_MAX];
    int err = VI_ENOTFOUND;

    for (unsigned i = 0; i < entries->n && err; i++) {
        const char *entry = entries->at[i];
        int top =
            length_within(h->path, is_in_file(h->kind) && realpath(entry, real) ? real : entry);
        if (top >= 0)
            err = !is_in_file(h->kind) || is_roots(h->path, top) ? 0 : VI_EREFUSED;
    }
    return err;
}

/* ---- choosing */

uint64_t home_thin_sectors(const struct home_need *need)
{
    return MIN(need->sectors, need->used + need->used / THIN_SLACK);
}

static int file_fits(const char *path, const struct home_need *need)
{
    char folder[DISK_PATH], nearest[DISK_PATH];
    struct pool pool;

    folder_of(path, folder);
    if (!pool_of_path(&pool, disk_nearest(folder, nearest)))
        return VI_ENOTFOUND;
    return pool.free > home_thin_sectors(need) + need->promised(need, pool.id) ? 0 : VI_EFULL;
}

/* Returns as volume_fits(). VI_ENOTFOUND: that is no place for it. */
static int try_place(struct disk_home *h, const struct home_need *need,
                     const struct home_entries *entries)
{
    if (!home_ok(h) || home_allowed(h, entries) ||
        (is_in_file(h->kind) && home_is_delicate(h->path)))
        return VI_ENOTFOUND;
    return is_in_file(h->kind) ? file_fits(h->path, need) : volume_fits(h, need);
}

/* Hosts often call their groups differently, so a volume may go into any that is allowed. */
static int try_other_groups(struct disk_home *h, const struct disk_home *wish,
                            const struct home_need *need, const struct home_entries *entries,
                            int best)
{
    for (unsigned i = 0; i < entries->n && best != (int)need->demand.has; i++) {
        struct disk_home other = {0};

        if (!home_of_spelling(&other,
                              PATH_OF("%.*s/%s", length_within(entries->at[i], entries->at[i]),
                                      entries->at[i], home_leaf(wish->path)),
                              false) ||
            (other.kind != HOME_LVM && other.kind != HOME_ZVOL) || !strcmp(other.path, wish->path))
            continue;

        int kept = try_place(&other, need, entries);
        if (best == VI_ENOTFOUND || (kept >= 0 && kept > best)) {
            best = kept;
            *h = other;
        }
    }
    return best;
}

int home_choose(struct disk_home *h, const struct disk_home *wish, const struct home_need *need,
                const struct home_entries *entries, char *why, size_t cap)
{
    char entry[DISK_PATH];

    *h = *wish;
    int kept = try_place(h, need, entries);
    if (!is_in_file(wish->kind))
        kept = try_other_groups(h, wish, need, entries, kept);

    int err = MIN(kept, 0);
    if (err == VI_ENOTFOUND) {
        *h = (struct disk_home){HOME_NONE};
        return 0;
    }

    home_entry(wish, entry);
    if (err) {
        snprintf(why, cap, "there is no room for its %" PRIu64 " MiB in %s",
                 need->sectors / SECTORS_MIB, entry);
    } else if (home_exists(h->kind, h->path)) {
        err = vi_fail(VI_EEXIST, why, cap,
                      "%s exists there: rename it, or use disk-shared if it is the same", h->path);
    }
    return err;
}

/* ---- changing */

static int failed(const char *path, char *why, size_t cap)
{
    int err = errno == ENOSPC ? VI_EFULL : VI_EIO;
    return vi_fail(err, why, cap, "%s: %s", path, strerror(errno));
}

static bool sync_folder_of(const char *path)
{
    char folder[DISK_PATH];

    folder_of(path, folder);
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced = fd >= 0 && !fsync(fd);
    file_close(fd);
    return synced;
}

static bool make_folders(const char *path)
{
    char folder[DISK_PATH];

    folder_of(path, folder);
    return !access(folder, F_OK) ||
           (make_folders(folder) && !mkdir(folder, 0755) && sync_folder_of(folder));
}

/* ZFS can't allocate room in advance. */
static bool allocate(int fd, uint64_t sectors, bool sparse)
{
    off_t size = (off_t)(sectors * DISK_SECTOR);
    if (!sparse && !fallocate(fd, 0, 0, size))
        return true;
    return (sparse || errno == EOPNOTSUPP) && !ftruncate(fd, size);
}

static int make_file(enum home_kind kind, const char *path, uint64_t sectors, bool sparse,
                     char *why, size_t cap)
{
    char size[32];
    int fd = make_folders(path) ? open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    int err = 0;

    if (fd < 0)
        return failed(path, why, cap);
    snprintf(size, sizeof size, "%" PRIu64, sectors * DISK_SECTOR);
    if (kind == HOME_QCOW2)
        err = tool_run(TOOL_WORDS("qemu-img", "create", "-q", "-f", "qcow2", path, size), NULL, 0,
                       why, cap);
    else if (!allocate(fd, sectors, sparse))
        err = failed(path, why, cap);
    if (!err && (fsync(fd) || !sync_folder_of(path)))
        err = failed(path, why, cap);

    close(fd);
    if (err)
        unlink(path);
    return err;
}

int home_make(enum home_kind kind, const char *path, const struct home_need *need, char *why,
              size_t cap)
{
    return is_in_file(kind)
               ? make_file(kind, path, need->sectors, need->used < need->sectors, why, cap)
               : volume_make(kind, path, need, why, cap);
}

/* Not every file system can refuse to replace a file, but only root writes to this folder. */
int home_rename(enum home_kind kind, const char *from, const char *to, char *why, size_t cap)
{
    if (!is_in_file(kind))
        return volume_rename(kind, from, to, why, cap);
    if (home_exists(kind, to)) {
        errno = EEXIST;
        return failed(to, why, cap);
    }
    return rename(from, to) || !sync_folder_of(to) ? failed(from, why, cap) : 0;
}

int home_remove(enum home_kind kind, const char *path, char *why, size_t cap)
{
    if (!home_exists(kind, path))
        return 0;
    if (!is_in_file(kind))
        return volume_remove(kind, path, why, cap);
    return unlink(path) ? failed(path, why, cap) : 0;
}
