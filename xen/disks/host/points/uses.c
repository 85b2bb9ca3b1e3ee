/* What a backup and a restore do otherwise if their disks are a point's. See points.h. */
#include <string.h>

#include "peer/base/log.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/store/store_history.h"

static bool open_volume(struct disk_set_work *w, unsigned i)
{
    const struct disk_store *s = w->job->host->store;
    struct disk_saving *k = &w->saving[i];
    struct point_volume v;
    char why[DISK_WHY];
    int err = disk_point_select(s, &w->set, i, &v, why, sizeof why);

    if (err)
        return disk_job_fail(w->job, err, "%s", why);

    memcpy(k->name, w->set.disk[i].name, sizeof k->name);
    memcpy(k->snapshot.room, disk_point_path(s, v).path, sizeof k->snapshot.room);
    k->sector_size = v.point->is.disk[v.place].sector_size;
    k->file = zeros_open_holes(k->snapshot.room, NULL);
    k->snapshot.fd = disk_open_direct(k->snapshot.room);
    return k->snapshot.fd >= 0 || disk_job_fail(w->job, VI_EIO, "the point can't be opened");
}

void point_backup_begin(struct disk_set_work *w)
{
    w->thin = true;
    w->is_detached = true;
    if ((w->point = disk_point_find(w->job->host->store, &w->set.point)))
        w->point->pins++;

    for (unsigned i = 0; i < w->set.n && open_volume(w, i); i++)
        ;
}

void point_backup_end(struct disk_set_work *w)
{
    if (w->point)
        w->point->pins--;
}

/* A later round has found damage, which this point may have, too. */
static bool was_repaired_later(const struct disk_store *s, const struct store_point *point)
{
    for (const struct store_point *p = disk_points(s); p != point; p = p->next)
        if (p->is.figures.repaired && vi_id_equal(&p->is.replica, &point->is.replica))
            return true;
    return false;
}

void point_restored(struct disk_set_work *w)
{
    struct disk_store *s = w->job->host->store;
    struct point_volume v;
    char why[DISK_WHY];

    for (unsigned i = 0; i < w->set.n && !w->is_changed; i++) {
        if (disk_point_select(s, &w->set, i, &v, why, sizeof why))
            continue;

        const struct point_disk *k = &v.point->is.disk[v.place];
        struct disk_snap common = {.disk = k->id, .id = k->base, .sectors = k->sectors};
        bool is_same_disk = vi_id_equal(&k->id, &w->set.disk[i].id) && !vi_id_is_zero(&k->base);
        bool is_proven = disk_point_check(s, v) == POINT_SOUND && !was_repaired_later(s, v.point);

        if (is_same_disk && is_proven && disk_history_take(s, &common, false, why, sizeof why))
            vi_log(VI_LOG_INFO, "disk", "a migration of %s to its former host compares hashes: %s",
                   w->set.disk[i].name, why);
    }
}
