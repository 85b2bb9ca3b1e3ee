/* After a request that can't be read, no block is found any more. */
#include "xen/disks/host/blocks.h"

#include <string.h>

#include "xen/disks/disk.h"

#define ANY_SIZE ((uint64_t)1 << 62)

struct walk {
    bool over;
    uint8_t request[DISK_REQUEST_SIZE];
    size_t have;
    uint64_t offset, left; /* of the request's data */
};

static size_t in_request(struct walk *w, const uint8_t *data, size_t len)
{
    size_t n = len < DISK_REQUEST_SIZE - w->have ? len : DISK_REQUEST_SIZE - w->have;
    struct disk_request q;

    memcpy(w->request + w->have, data, n);
    w->have += n;
    if (w->have < DISK_REQUEST_SIZE)
        return n;

    w->have = 0;
    w->over = disk_request_decode(&q, w->request, ANY_SIZE) != 0;
    w->offset = q.offset;
    w->left = disk_request_brings(&q);
    return n;
}

static size_t find(void *state, const uint8_t *data, size_t len, struct block_found *next)
{
    struct walk *w = state;
    uint64_t n = VI_BLOCK - w->offset % VI_BLOCK;

    *next = (struct block_found){.place = w->offset / VI_BLOCK};
    if (w->over)
        return len;
    if (!w->left)
        return in_request(w, data, len);

    n = n < w->left ? n : w->left;
    next->found = n == VI_BLOCK;
    if (!next->found && n > len)
        n = len;
    w->offset += n;
    w->left -= n;
    return next->found ? 0 : (size_t)n;
}

const struct block_finder disk_blocks = {
    .state_size = sizeof(struct walk), .on_disk = true, .find = find};
