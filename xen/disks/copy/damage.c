/* The list of a disk's sectors that can't be read. See disk.h. Pure. */
#include <string.h>

#include "xen/disks/disk.h"

static uint64_t end_of(const struct disk_range *r)
{
    return r->first + r->sectors;
}

static uint64_t sectors_of(const struct disk_damage *d)
{
    uint64_t sectors = 0;
    for (unsigned i = 0; i < d->n; i++)
        sectors += d->unreadable[i].sectors;
    return sectors;
}

bool disk_damage_add(struct disk_damage *d, uint64_t first, uint64_t sectors)
{
    struct disk_range *r = d->unreadable;
    uint64_t end = first + sectors;
    unsigned from = 0, to;

    /* The new range replaces those from `from` to before `to`, which it touches. */
    while (from < d->n && end_of(&r[from]) < first)
        from++;
    for (to = from; to < d->n && r[to].first <= end; to++) {
        first = r[to].first < first ? r[to].first : first;
        end = end_of(&r[to]) > end ? end_of(&r[to]) : end;
    }
    if (from == to && d->n == DISK_LOST_RANGES_MAX)
        return false;

    memmove(r + from + 1, r + to, (d->n - to) * sizeof *r);
    r[from] = (struct disk_range){.first = first, .sectors = end - first};
    d->n = d->n + 1 - (to - from);
    return sectors_of(d) <= DISK_LOST_SECTORS_MAX;
}
