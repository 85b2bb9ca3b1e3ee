/* A round holds up no migration and no standby. One with thin snapshots needs its disks only while
 * it takes them. Any other ends when they are wanted. See points.h. */
#include "xen/disks/host/points/points.h"

static bool has_disk(const struct disk_set_work *w, const struct vi_id *disk)
{
    for (unsigned i = 0; w->round && i < w->set.n; i++)
        if (vi_id_equal(&w->set.disk[i].id, disk))
            return true;
    return false;
}

static void append(struct disk_job **list, struct disk_job *j)
{
    while (*list)
        list = &(*list)->next;
    j->next = NULL;
    *list = j;
}

bool rounds_delay(struct disk_job *j, void (*go)(struct disk_job *j))
{
    for (struct disk_set_work *w = j->host->sets; w; w = w->next) {
        if (!has_disk(w, &j->id))
            continue;

        w->gives_way = true;
        if (w->round->told != POINT_DETACHED) {
            j->go = go;
            append(&w->round->delayed, j);
            return true;
        }
    }
    return false;
}

void round_release(struct round_source *r)
{
    for (struct disk_job *j; (j = r->delayed);) {
        r->delayed = j->next;
        j->go(j);
    }
}

bool rounds_stop_guest(const struct disk_host *h, const struct vi_id *disk)
{
    for (const struct disk_set_work *w = h->sets; w; w = w->next)
        if (has_disk(w, disk) && w->round->stops_guest && w->round->told == POINT_PREPARES)
            return true;
    return false;
}

void rounds_look(struct disk_host *h)
{
    for (struct disk_set_work *w = h->sets; w; w = w->next) {
        struct round_source *r = w->round;
        if (!r || r->told == r->stage)
            continue;

        r->told = r->stage;
        w->job->progress(w->job->arg, (uint64_t)r->told, POINT_DETACHED, 0);
        if (r->told == POINT_DETACHED)
            round_release(r);
    }
}
