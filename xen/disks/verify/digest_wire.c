/* Questions and digests each fill a sector, and their numbers are little-endian. See digest.h. */
#include <string.h>

#include "peer/base/bytes.h"
#include "xen/disks/verify/digest.h"

/* Where the fields begin. */
enum { AT = 0, LENGTH = 8, DISTRUSTS = 12, KEY = 13 };
enum { IS_DIGEST = 0, UNREADABLE = 1, HASHES = 3 };

_Static_assert(HASHES + DIGEST_PARTS * DISK_HASH <= DISK_SECTOR, "a digest fits into a sector");

uint32_t digest_part_bytes(const struct digest_question *q)
{
    return q->length > DIGEST_CHUNK ? DIGEST_CHUNK : DISK_BLOCK;
}

uint16_t digest_differences(const struct digest *a, const struct digest *b)
{
    unsigned parts = a->unreadable | b->unreadable;

    for (unsigned i = 0; i < DIGEST_PARTS; i++)
        if (memcmp(a->of[i], b->of[i], DISK_HASH) != 0)
            parts |= 1U << i;
    return (uint16_t)parts;
}

void digest_question_encode(const struct digest_question *q, uint8_t out[DISK_SECTOR])
{
    memset(out, 0, DISK_SECTOR);
    put_le(out + AT, sizeof q->at, q->at);
    put_le(out + LENGTH, sizeof q->length, q->length);
    out[DISTRUSTS] = q->distrusts;
    memcpy(out + KEY, q->key, DISK_KEY);
}

bool digest_question_decode(struct digest_question *q, const uint8_t data[DISK_SECTOR],
                            uint64_t disk_bytes)
{
    q->at = get_le(data + AT, sizeof q->at);
    q->length = get_le32(data + LENGTH);
    q->distrusts = data[DISTRUSTS];
    memcpy(q->key, data + KEY, DISK_KEY);

    bool is_aligned = q->at % DISK_BLOCK == 0 && q->length % DISK_SECTOR == 0;
    bool is_inside = q->at < disk_bytes && q->length <= disk_bytes - q->at;
    return is_aligned && is_inside && q->length > 0 && q->length <= DIGEST_SPAN;
}

void digest_encode(const struct digest *d, uint8_t out[DISK_SECTOR])
{
    memset(out, 0, DISK_SECTOR);
    out[IS_DIGEST] = 1;
    put_le(out + UNREADABLE, sizeof d->unreadable, d->unreadable);
    memcpy(out + HASHES, d->of, sizeof d->of);
}

bool digest_decode(struct digest *d, const uint8_t data[DISK_SECTOR])
{
    d->unreadable = (uint16_t)get_le(data + UNREADABLE, sizeof d->unreadable);
    memcpy(d->of, data + HASHES, sizeof d->of);
    return data[IS_DIGEST] == 1;
}
