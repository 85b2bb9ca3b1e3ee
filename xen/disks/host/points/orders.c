/* The daemon's orders about points, their list, and how much space they use. See points.h. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/store/points/store_bases.h"
#include "xen/disks/store/points/store_catalog.h"

/* ---- measuring */

static void add_sectors(void *sum, struct disk_range r)
{
    *(uint64_t *)sum += r.sectors;
}

/* Call it in a turn, which it gives up meanwhile. After a failure the estimate stays. */
static void measure(struct disk_host *h, struct point_volume v)
{
    const struct point_volume before = disk_point_before(v);
    const struct disk_file volume = disk_point_path(h->store, v);
    const struct disk_file base = disk_point_path(h->store, before.point ? before : v);
    struct store_point *other = before.point ? before.point : v.point;
    uint64_t sectors = 0;
    const struct delta d = {.base = before.point ? base.path : NULL,
                            .volume = volume.path,
                            .only_mapped = true,
                            .folder = h->folder,
                            .socket = -1,
                            .visit = add_sectors,
                            .arg = &sectors};
    char why[DISK_WHY];

    v.point->pins++;
    other->pins++;
    disk_turn_end(h);
    int err = disk_store_changes(h->store, &d, why, sizeof why);
    disk_turn_begin(h, NULL);
    v.point->pins--;
    other->pins--;
    if (err)
        return;

    v.point->is.disk[v.place].used = sectors;
    v.point->is.disk[v.place].is_estimate = false;
    (void)disk_point_save(h->store, v.point);
}

static void measure_replica(struct disk_host *h, const struct vi_id *replica)
{
    for (struct store_point *p = disk_points(h->store); p; p = p->next)
        for (unsigned i = 0; vi_id_equal(&p->is.replica, replica) && i < p->is.n; i++)
            if (p->is.disk[i].is_estimate)
                measure(h, (struct point_volume){p, i});
}

void points_measure(struct disk_host *h, const struct vi_id *replica)
{
    disk_turn_begin(h, NULL);
    measure_replica(h, replica);
    disk_turn_end(h);
}

/* ---- orders */

static void remove_point(struct disk_job *j)
{
    disk_turn_begin(j->host, NULL);
    struct store_point *p = disk_point_find(j->host->store, &j->id);

    if (p) {
        const struct vi_id replica = p->is.replica;

        if (!(j->err = disk_point_remove(j->host->store, p, j->why, DISK_WHY)))
            measure_replica(j->host, &replica);
    }
    disk_turn_end(j->host);
}

static void forget_bases(struct disk_job *j)
{
    disk_bases_keep_only(j->host->store, &j->id, &j->handover, &(struct vi_id){0});
}

int disk_point_order(struct disks *s, const struct point_order *o, const struct disk_set *set,
                     int fd, disks_progress *progress, hv_done *done, void *arg)
{
    int err;

    if (o->verb == POINT_SEND)
        return backup_begin_round(s, &o->receiver, set, fd, progress, done, arg);
    if (o->verb == POINT_RECEIVE)
        return round_receive((struct disk_host *)s, o, set, fd, progress, done, arg);

    struct disk_job *j = disk_job_of(s, &o->receiver, &o->id, done, arg, &err);
    if (j && o->verb == POINT_REMOVE)
        disk_job_apart(j, remove_point, NULL);
    else if (j)
        disk_job_submit(j, forget_bases, NULL);
    return err;
}

/* ---- the list */

struct listing {
    disks_points_done *done;
    void *arg;
    unsigned n;
    struct disk_point *points;
};

static bool is_damaged(const struct disk_store *s, struct store_point *p)
{
    for (unsigned i = 0; p->is.is_whole && i < p->is.n; i++)
        if (disk_point_check(s, (struct point_volume){p, i}) == POINT_DAMAGED)
            return true;
    return false;
}

/* The job's id is that of a replica, or zero for all. */
static bool is_listed(const struct disk_job *j, const struct store_point *p)
{
    return vi_id_is_zero(&j->id) || vi_id_equal(&j->id, &p->is.replica);
}

static void list_points(struct disk_job *j)
{
    struct disk_store *s = j->host->store;
    struct listing *l = j->arg;
    unsigned n = 0;

    if (vi_id_is_zero(&j->id))
        disk_catalog_review(s);
    for (const struct store_point *p = disk_points(s); p; p = p->next)
        n += is_listed(j, p);
    if (!(l->points = calloc(n + 1, sizeof *l->points))) {
        j->err = vi_fail(VI_ENOMEM, j->why, DISK_WHY, "out of memory");
        return;
    }

    for (struct store_point *p = disk_points(s); p; p = p->next) {
        if (!is_listed(j, p))
            continue;
        l->points[l->n] = p->is;
        l->points[l->n].note_revision = disk_catalog_revision(s, p);
        l->points[l->n++].is_damaged = is_damaged(s, p);
    }
}

static void on_listed(void *listing, int err, const char *detail)
{
    struct listing *l = listing;

    l->done(l->arg, err, detail, l->points, l->n);
    free(l->points);
    free(l);
}

int disk_point_list_of(struct disks *s, const struct vi_id *replica, disks_points_done *done,
                       void *arg)
{
    int err = VI_ENOMEM;
    struct listing *l = malloc(sizeof *l);
    struct disk_job *j = l ? disk_job_new((struct disk_host *)s, on_listed, l, &err) : NULL;

    if (!j) {
        free(l);
        return err;
    }

    *l = (struct listing){.done = done, .arg = arg};
    j->id = *replica;
    disk_job_submit(j, list_points, NULL);
    return 0;
}

int disk_point_list(struct disks *s, disks_points_done *done, void *arg)
{
    return disk_point_list_of(s, &(struct vi_id){0}, done, arg);
}
