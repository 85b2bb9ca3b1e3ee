/* What a simulated guest has written, in a file: a head, and then a byte for each region. See
 * written.h. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/written.h"

struct head {
    uint64_t token, sectors;
};

static int open_file(const char *path, int flags)
{
    return open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | flags, 0600);
}

/* A file that lacks something must go. */
static bool close_file(const char *path, int fd, bool well)
{
    file_close(fd);
    return well || !unlink(path) || errno == ENOENT;
}

void written_plain_count(const char *path)
{
    (void)close_file(path, open_file(path, O_CREAT), true);
}

bool written_plain_name_hold(const char *path, uint64_t sectors, uint64_t token)
{
    const struct head head = {token, sectors};
    int fd = open_file(path, 0);
    return close_file(path, fd, fd >= 0 && file_write_all_at(fd, &head, sizeof head, 0));
}

void written_plain_add(const char *path, uint64_t at, size_t len)
{
    int fd = open_file(path, 0);
    bool well = fd >= 0;

    if (!well && errno == ENOENT)
        return;
    for (uint64_t region = at / DISK_REGION_BYTES; well && region * DISK_REGION_BYTES < at + len;
         region++)
        well = file_write_all_at(fd, "\1", 1, sizeof(struct head) + region);
    (void)close_file(path, fd, well);
}

void written_plain_restart(const char *path)
{
    (void)!truncate(path, sizeof(struct head));
}

struct written written_plain_since(const char *path, uint64_t sectors)
{
    struct head head;
    int fd = open_file(path, 0);
    bool known = fd >= 0 && file_read_all_at(fd, &head, sizeof head, 0) && head.sectors == sectors;

    (void)close_file(path, fd, true);
    return (struct written){.token = known ? head.token : 0};
}

bool written_plain_each(const char *path, uint64_t sectors, written_area *each, void *arg)
{
    uint8_t marks[DISK_BLOCK];
    int fd = open_file(path, 0);
    ssize_t n = -1;

    for (uint64_t first = 0;
         fd >= 0 && (n = pread(fd, marks, sizeof marks, (off_t)(sizeof(struct head) + first))) > 0;
         first += (uint64_t)n)
        for (uint64_t i = 0; i < (uint64_t)n; i++)
            if (marks[i] && first + i < disk_regions(sectors))
                each(arg, (first + i) * DISK_REGION_BYTES, DISK_SECTOR);

    (void)close_file(path, fd, true);
    return n == 0;
}
