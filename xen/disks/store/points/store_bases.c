/* See store_bases.h. */
#include "xen/disks/store/points/store_bases.h"

#include "xen/disks/store/store_history.h"
#include "xen/disks/store/store_internal.h"

#define WHY  256
#define KEPT (31 * 24 * VI_HOUR)

static bool is_base_of(const struct disk_snap *snap, const struct vi_id *disk)
{
    return snap_is_base(snap) && vi_id_equal(&snap->disk, disk);
}

static void drop(struct disk_store *s, struct disk_snap snap)
{
    char why[WHY];

    (void)disk_snap_remove(s, &snap.disk, &snap.id, why, sizeof why);
}

unsigned disk_bases_count(const struct disk_store *s, const struct vi_id *disk)
{
    unsigned n = 0;

    for (unsigned i = 0; i < s->n_snaps; i++)
        n += is_base_of(&s->snaps[i].is, disk);
    return n;
}

const struct disk_snap *disk_base_find(struct disk_store *s, const struct vi_id *disk,
                                       const struct vi_id *receiver, const struct vi_id *id)
{
    const struct disk_snap *snap = disk_snap_find(s, disk, id);
    bool is_its = snap && snap_is_base(snap) && vi_id_equal(&snap->guest, receiver);

    return is_its && disk_history_confirm(s, snap) ? snap : NULL;
}

void disk_bases_keep_only(struct disk_store *s, const struct vi_id *disk,
                          const struct vi_id *receiver, const struct vi_id *id)
{
    for (unsigned i = s->n_snaps; i-- > 0;) {
        const struct disk_snap *snap = &s->snaps[i].is;

        if (is_base_of(snap, disk) && vi_id_equal(&snap->guest, receiver) &&
            !vi_id_equal(&snap->id, id))
            drop(s, *snap);
    }
}

void disk_bases_make_place(struct disk_store *s, const struct vi_id *disk)
{
    unsigned newer = 0;

    for (unsigned i = s->n_snaps; i-- > 0;)
        if (is_base_of(&s->snaps[i].is, disk) && ++newer >= SNAP_BASES)
            drop(s, s->snaps[i].is);
}

void disk_bases_expire(struct disk_store *s)
{
    vi_time now = vi_clock_wall();

    for (unsigned i = s->n_snaps; i-- > 0;)
        if (snap_is_base(&s->snaps[i].is) && now - (vi_time)s->snaps[i].is.taken > KEPT)
            drop(s, s->snaps[i].is);
}
