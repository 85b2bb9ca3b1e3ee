/* Does for the files of simulated guests what the kernel's snapshot does. See snapshot.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/kernel/snapshot.h"

#define CHUNK ((uint64_t)SNAPSHOT_CHUNK * DISK_SECTOR)

int snapshot_plain_open(struct snapshot *s, char *why, size_t cap)
{
    s->fd = open(s->below, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    s->room_fd = s->fd < 0 ? -1 : open(s->room, O_RDWR | O_CLOEXEC);
    if (s->room_fd >= 0)
        return 0;
    return vi_fail(VI_EIO, why, cap, "its snapshot can't be opened: %s", strerror(errno));
}

void snapshot_plain_take(struct snapshot *s)
{
    s->saved = calloc(s->sectors / SNAPSHOT_CHUNK + 1, sizeof *s->saved);
    s->lost = !s->saved;
}

static bool save_chunk(struct snapshot *s, uint64_t chunk)
{
    uint8_t data[CHUNK];
    uint64_t left = s->sectors * DISK_SECTOR - chunk * CHUNK;
    size_t len = left < CHUNK ? left : CHUNK;
    if (s->n_saved == s->room_sectors / SNAPSHOT_CHUNK ||
        !file_read_all_at(s->fd, data, len, chunk * CHUNK) ||
        !file_write_all_at(s->room_fd, data, len, s->n_saved * CHUNK))
        return false;

    s->saved[chunk] = ++s->n_saved;
    return true;
}

void snapshot_plain_save(struct snapshot *s, uint64_t at, size_t len)
{
    for (uint64_t chunk = at / CHUNK; s->saved && !s->lost && chunk * CHUNK < at + len; chunk++)
        if (chunk * SNAPSHOT_CHUNK < s->sectors && !s->saved[chunk])
            s->lost = !save_chunk(s, chunk);
}

bool snapshot_plain_read(const struct snapshot *s, uint8_t *data, size_t len, uint64_t at)
{
    if (s->lost || !file_read_all_at(s->fd, data, len, at))
        return false;

    for (size_t done = 0, n; done < len; done += n) {
        uint64_t within = (at + done) % CHUNK;
        uint32_t place = s->saved[(at + done) / CHUNK];
        n = len - done < CHUNK - within ? len - done : CHUNK - within;
        if (place && !file_read_all_at(s->room_fd, data + done, n, (place - 1) * CHUNK + within))
            return false;
    }
    return true;
}

void snapshot_plain_close(struct snapshot *s)
{
    file_close(s->fd);
    file_close(s->room_fd);
    free(s->saved);
    s->saved = NULL;
    s->fd = s->room_fd = -1;
}
