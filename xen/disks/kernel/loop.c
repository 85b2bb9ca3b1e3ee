/* Loop devices below the disks whose bytes are in files. See disk.h. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"

#define LOOP_TRIES 16
/* Numbers in a device's `stat` before that of its flushes: Linux's Documentation/block/stat.rst. */
#define STAT_BEFORE_FLUSHES 15

static bool is_loop_on(const char *device, const struct stat *file, struct loop_info64 *loop)
{
    int fd = open(device, O_RDONLY | O_CLOEXEC);
    bool is = fd >= 0 && !ioctl(fd, LOOP_GET_STATUS64, loop) && loop->lo_inode == file->st_ino &&
              loop->lo_device == file->st_dev;
    file_close(fd);
    return is;
}

bool disk_lies_on(const char *device, const char *path)
{
    struct stat dev, it;
    struct loop_info64 loop;
    if (stat(path, &it) || stat(device, &dev) || !S_ISBLK(dev.st_mode))
        return false;
    return (S_ISBLK(it.st_mode) && it.st_rdev == dev.st_rdev) || is_loop_on(device, &it, &loop);
}

bool loop_shows(const char *loop, const struct stat *file)
{
    struct loop_info64 info;
    return is_loop_on(loop, file, &info) && info.lo_offset == 0;
}

static int loop_on(int control_fd, int file, unsigned sector_size, int *held, char path[DISK_PATH])
{
    struct loop_config c = {
        .fd = (uint32_t)file,
        .block_size = sector_size,
        .info.lo_flags = held ? LO_FLAGS_AUTOCLEAR | (sector_size ? LO_FLAGS_DIRECT_IO : 0) : 0};
    int number = ioctl(control_fd, LOOP_CTL_GET_FREE), loop, err;
    if (number < 0)
        return VI_EIO;
    snprintf(path, DISK_PATH, "/dev/loop%d", number);
    loop = open(path, O_RDWR | O_CLOEXEC);
    if (loop < 0)
        return VI_EIO;
    err = ioctl(loop, LOOP_CONFIGURE, &c) ? (errno == EBUSY ? VI_EAGAIN : VI_EIO) : 0;
    if (held && !err)
        *held = loop;
    else
        close(loop);
    return err;
}

int loop_open_held(const char *file, unsigned sector_size, int *held, char path[DISK_PATH],
                   char *why, size_t cap)
{
    int control_fd = open("/dev/loop-control", O_RDWR | O_CLOEXEC),
        fd = open(file, O_RDWR | O_CLOEXEC), err = VI_EAGAIN;
    if (control_fd < 0 || fd < 0) {
        snprintf(why, cap, "%s: %s", control_fd < 0 ? "/dev/loop-control" : file, strerror(errno));
        err = control_fd < 0 ? VI_EUNSUPPORTED : VI_ENOTFOUND;
    }
    for (int i = 0; err == VI_EAGAIN && i < LOOP_TRIES;
         i++) /* somebody else has taken the free number */
        err = loop_on(control_fd, fd, sector_size, held, path);
    if (err == VI_EIO || err == VI_EAGAIN)
        snprintf(why, cap, "%s: can't get a loop device: %s", file, strerror(errno));
    file_close(control_fd);
    file_close(fd);
    return err;
}

#define LIMIT_PATH(loop, name) PATH_OF("/sys/block/%.32s/queue/%s", (loop) + strlen("/dev/"), name)

/* Sets how much a loop device may discard at once; `most` is in bytes. Blocks that a guest discards
 * would be cut out of the file, and their room might be gone when the guest writes there again. So
 * our loop devices discard nothing. When we close one, it gets its own limit back, because the next
 * file with this number may be somebody else's. */
static bool set_discards(const char *loop, uint64_t most)
{
    char text[24];

    snprintf(text, sizeof text, "%" PRIu64, most);
    return file_write_text(LIMIT_PATH(loop, "discard_max_bytes"), text);
}

/* The kernel takes only a multiple of the granularity, which its own limit need not be. */
static void give_discards_back(const char *loop)
{
    uint64_t most = file_read_number(LIMIT_PATH(loop, "discard_max_hw_bytes"));
    uint64_t step = file_read_number(LIMIT_PATH(loop, "discard_granularity"));

    if (step)
        (void)set_discards(loop, most - most % step);
}

/* The note of a loss has the number of flushes until then. It is in memory, like the loss. */
#define NOTE_PATH(loop) PATH_OF("/run/violin-%.32s.lost", (loop) + strlen("/dev/"))

int disk_loop_open(const char *file, unsigned sector_size, char path[DISK_PATH], char *why,
                   size_t cap)
{
    int err = loop_open_held(file, sector_size, NULL, path, why, cap);
    if (!err)
        unlink(NOTE_PATH(path));
    if (!err && !set_discards(path, 0))
        vi_log(VI_LOG_WARN, "disk",
               "%s on %s: discards can't be turned off, so the disk may lose allocated room", path,
               file);
    return err;
}

int disk_loop_close(const char *path)
{
    int fd = open(path, O_RDWR | O_CLOEXEC), err;
    if (fd < 0)
        return VI_ENOTFOUND;
    give_discards_back(path);
    unlink(NOTE_PATH(path));
    err = ioctl(fd, LOOP_CLR_FD, 0) ? VI_EIO : 0;
    close(fd);
    return err;
}

bool loop_can_write_through(const char *path)
{
    struct statfs fs;

    return !statfs(path, &fs) && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC ||
                                  fs.f_type == BTRFS_SUPER_MAGIC || fs.f_type == TMPFS_MAGIC);
}

/* This is `chattr +S`. Newer kernels' loop devices ignore O_DSYNC. tmpfs has nothing to sync. */
bool loop_set_write_through(const char *file, bool on)
{
    int fd = open(file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), flags = 0;
    struct statfs fs;

    if (fd < 0)
        return false;

    bool set = !ioctl(fd, FS_IOC_GETFLAGS, &flags);
    flags = on ? flags | FS_SYNC_FL : flags & ~FS_SYNC_FL;
    set = (set && !ioctl(fd, FS_IOC_SETFLAGS, &flags)) ||
          (!fstatfs(fd, &fs) && fs.f_type == TMPFS_MAGIC);
    close(fd);
    return set;
}

void loop_follow_file(const char *loop)
{
    int fd = strncmp(loop, "/dev/loop", 9) ? -1 : open(loop, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    if (ioctl(fd, LOOP_SET_CAPACITY, 0))
        vi_log(VI_LOG_WARN, "disk", "%s can't be enlarged: %s", loop, strerror(errno));
    close(fd);
}

/* 0 if it isn't known. */
static uint64_t flushes_of(const char *loop)
{
    char counts[512], *at = counts;

    (void)file_read_text(PATH_OF("/sys/block/%.32s/stat", loop + strlen("/dev/")), counts,
                         sizeof counts);
    for (unsigned i = 0; i < STAT_BEFORE_FLUSHES; i++)
        (void)strtoull(at, &at, 10);
    return strtoull(at, NULL, 10);
}

/* Linux reports an error of write-back once to each open file (Documentation/core-api/errseq.rst).
 * This call does that without writing anything. */
bool loop_file_lost_writes(int fd)
{
    return fd >= 0 && sync_file_range(fd, 0, 1, SYNC_FILE_RANGE_WAIT_BEFORE) != 0;
}

void loop_note_loss(const char *loop)
{
    const char *path = NOTE_PATH(loop);
    char text[24];

    snprintf(text, sizeof text, "%" PRIu64 "\n", flushes_of(loop));
    if (file_replace(path, text, strlen(text), FILE_PUBLIC))
        vi_log(VI_LOG_ERROR, "disk", "%s has lost writes, which can't be noted in %s", loop, path);
}

bool loop_has_untold_loss(const char *loop)
{
    const char *path = NOTE_PATH(loop);
    if (access(path, F_OK))
        return false;

    bool untold = file_read_number(path) == flushes_of(loop);
    if (!untold)
        unlink(path);
    return untold;
}
