/* See chunks.h. The kernel writes out and drops what it has cached of a range that is written
 * directly, so both ways can be mixed. */
#include "xen/disks/kernel/chunks.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "peer/base/blocks.h"
#include "peer/base/file.h"

#define CHUNK ((size_t)64 << 10) /* a pool's chunks are multiples of this */

static bool can_go_directly(int disk, const uint8_t *data, size_t len, uint64_t at)
{
    bool has_whole_chunk = roundup(at, CHUNK) + CHUNK <= at + len;
    bool is_aligned = ((uintptr_t)data | len | at) % DISK_SECTOR_MAX == 0;
    struct stat st;

    return has_whole_chunk && is_aligned && !fstat(disk, &st) && S_ISBLK(st.st_mode);
}

/* A second descriptor would count as another program's when it is closed (foreign.h). */
bool chunks_write(int disk, const uint8_t *data, size_t len, uint64_t at)
{
    int flags = can_go_directly(disk, data, len, at) ? fcntl(disk, F_GETFL) : -1;

    if (flags < 0 || fcntl(disk, F_SETFL, flags | O_DIRECT))
        return file_write_all_at(disk, data, len, at);

    bool written = file_write_all_at(disk, data, len, at);
    return !fcntl(disk, F_SETFL, flags) && written;
}

bool chunks_fill(int disk, const uint8_t *data, size_t len, uint64_t at)
{
    size_t run = 0; /* where the data begin that are still to be written */

    for (size_t done = 0, n; done < len; done += n) {
        n = MIN(CHUNK - (at + done) % CHUNK, len - done);
        if (!vi_all_zeros(data + done, n))
            continue;

        if (!chunks_write(disk, data + run, done - run, at + run))
            return false;
        run = done + n;
    }
    return chunks_write(disk, data + run, len - run, at + run);
}
