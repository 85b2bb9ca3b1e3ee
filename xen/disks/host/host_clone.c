/* The drafts of a restore that are clones of disks in the pool. See host_set.h. They are of one
 * instant, and share all blocks with their origins. */
#include "peer/base/fail.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/host/host_set.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/freeze.h"
#include "xen/disks/store/store_restore.h"

static bool has_origin(const struct disk_of_set *k)
{
    return !vi_id_is_zero(&k->origin);
}

/* ---- in the loop's thread */

bool disk_is_being_cloned(const struct disk_host *h, const struct vi_id *id)
{
    for (const struct disk_set_work *w = h->sets; w; w = w->next)
        for (unsigned i = 0; w->clones && i < w->set.n; i++)
            if (vi_id_equal(&w->set.disk[i].origin, id))
                return true;
    return false;
}

/* Whatever else may suspend its device is in the way. */
static bool is_busy(struct disk_host *h, const struct vi_id *id)
{
    const struct disk_way *way = disk_way_of_source(h, id);
    bool is_copied = way && (!way->standby || !way->held || disk_way_of_successor(h, id));

    return is_copied || disk_in_set(h, id, false) || disk_being_made(h, id);
}

bool clones_await_round(struct disk_set_work *w, void (*go)(struct disk_job *j))
{
    bool waits = false;

    for (const struct disk_of_set *k = w->set.disk; k < w->set.disk + w->set.n && !waits; k++) {
        w->job->id = k->origin;
        waits = has_origin(k) && rounds_delay(w->job, go);
    }
    w->job->id = (struct vi_id){0};
    return waits;
}

void clones_admit(struct disk_set_work *w)
{
    bool has_any = false;

    for (const struct disk_of_set *k = w->set.disk; k < w->set.disk + w->set.n; k++) {
        has_any |= has_origin(k);
        if (has_origin(k) && is_busy(w->job->host, &k->origin))
            disk_job_fail(w->job, VI_ESTATE,
                          "a disk of the original is being copied: try again later");
    }
    w->clones = has_any && !w->job->err;
}

/* ---- in the job's thread */

/* Writes past the device can't be frozen. */
static int find_device(struct disk_host *h, const struct vi_id *id, char name[DISK_NAME], char *why)
{
    const struct disk_record *r = disk_store_find(h->store, id);
    char path[DISK_PATH], below[DISK_PATH];
    struct disk_user user;

    if (!r || r->kind != DISK_TRUE)
        return vi_fail(VI_ESTATE, why, DISK_WHY, "a disk of the original has left this host");
    if (h->users &&
        h->users->find(disk_store_outside(h->store, r).path, &user, why, DISK_WHY) != VI_ENOTFOUND)
        return vi_fail(VI_ESTATE, why, DISK_WHY, "a guest uses the volume of %s directly", r->name);

    disk_device_name(r->name, name);
    return disk_store_device(h->store, id, path, below, why, DISK_WHY);
}

static int prepare(struct disk_set_work *w, char devices[][DISK_NAME], unsigned *n, char *why)
{
    struct disk_host *h = w->job->host;
    int err = 0;

    disk_turn_begin(h, w->job);
    for (const struct disk_of_set *k = w->set.disk; k < w->set.disk + w->set.n && !err; k++)
        if (has_origin(k))
            err = find_device(h, &k->origin, devices[(*n)++], why);
    if (!err)
        err = disk_store_reserve_clones(h->store, &w->set, w->made, why, DISK_WHY);
    disk_turn_end(h);
    return err;
}

static int clone_each(struct disk_set_work *w, struct freeze *f, char *why)
{
    struct disk_host *h = w->job->host;
    bool is_frozen = f->watchdog;
    int err = 0;

    disk_turn_begin(h, w->job);
    for (unsigned i = 0; i < w->set.n && !err; i++) {
        if (!has_origin(&w->set.disk[i]))
            continue;
        err = disk_store_clone_into(h->store, &w->made[i], &w->set.disk[i].origin, why, DISK_WHY);
        if (!err && is_frozen && !freeze_thaw_next(f))
            err = vi_fail(VI_ETIMEDOUT, why, DISK_WHY, "the original went on too early: try again");
    }
    freeze_end(f);

    const struct pool_budget b = disk_store_pool(h->store);
    if (!err && b.reserved > b.limit)
        err = vi_fail(VI_EFULL, why, DISK_WHY, "its space in `disk-pool` was taken meanwhile");
    disk_turn_end(h);
    return err;
}

/* LVM itself takes a single volume at one instant. Simulated guests wait while `clones` is set. */
void clones_make(struct disk_set_work *w)
{
    char devices[BACKUP_DISKS_MAX][DISK_NAME], why[DISK_WHY] = "";
    struct freeze f = {.devices = devices};
    if (!w->clones)
        return;

    for (unsigned i = 0; i < w->set.n; i++)
        disk_verify_await(w->job->host, &w->set.disk[i].origin);

    int err = w->job->err ? w->job->err : prepare(w, devices, &f.n, why);
    if (!err && f.n > 1 && w->job->host->devices->are_blocks)
        err = freeze_begin(&f, why, sizeof why);
    if (!err)
        err = clone_each(w, &f, why);
    freeze_end(&f);

    w->clones = false;
    if (err)
        disk_job_fail(w->job, err, "%s", why);
}
