/* See backup_wire.h. A head has kind and disk in 2 bytes each, the length in 4 and the offset in 8,
 * all big-endian. */
#include "xen/disks/backup_wire.h"

#include <endian.h>
#include <string.h>

#include "peer/base/err.h"

struct head {
    uint16_t kind, disk;
    uint32_t length;
    uint64_t offset;
};
_Static_assert(sizeof(struct head) == BACKUP_HEAD, "a head has no padding");

void backup_record_encode(uint8_t out[BACKUP_HEAD], const struct backup_record *r)
{
    const struct head h = {htobe16((uint16_t)r->kind), htobe16((uint16_t)r->disk),
                           htobe32(r->length), htobe64(r->offset)};
    memcpy(out, &h, sizeof h);
}

static bool fits_disk(const struct backup_record *r, uint64_t sectors)
{
    uint64_t size = sectors * DISK_SECTOR;
    if (r->kind == BACKUP_DISK)
        return r->offset == size && disk_sector_size_ok(r->length, sectors);
    if (r->kind == BACKUP_DATA && r->length > BACKUP_DATA_MAX)
        return false;
    return r->offset <= size && r->length <= size - r->offset &&
           (r->length == 0) == (r->kind == BACKUP_SEARCHED);
}

int backup_record_decode(struct backup_record *r, const uint8_t data[BACKUP_HEAD],
                         const uint64_t *sectors, unsigned n)
{
    struct head h;
    memcpy(&h, data, sizeof h);
    if (be16toh(h.kind) > BACKUP_DONE)
        return VI_EPROTO;

    *r = (struct backup_record){(enum backup_kind)be16toh(h.kind), be16toh(h.disk),
                                be32toh(h.length), be64toh(h.offset)};
    if (r->kind == BACKUP_FAILED || r->kind == BACKUP_DONE)
        return r->length <= (r->kind == BACKUP_FAILED ? BACKUP_TEXT_MAX : 0) ? 0 : VI_EPROTO;
    return r->disk < n && fits_disk(r, sectors[r->disk]) ? 0 : VI_EPROTO;
}

size_t backup_record_bytes(const struct backup_record *r)
{
    return r->kind == BACKUP_DATA || r->kind == BACKUP_FAILED ? r->length : 0;
}

uint32_t backup_grain(uint64_t sectors)
{
    uint32_t grain = DISK_SECTOR_MAX;
    while ((uint64_t)grain * BACKUP_GRAINS_MAX < sectors * DISK_SECTOR)
        grain *= 2;
    return grain;
}
