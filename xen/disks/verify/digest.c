/* Reads and hashes a stretch of a disk. See digest.h. */
#include "xen/disks/verify/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/hash.h"

bool digest_of_bytes(struct digest *d, const struct digest_question *q, const uint8_t *data)
{
    const uint32_t part = digest_part_bytes(q);
    struct disk_hasher hasher = {0};

    *d = (struct digest){0};
    if (!disk_hasher_set_key(&hasher, q->key))
        return false;

    for (uint32_t at = 0; at < q->length; at += part)
        disk_hash(&hasher, d->of[at / part], data + at, MIN(part, q->length - at));
    disk_hasher_clear(&hasher);
    return true;
}

/* A cache would hide what the storage has lost. The kernel writes it out before a direct read. */
static int reopen_direct(int disk)
{
    int fd = open(PATH_OF_FD(disk), O_RDONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)fcntl(fd, F_SETFL, O_DIRECT);
    return fd;
}

/* A direct read takes whole sectors of the storage, also where the disk ends inside one. Returns an
 * errno. */
static int read_blocks(int fd, uint8_t *data, size_t length, uint64_t at)
{
    ssize_t n = TEMP_FAILURE_RETRY(pread(fd, data, roundup(length, (size_t)DISK_BLOCK), (off_t)at));

    if (n < 0)
        return errno;
    return (size_t)n < length ? EIO : 0;
}

static bool read_in_parts(int fd, const struct digest_question *q, uint8_t *data,
                          uint16_t *unreadable)
{
    const uint32_t part = digest_part_bytes(q);

    for (uint32_t at = 0; at < q->length; at += part) {
        int error = read_blocks(fd, data + at, MIN(part, q->length - at), q->at + at);

        if (error == ENOMEM || error == EINVAL)
            return false;
        if (error) {
            memset(data + at, 0, part);
            *unreadable |= (uint16_t)(1U << at / part);
        }
    }
    return true;
}

bool digest_of_disk(struct digest *d, const struct digest_question *q, int disk, uint8_t *data)
{
    uint16_t unreadable = 0;
    int fd = reopen_direct(disk);

    if (fd < 0)
        return false;
    bool was_read =
        !read_blocks(fd, data, q->length, q->at) || read_in_parts(fd, q, data, &unreadable);
    close(fd);

    if (!was_read || !digest_of_bytes(d, q, data))
        return false;
    d->unreadable = unreadable;
    return true;
}
