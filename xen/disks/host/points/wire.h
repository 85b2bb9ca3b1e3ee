/* The stream of a replica's round, between two agents. Root reads it on both sides, and neither
 * trusts the other. Pure.
 *
 *   receiver                  source
 *   KEY
 *   for each disk:
 *     BASES
 *                             CHANGED ..., DISK
 *     HASHES or BLANK ...     ANSWER for each of them
 *     NEXT
 *                             WHOLE
 *   STORED
 *
 * The source may send FAILED at any time. No record of the source names a point, a time or a
 * volume, and it can send data only for a range that the receiver has asked for. */
#ifndef XEN_DISK_POINTS_WIRE_H
#define XEN_DISK_POINTS_WIRE_H

#include "xen/disks/hash.h"
#include "xen/disks/point.h"

#define ROUND_HEAD      16
#define ROUND_BASES_MAX 4
#define ROUND_CHUNK     ((size_t)64 << 10) /* a pool's chunks are multiples of this */
#define ROUND_PIECE     BACKUP_DATA_MAX    /* bytes that are asked for at once */
#define ROUND_BLOCKS    (ROUND_PIECE / DISK_BLOCK)
#define ROUND_RANGE_MAX (1U << 30)
#define ROUND_BRINGS    (ROUND_BLOCKS * DISK_HASH) /* the most that round_record_brings() */

enum round_kind {
    ROUND_KEY,     /* for the hashes */
    ROUND_BASES,   /* the ids of `length` snapshots whose bytes the receiver has, newest first */
    ROUND_CHANGED, /* this range may differ from the base */
    ROUND_DISK,    /* the base is number `offset` from 1, or zeros; sectors have `length` bytes */
    ROUND_HASHES,  /* of the receiver's blocks in this range */
    ROUND_BLANK,   /* the same for a range of zeros */
    ROUND_ANSWER,  /* an enum round_block for each block, and then those with data */
    ROUND_NEXT,
    ROUND_WHOLE, /* all was of one instant; the id of the next base follows, or zeros */
    ROUND_STORED,
    ROUND_FAILED /* a sentence of `length` bytes follows; with `offset` 1 it will pass soon */
};

enum round_block { BLOCK_EQUAL, BLOCK_ZEROS, BLOCK_DATA };

struct round_record {
    enum round_kind kind;
    uint32_t length;
    uint64_t offset;
    enum point_way way; /* of ROUND_DISK */
};

void round_record_encode(uint8_t out[ROUND_HEAD], const struct round_record *r);
/* sectors: of the disk whose turn it is. VI_EPROTO: it is no record, or lies outside the disk. */
int round_record_decode(struct round_record *r, const uint8_t data[ROUND_HEAD], uint64_t sectors);
/* How many bytes follow the head, without the data of blocks. */
size_t round_record_brings(const struct round_record *r);

/* For a piece of len bytes, whose last block may be short. */
size_t round_blocks(size_t len);
void round_hash(const struct disk_hasher *h, const uint8_t *data, size_t len, uint8_t *hashes);
/* Sets the state of each block. theirs: NULL for zeros. */
void round_compare(const struct disk_hasher *h, const uint8_t *data, size_t len,
                   const uint8_t *theirs, uint8_t *states);
/* The bytes of the blocks from the byte `at` on that have the same state. */
size_t round_run(const uint8_t *states, size_t len, size_t at);

#endif
