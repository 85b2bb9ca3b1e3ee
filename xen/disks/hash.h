/* The hashes by which two hosts compare their copies of a disk.
 *
 * Without a key they are BLAKE2b. With one they are GMAC, which is several
 * times as fast. Two contents get the same GMAC only by a chance of 2^-117, unless they were chosen
 * by somebody who knows the key or some hashes. So each copy has a key of its own, and only the two
 * agents see it and the hashes. */
#ifndef XEN_DISK_HASH_H
#define XEN_DISK_HASH_H

#include "xen/disks/disk.h"

/* One thread at a time may use it. Zeros stand for one without a key. */
struct disk_hasher {
    struct cipher *gmac;
};

/* False: the cipher can't be set up, and h is as it was. */
bool disk_hasher_set_key(struct disk_hasher *h, const uint8_t key[DISK_KEY]);
void disk_hasher_clear(struct disk_hasher *h);

/* The hash of a region or a block. h may be NULL, for no key. */
void disk_hash(const struct disk_hasher *h, uint8_t out[DISK_HASH], const uint8_t *data,
               size_t len);
/* The bytes that follow a DISK_COMPARE of a region with these contents. */
void disk_hash_blocks(const struct disk_hasher *h, uint8_t out[DISK_REGION_BLOCKS * DISK_HASH],
                      const uint8_t *region);

#endif
