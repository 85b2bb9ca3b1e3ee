/* Asks block devices and files about themselves. */
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "xen/disks/internal.h"

/* A cache may still have what its disk has failed to store. A file is read directly only in whole
 * sectors of the storage below it, which may be larger than those of the guest's disk. */
int disk_open_direct(const char *path)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool aligned =
        fd >= 0 && !fstat(fd, &st) && (S_ISBLK(st.st_mode) || st.st_size % DISK_SECTOR_MAX == 0);
    if (fd >= 0 && (!aligned || fcntl(fd, F_SETFL, O_DIRECT)))
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    return fd;
}

void disk_drop_cache(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)ioctl(fd, BLKFLSBUF, 0);
    close(fd);
}

int disk_sectors(const char *path, uint64_t *sectors)
{
    struct stat st;
    uint64_t bytes = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC), err = 0;
    if (fd < 0)
        return VI_ENOTFOUND;
    if (fstat(fd, &st))
        err = VI_EIO;
    else if (S_ISREG(st.st_mode))
        bytes = (uint64_t)st.st_size;
    else if (!S_ISBLK(st.st_mode) || ioctl(fd, BLKGETSIZE64, &bytes))
        err = VI_EINVAL;
    close(fd);
    *sectors = bytes / 512;
    return err;
}

int disk_target_sectors(const struct disk_target *to, uint64_t *sectors)
{
    int err = disk_sectors(to->path, sectors);

    if (err || !to->sectors)
        return err;
    if (*sectors < to->sectors)
        return VI_EINVAL;
    *sectors = to->sectors;
    return 0;
}

unsigned disk_sector_size(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC), size = 0;
    if (fd >= 0) {
        (void)ioctl(fd, BLKSSZGET, &size);
        close(fd);
    }
    return size > 0 ? (unsigned)size : DISK_SECTOR;
}

const char *disk_nearest(const char *path, char out[DISK_PATH])
{
    snprintf(out, DISK_PATH, "%s", path);
    for (char *slash; access(out, F_OK) && (slash = strrchr(out, '/')) && out[1];)
        slash[slash == out] = '\0';
    return out;
}

bool disk_is_same(const struct stat *a, const struct stat *b)
{
    if (S_ISBLK(a->st_mode))
        return S_ISBLK(b->st_mode) && a->st_rdev == b->st_rdev;
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

bool disk_attribute(dev_t device, const char *key, char *out, size_t cap)
{
    return file_read_line(PATH_OF("/sys/dev/block/%u:%u/%s", major(device), minor(device), key),
                          out, cap);
}

/* Linux's Documentation/block/stat.rst has the fields. */
bool disk_sectors_changed(dev_t device, uint64_t *sectors)
{
    char counts[DM_TEXT * 2];
    uint64_t written, discarded;

    if (!disk_attribute(device, "stat", counts, sizeof counts) ||
        sscanf(counts, "%*s %*s %*s %*s %*s %*s %" SCNu64 " %*s %*s %*s %*s %*s %*s %" SCNu64,
               &written, &discarded) != 2)
        return false;
    *sectors = written + discarded;
    return true;
}

/* Asks no file server, since another program may have a file open on one that hangs. */
static bool leads_to(int folder, const char *name, const struct stat *st)
{
    struct statx x;

    if (statx(folder, name, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &x))
        return false;
    return disk_is_same(st, &(struct stat){.st_mode = x.stx_mode,
                                           .st_ino = x.stx_ino,
                                           .st_dev = makedev(x.stx_dev_major, x.stx_dev_minor),
                                           .st_rdev = makedev(x.stx_rdev_major, x.stx_rdev_minor)});
}

bool disk_is_in_folder(const char *folder, const struct stat *st, bool writable)
{
    struct stat link;

    EACH_NAME (f, folder)
        if (leads_to(dirfd(f.dir), f.name, st) &&
            (!writable || (!fstatat(dirfd(f.dir), f.name, &link, AT_SYMLINK_NOFOLLOW) &&
                           link.st_mode & S_IWUSR)))
            return true;
    return false;
}
