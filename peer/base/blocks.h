/* Where the blocks of 4 KiB are in a stream of bytes: a guest's pages, or a disk's blocks. xen/
 * knows such streams, and overlay/pack/ needn't send a block that the other host has. A finder that
 * is wrong only costs time: the same bytes arrive in any case. */
#ifndef PEER_BASE_BLOCKS_H
#define PEER_BASE_BLOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define VI_BLOCK 4096

static inline bool vi_all_zeros(const uint8_t *data, size_t len)
{
    return !len || (!data[0] && !memcmp(data, data + 1, len - 1));
}

struct block_found {
    bool found;
    bool again;     /* the stream has probably had this place before, with similar bytes */
    uint64_t place; /* its number in the memory or on the disk */
};

struct block_finder {
    size_t state_size; /* a state begins as zeros */
    bool on_disk;      /* the other host can read a block at its place, once it has arrived */
    /* Returns how many of these bytes belong to no block; not 0 unless a block is found. One that
     * is found follows them, and the next call gets the bytes after it. */
    size_t (*find)(void *state, const uint8_t *data, size_t len, struct block_found *next);
};

#endif
