/* The hashes of a stretch of a disk, and how a standby is asked for them.
 *
 * Under a hold the kernel has the stream, and can only read and write. So the question is written
 * to a sector behind the disk's end, and the answer is read from there. */
#ifndef XEN_DISK_DIGEST_H
#define XEN_DISK_DIGEST_H

#include "xen/disks/disk.h"

#define DIGEST_AT    (2 * DISK_SECTOR) /* bytes behind the disk's end, after KEEP_AT */
#define DIGEST_PARTS 16
#define DIGEST_CHUNK (DIGEST_PARTS * DISK_BLOCK)
#define DIGEST_SPAN  (DIGEST_PARTS * DIGEST_CHUNK)

/* In bytes. A stretch of up to DIGEST_CHUNK is divided into blocks, and a longer one into chunks.
 */
struct digest_question {
    uint64_t at;     /* a block's beginning */
    uint32_t length; /* whole sectors, up to DIGEST_SPAN */
    bool distrusts;  /* the standby's storage may have changed bytes, so its seals are to break */
    uint8_t key[DISK_KEY];
};

struct digest {
    uint16_t unreadable; /* a bit for each part, the lowest for the first */
    uint8_t of[DIGEST_PARTS][DISK_HASH];
};

/* ---- pure: digest_wire.c. A decoder returns false for what isn't valid. */

uint32_t digest_part_bytes(const struct digest_question *q);
/* A bit for each part that isn't proven equal. */
uint16_t digest_differences(const struct digest *a, const struct digest *b);

void digest_question_encode(const struct digest_question *q, uint8_t out[DISK_SECTOR]);
bool digest_question_decode(struct digest_question *q, const uint8_t data[DISK_SECTOR],
                            uint64_t disk_bytes);
void digest_encode(const struct digest *d, uint8_t out[DISK_SECTOR]);
bool digest_decode(struct digest *d, const uint8_t data[DISK_SECTOR]);

/* ---- digest.c. False: there is no digest, which says nothing about the disk. */

bool digest_of_bytes(struct digest *d, const struct digest_question *q, const uint8_t *data);
/* Reads the stretch into data, past the cache if the storage allows that. data has DIGEST_SPAN
 * bytes, and the alignment DISK_SECTOR_MAX. */
bool digest_of_disk(struct digest *d, const struct digest_question *q, int disk, uint8_t *data);

#endif
