/* A disk's checksum in a backup: BLAKE2b-256 of those of its blocks of 4 KiB that aren't all zeros,
 * each after its offset in 8 bytes, big-endian. So it doesn't depend on how an archive has stored
 * the holes, and they cost no time. Pure. */
#ifndef PEER_COMMANDS_BACKUP_CHECKSUM_H
#define PEER_COMMANDS_BACKUP_CHECKSUM_H

#include <sodium.h>
#include <stdint.h>

#define CHECKSUM_BLOCK 4096
#define CHECKSUM_TEXT  (2 * crypto_generichash_BYTES + 1)

struct checksum {
    crypto_generichash_state state;
    uint64_t at; /* of `block` */
    uint8_t block[CHECKSUM_BLOCK];
};

void checksum_begin(struct checksum *s);
/* Give it the pieces in their order. What is left out counts as zeros. */
void checksum_add(struct checksum *s, uint64_t at, const uint8_t *data, size_t len);
void checksum_end(struct checksum *s, char out[CHECKSUM_TEXT]);

#endif
