/* What thin_delta tells of a real pool, for the files of a simulated one. It reads them, and takes
 * a chunk of zeros for one that isn't mapped. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/blocks.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/store/storage.h"

#define CHUNK   (64 << 10)
#define NO_DATA UINT64_MAX

/* In these two, the file -1 has only zeros. So has any other behind its end. */
static uint64_t next_chunk(int file, uint64_t from)
{
    if (file < 0)
        return NO_DATA;

    off_t at = lseek(file, (off_t)from, SEEK_DATA);
    return at < 0 ? NO_DATA : (uint64_t)(at - at % CHUNK);
}

static bool read_chunk(int file, uint8_t data[CHUNK], uint64_t at)
{
    memset(data, 0, CHUNK);
    return file < 0 || pread(file, data, CHUNK, (off_t)at) >= 0;
}

static bool compare(const struct delta *d, int base, int volume)
{
    uint8_t was[CHUNK], is[CHUNK];

    for (uint64_t at = 0;; at += CHUNK) {
        uint64_t in_base = next_chunk(base, at), in_volume = next_chunk(volume, at);

        if ((at = MIN(in_base, in_volume)) == NO_DATA)
            return true;
        if (!read_chunk(base, was, at) || !read_chunk(volume, is, at))
            return false;
        if (memcmp(was, is, CHUNK) != 0 && !(d->only_mapped && vi_all_zeros(is, CHUNK)))
            d->visit(d->arg, (struct disk_range){at / DISK_SECTOR, CHUNK / DISK_SECTOR});
    }
}

int simulated_changes(const struct delta *d, char *why, size_t cap)
{
    int base = d->base ? open(d->base, O_RDONLY | O_CLOEXEC) : -1;
    int volume = open(d->volume, O_RDONLY | O_CLOEXEC);
    bool known = (base >= 0 || !d->base) && volume >= 0 && compare(d, base, volume);

    file_close(base);
    file_close(volume);
    return known ? 0 : vi_fail(VI_EIO, why, cap, "%s or its base can't be read", d->volume);
}
