/* See point.h. */
#include "xen/disks/point.h"

/* clang-format off */
const struct codec disk_point_codec = CODEC(disk_point, POINT_RECORD_MAX, F_TUPLE(
    F_VERSION(1),
    F_BYTES(disk_point, id),
    F_BYTES(disk_point, replica),
    F_BYTES(disk_point, env),
    F_UINT(disk_point, number, INT64_MAX),
    F_UINT(disk_point, taken, INT64_MAX),
    F_BOOL(disk_point, is_whole),
    F_BOOL(disk_point, is_damaged),
    F_UINT(disk_point, way, POINT_WAYS - 1),
    F_ANY(disk_point, figures.compared),
    F_ANY(disk_point, figures.verified),
    F_ANY(disk_point, figures.sent),
    F_ANY(disk_point, figures.repaired),
    F_LIST(disk_point, disk, n, F_TUPLE(
        F_BYTES(disk_point, disk[0].id),
        F_BYTES(disk_point, disk[0].base),
        F_RANGE(disk_point, disk[0].sectors, 1, DISK_SECTORS_MAX),
        F_RANGE(disk_point, disk[0].sector_size, DISK_SECTOR, DISK_SECTOR_MAX),
        F_UINT(disk_point, disk[0].used, INT64_MAX / DISK_SECTOR),
        F_BOOL(disk_point, disk[0].is_estimate),
        F_UINT(disk_point, disk[0].verified_to, DISK_SECTORS_MAX))),
    F_OPTIONAL(F_ANY(disk_point, note_revision)),
    F_LATER));

const struct codec point_note_codec = CODEC(point_note, CODEC_UNBOUNDED, F_TUPLE(
    F_BYTES(point_note, point),
    F_RANGE(point_note, revision, 1, UINT32_MAX),
    F_BIN(point_note, bytes, len)));

const struct codec point_order_codec = CODEC(point_order, CODEC_UNBOUNDED, F_TUPLE(
    F_UINT(point_order, verb, POINT_REMOVE),
    F_BYTES(point_order, receiver),
    F_BYTES(point_order, id),
    F_BYTES(point_order, replica),
    F_BYTES(point_order, env),
    F_ANY(point_order, quota),
    F_ANY(point_order, verify_parts)));
/* clang-format on */

static const struct {
    const char *name, *reason;
} ways[POINT_WAYS] = {
    [POINT_BY_CHANGES] = {"changes", NULL},
    [POINT_FIRST] = {"first", "it was the first round of a disk"},
    [POINT_NO_POOL] = {"no-pool", "a disk isn't in its host's `disk-pool`"},
    [POINT_NO_BASE] = {"no-base", "its host had no sound snapshot of the last point, as after a "
                                  "failover, a lack of space or a storage failure"},
    [POINT_NO_DELTA] = {"no-delta", "thin_delta is missing or has failed on one of the hosts"},
    [POINT_NO_SNAPSHOT] = {"no-snapshot", "its host's `disk-pool` had no unreserved space for a "
                                          "snapshot, or LVM refused one"},
};

const char *point_way_name(enum point_way way)
{
    return ways[way].name;
}

const char *point_way_reason(enum point_way way)
{
    return ways[way].reason;
}

uint64_t point_used(const struct disk_point *p)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < p->n; i++)
        sum += p->disk[i].used;
    return sum;
}

const struct point_disk *point_disk_of(const struct disk_point *p, const struct vi_id *disk)
{
    for (unsigned i = 0; i < p->n; i++)
        if (vi_id_equal(&p->disk[i].id, disk))
            return &p->disk[i];
    return NULL;
}
