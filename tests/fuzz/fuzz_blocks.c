/* The finders of pages and of a disk's blocks: they always get on, and stay within the bytes. */
#include <stdlib.h>

#include "xen/disks/host/blocks.h"
#include "xen/stream/pages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void walk(const struct block_finder *finder, const uint8_t *data, size_t size)
{
    void *state = calloc(1, finder->state_size);

    for (size_t at = 0; state && at < size;) {
        size_t piece = size - at < 1U + data[0] ? size - at : 1U + data[0];
        struct block_found next;
        size_t n = finder->find(state, data + at, piece, &next);

        if (n > piece || (!n && !next.found))
            __builtin_trap();
        at += n + (next.found ? VI_BLOCK : 0);
    }
    free(state);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    walk(&stream_pages, data, size);
    walk(&disk_blocks, data, size);
    return 0;
}
