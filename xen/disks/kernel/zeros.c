/* See zeros.h. */
#include "xen/disks/kernel/zeros.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/pool.h"

/* Fewer zeros are written: the kernel's way waits for the disk, and splits a file's extents. */
#define KERNEL_ZEROS_LEAST (256 << 10)

size_t zeros_stretch(const uint8_t *data, size_t len, uint64_t at, bool *zeros)
{
    size_t done = 0;

    *zeros = false;
    for (size_t n; done < len; done += n) {
        n = DISK_BLOCK - (at + done) % DISK_BLOCK;
        n = n < len - done ? n : len - done;

        bool are = n == DISK_BLOCK && vi_all_zeros(data + done, n);
        if (done && are != *zeros)
            break;
        *zeros = are;
    }
    return done;
}

/* ---- holes */

/* A file system that takes data for a hole would spoil the copy, and ZFS has done so. */
static bool tells_holes_truly(int fd)
{
    struct statfs fs;

    return !fstatfs(fd, &fs) && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC ||
                                 fs.f_type == TMPFS_MAGIC);
}

int zeros_open_holes(const char *disk, const char *file)
{
    struct stat st;
    int fd = open(file ? file : disk, O_RDONLY | O_CLOEXEC);

    if (fd < 0 || (!fstat(fd, &st) && S_ISREG(st.st_mode) && tells_holes_truly(fd) &&
                   (!file || loop_shows(disk, &st))))
        return fd;
    close(fd);
    return -1;
}

static uint64_t ask_for_hole(int holes, uint64_t at)
{
    off_t end = lseek(holes, (off_t)at, SEEK_DATA);

    if (end < 0 && errno == ENXIO)
        end = lseek(holes, 0, SEEK_END);
    return end > (off_t)at ? (uint64_t)end - at : 0;
}

/* In room that is only allocated, the kernel looks for data in its cache. It could miss a page that
 * is written back and dropped just then, but not a second time. */
uint64_t zeros_hole_at(int holes, uint64_t at)
{
    uint64_t first = holes < 0 ? 0 : ask_for_hole(holes, at),
             second = first ? ask_for_hole(holes, at) : 0;

    return first < second ? first : second;
}

/* ---- making zeros */

bool zeros_is_sparse(const char *file)
{
    struct stat st;

    return !stat(file, &st) && S_ISREG(st.st_mode) && st.st_blocks * DISK_SECTOR < st.st_size;
}

/* In another pool, a chunk that is taken anew would show a removed volume's bytes. */
static bool is_in_zeroing_pool(int disk)
{
    struct pool pool;
    struct stat st;
    dev_t id;

    return !fstat(disk, &st) && S_ISBLK(st.st_mode) && pool_id_of(st.st_rdev, &id) &&
           pool_of_device(&pool, id) && pool.zeroes;
}

/* Has a thin volume give its whole chunks back. False: it wasn't asked. Even a discard that fails
 * drops what is cached of the range. */
static bool try_discard(int disk, uint64_t at, size_t len)
{
    uint64_t first = roundup(at, DISK_REGION_BYTES);
    uint64_t end = at + len - (at + len) % DISK_REGION_BYTES;

    if (first >= end || !is_in_zeroing_pool(disk))
        return false;
    (void)ioctl(disk, BLKDISCARD, (uint64_t[]){first, end - first});
    return true;
}

/* Piece by piece, since a thin volume takes room in pieces. */
static bool write_what_differs(int disk, uint64_t at, size_t len, uint8_t *scratch)
{
    bool was_read = file_read_all_at(disk, scratch, len, at);

    /* A discard needn't leave zeros, so the range is read again. O_DSYNC doesn't cover it. */
    if (was_read && !vi_all_zeros(scratch, len) && try_discard(disk, at, len)) {
        if (fcntl(disk, F_GETFL) & O_DSYNC && fdatasync(disk))
            return false;
        was_read = file_read_all_at(disk, scratch, len, at);
    }

    for (size_t done = 0, n; done < len; done += n) {
        n = DISK_REGION_BYTES - (at + done) % DISK_REGION_BYTES;
        n = n < len - done ? n : len - done;
        if (was_read && vi_all_zeros(scratch + done, n))
            continue;

        memset(scratch + done, 0, n);
        if (!file_write_all_at(disk, scratch + done, n, at + done))
            return false;
    }
    return true;
}

static bool write_zeros(int disk, bool thin, uint64_t at, uint64_t len, uint8_t *scratch)
{
    bool well = true;

    for (size_t n; well && len; at += n, len -= n) {
        n = len < DISK_IO_MAX ? (size_t)len : DISK_IO_MAX;
        well = thin ? write_what_differs(disk, at, n, scratch)
                    : file_write_all_at(disk, memset(scratch, 0, n), n, at);
    }
    return well;
}

/* Asking a thin volume for zeros would fill it. */
bool zeros_write(int disk, bool thin, uint64_t at, uint64_t len, uint8_t *scratch)
{
    int mode = FALLOC_FL_KEEP_SIZE | (thin ? FALLOC_FL_PUNCH_HOLE : FALLOC_FL_ZERO_RANGE);
    struct stat st;

    if (len < KERNEL_ZEROS_LEAST || (thin && (fstat(disk, &st) || !S_ISREG(st.st_mode))))
        return write_zeros(disk, thin, at, len, scratch);
    if (!fallocate(disk, mode, (off_t)at, (off_t)len))
        return true;

    /* EBUSY: a device that another one lies on has unwritten pages there. Any other error may be
     * that of an earlier write, which is reported only once. */
    return (errno == EOPNOTSUPP || errno == EBUSY || errno == EINVAL || errno == EINTR) &&
           write_zeros(disk, thin, at, len, scratch);
}
