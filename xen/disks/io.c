/* Reads and writes whole buffers, and asks block devices and files about themselves. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "xen/disks/internal.h"

bool disk_read_all(int fd, void *data, size_t len)
{
    for (uint8_t *p = data; len > 0;) {
        ssize_t n = read(fd, p, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        p += n;
        len -= (size_t)n;
    }
    return true;
}

bool disk_read_all_at(int fd, void *data, size_t len, uint64_t at)
{
    for (size_t done = 0; done < len;) {
        ssize_t n = pread(fd, (uint8_t *)data + done, len - done, (off_t)(at + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        done += (size_t)n;
    }
    return true;
}

bool disk_write_all(int fd, const void *data, size_t len)
{
    for (const uint8_t *p = data; len > 0;) {
        ssize_t n = send(fd, p, len, MSG_NOSIGNAL);
        if (n < 0 && errno == ENOTSOCK)
            n = write(fd, p, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        p += n;
        len -= (size_t)n;
    }
    return true;
}

bool disk_write_all_at(int fd, const void *data, size_t len, uint64_t at)
{
    for (size_t done = 0; done < len;) {
        ssize_t n = pwrite(fd, (const uint8_t *)data + done, len - done, (off_t)(at + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        done += (size_t)n;
    }
    return true;
}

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

unsigned disk_sector_size(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC), size = 0;
    if (fd >= 0) {
        (void)ioctl(fd, BLKSSZGET, &size);
        close(fd);
    }
    return size > 0 ? (unsigned)size : DISK_SECTOR;
}
