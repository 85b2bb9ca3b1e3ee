/* See wire.h. A head has kind and way in 2 bytes each, the length in 4 and the offset in 8, all
 * big-endian. */
#include "xen/disks/host/points/wire.h"

#include <endian.h>
#include <string.h>
#include <sys/param.h>

#include "peer/base/err.h"

struct head {
    uint16_t kind, way;
    uint32_t length;
    uint64_t offset;
};

_Static_assert(sizeof(struct head) == ROUND_HEAD, "a head has no padding");

void round_record_encode(uint8_t out[ROUND_HEAD], const struct round_record *r)
{
    const struct head h = {.kind = htobe16((uint16_t)r->kind),
                           .way = htobe16((uint16_t)r->way),
                           .length = htobe32(r->length),
                           .offset = htobe64(r->offset)};

    memcpy(out, &h, sizeof h);
}

/* It consists of whole blocks, except at the disk's end. */
static bool is_range(const struct round_record *r, uint64_t size, uint32_t most)
{
    if (!r->length || r->length > most || r->offset >= size || r->length > size - r->offset)
        return false;
    return r->offset % DISK_BLOCK == 0 &&
           (r->length % DISK_BLOCK == 0 || r->offset + r->length == size);
}

static bool is_valid(const struct round_record *r, uint64_t sectors)
{
    switch (r->kind) {
    case ROUND_BASES: return r->length <= ROUND_BASES_MAX;
    case ROUND_CHANGED: return is_range(r, sectors * DISK_SECTOR, ROUND_RANGE_MAX);
    case ROUND_DISK: return r->offset <= ROUND_BASES_MAX && disk_sector_size_ok(r->length, sectors);
    case ROUND_HASHES:
    case ROUND_BLANK:
    case ROUND_ANSWER: return is_range(r, sectors * DISK_SECTOR, ROUND_PIECE);
    case ROUND_FAILED: return r->length <= BACKUP_TEXT_MAX;
    default: return !r->length && !r->offset;
    }
}

int round_record_decode(struct round_record *r, const uint8_t data[ROUND_HEAD], uint64_t sectors)
{
    struct head h;

    memcpy(&h, data, sizeof h);
    if (be16toh(h.kind) > ROUND_FAILED || be16toh(h.way) >= POINT_WAYS)
        return VI_EPROTO;

    *r = (struct round_record){.kind = (enum round_kind)be16toh(h.kind),
                               .way = (enum point_way)be16toh(h.way),
                               .length = be32toh(h.length),
                               .offset = be64toh(h.offset)};
    return is_valid(r, sectors) ? 0 : VI_EPROTO;
}

size_t round_record_brings(const struct round_record *r)
{
    switch (r->kind) {
    case ROUND_KEY: return DISK_KEY;
    case ROUND_BASES: return (size_t)r->length * VI_ID_SIZE;
    case ROUND_HASHES: return round_blocks(r->length) * DISK_HASH;
    case ROUND_ANSWER: return round_blocks(r->length);
    case ROUND_WHOLE: return VI_ID_SIZE;
    case ROUND_FAILED: return r->length;
    default: return 0;
    }
}

/* ---- blocks */

size_t round_blocks(size_t len)
{
    return howmany(len, DISK_BLOCK);
}

void round_hash(const struct disk_hasher *h, const uint8_t *data, size_t len, uint8_t *hashes)
{
    for (size_t at = 0; at < len; at += DISK_BLOCK, hashes += DISK_HASH)
        disk_hash(h, hashes, data + at, MIN(len - at, DISK_BLOCK));
}

static enum round_block state_of(const struct disk_hasher *h, const uint8_t *block, size_t len,
                                 const uint8_t *theirs)
{
    uint8_t ours[DISK_HASH];

    if (!theirs)
        return vi_all_zeros(block, len) ? BLOCK_EQUAL : BLOCK_DATA;

    disk_hash(h, ours, block, len);
    if (!memcmp(ours, theirs, DISK_HASH))
        return BLOCK_EQUAL;
    return vi_all_zeros(block, len) ? BLOCK_ZEROS : BLOCK_DATA;
}

void round_compare(const struct disk_hasher *h, const uint8_t *data, size_t len,
                   const uint8_t *theirs, uint8_t *states)
{
    for (size_t i = 0, at = 0; at < len; i++, at += DISK_BLOCK)
        states[i] = (uint8_t)state_of(h, data + at, MIN(len - at, DISK_BLOCK),
                                      theirs ? theirs + i * DISK_HASH : NULL);
}

size_t round_run(const uint8_t *states, size_t len, size_t at)
{
    size_t end = at;

    while (end < len && states[end / DISK_BLOCK] == states[at / DISK_BLOCK])
        end += DISK_BLOCK;
    return MIN(end, len) - at;
}
