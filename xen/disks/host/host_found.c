/* The disks that guests use directly. See host.h.
 *
 * Such a disk is only noted in memory, so nothing is changed about a guest that is never moved. It
 * gets a record when its guest is described. */
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/log.h"
#include "xen/disks/host/host_internal.h"
#include "xen/disks/internal.h"

#define KEPT_UNUSED (30 * VI_SEC) /* a guest may be described before it is listed */

/* Call these two with the lock. */
static struct disk_found *found_of(struct disk_host *h, const struct vi_id *id)
{
    for (unsigned i = 0; i < h->n_found; i++)
        if (vi_id_equal(&h->found[i].record.id, id))
            return &h->found[i];
    return NULL;
}

static void drop(struct disk_host *h, struct disk_found *f)
{
    if (f)
        *f = h->found[--h->n_found];
}

bool disk_found_get(struct disk_host *h, const struct vi_id *id, struct disk_record *out)
{
    pthread_mutex_lock(&h->lock);
    const struct disk_found *f = found_of(h, id);
    if (f)
        *out = f->record;
    pthread_mutex_unlock(&h->lock);
    return f != NULL;
}

void disk_found_forget(struct disk_host *h, const struct vi_id *id)
{
    pthread_mutex_lock(&h->lock);
    drop(h, found_of(h, id));
    pthread_mutex_unlock(&h->lock);
}

/* ---- meeting one */

/* An adopted device may be known by another of its names. */
static bool is_at(const struct disk_record *r, const struct disk_home *home, const struct stat *st)
{
    struct stat other;

    if (!strcmp(r->below, home->path))
        return true;
    return st && r->below[0] && r->home.kind == HOME_NONE && !stat(r->below, &other) &&
           disk_is_same(st, &other);
}

/* Fills in the id and the name. Call it with the lock. */
static void identify(struct disk_host *h, struct disk_record *r, const struct stat *st,
                     struct disk_record *known)
{
    for (unsigned i = 0; i < h->n_found; i++)
        if (!strcmp(h->found[i].record.below, r->below))
            r->id = h->found[i].record.id;
    for (unsigned i = 0; i < h->n_seen; i++)
        if (is_at(&h->seen[i].record, &r->home, st) || !strcmp(h->seen[i].volume.path, r->below)) {
            *known = h->seen[i].record;
            r->id = known->id;
        }

    if (vi_id_is_zero(&r->id))
        randombytes_buf(r->id.b, sizeof r->id.b);
    disk_name_of_home(&r->home, r->name);
}

static bool judge_known(const struct disk_record *known, const struct disk_home *home,
                        const char *vdev, struct obstacles *o)
{
    char remedy[DISK_OLD_ADVICE] = "shut the guest down";

    if (known->kind == DISK_OLD)
        disk_old_advice(known, remedy);
    else if (known->kind == DISK_TRUE)
        snprintf(remedy, sizeof remedy, "if it is another disk by now, `violin disk remove %s`",
                 known->name);
    if (known->kind != DISK_TRUE)
        obstacles_add(o, remedy, "disk %s is on %s, which isn't the primary copy of %s", vdev,
                      home->path, known->name);
    else if (!known->below[0])
        obstacles_add(o, "start the guest on the device that `violin disk show` names",
                      "disk %s is on the pool's volume of %s", vdev, known->name);
    else if (known->home.kind == HOME_NONE && home->kind == HOME_QCOW2)
        obstacles_add(o, remedy, "disk %s is qcow2, but was adopted as raw", vdev);
    else
        return true;
    return false;
}

static bool judge_place(struct disk_host *h, const struct disk_home *home, const char *vdev,
                        struct obstacles *o)
{
    struct home_entries entries;
    char entry[DISK_PATH], remedy[OBSTACLE_PART];

    disk_host_entries(h, &entries);
    home_entry(home, entry);
    snprintf(remedy, sizeof remedy, "give the folders up to %s to root, and `chmod go-w` them",
             entry);

    int err = home_allowed(home, &entries);
    if (err == VI_EREFUSED)
        obstacles_add(o, remedy, "disk %s is in a folder that others than root may write to", vdev);
    else if (err)
        obstacles_allow(o, "disk-adopt", entry,
                        "disk %s (%s) may not be copied; if all hosts share it, use `disk-shared` "
                        "instead",
                        vdev, home->path);
    return !err;
}

/* A file that can't be measured yet is measured again when its guest is described. */
static bool judge_size(struct disk_record *r, const char *vdev, struct obstacles *o)
{
    uint64_t used;
    int err = home_measure(r->home.kind, r->below, &r->sectors, &used);

    if (err == VI_EINVAL)
        obstacles_add(o, NULL, "disk %s isn't in the format that its guest's file says", vdev);
    else if (r->sectors > DISK_SECTORS_MAX)
        obstacles_add(o, "put it on shared storage", "disk %s is larger than 64 TiB", vdev);
    return err != VI_EINVAL && r->sectors <= DISK_SECTORS_MAX;
}

static bool remember(struct disk_host *h, const struct disk_record *r)
{
    pthread_mutex_lock(&h->lock);
    struct disk_found *f = found_of(h, &r->id);
    if (!f && h->n_found < DISKS_MAX)
        f = &h->found[h->n_found++];
    if (f)
        *f = (struct disk_found){*r, vi_clock_boottime()};
    pthread_mutex_unlock(&h->lock);
    return f != NULL;
}

bool disk_host_meet(struct disks *s, const char *path, bool qcow2, const char *vdev,
                    struct vi_id *id, struct obstacles *o)
{
    struct disk_host *h = (struct disk_host *)s;
    struct disk_record r = {.kind = DISK_TRUE, .generation = 1}, known = {.kind = DISK_TRUE};
    struct stat st;

    if (!home_of_path(&r.home, path, qcow2)) {
        obstacles_add(o, "give it a plain path of at most 100 characters",
                      "disk %s is neither a volume nor a %s file that Violin can name", vdev,
                      qcow2 ? "qcow2" : "raw");
        return false;
    }
    memcpy(r.below, r.home.path, sizeof r.below);
    bool exists = !stat(r.below, &st);

    pthread_mutex_lock(&h->lock);
    identify(h, &r, exists ? &st : NULL, &known);
    pthread_mutex_unlock(&h->lock);

    if (known.name[0]) {
        foreign_note(disk_store_foreign(h->store), &known.id);
        disk_ways_check_foreign(h);
    }

    bool moves =
        known.name[0] ? judge_known(&known, &r.home, vdev, o) : judge_place(h, &r.home, vdev, o);
    if (!judge_size(&r, vdev, o) || !moves)
        return false;
    *id = r.id;
    if (remember(h, &r))
        return true;
    obstacles_add(o, NULL, "this host has more than %d disks", DISKS_MAX);
    return false;
}

void disk_found_guests(struct disk_host *h, const struct hv_guest *guests, unsigned n)
{
    vi_time now = vi_clock_boottime();

    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < n; i++)
        for (unsigned k = 0; k < guests[i].n_disks; k++) {
            struct disk_found *f = found_of(h, &guests[i].disks[k].id);
            if (f)
                f->used_at = now;
        }
    for (unsigned i = h->n_found; i-- > 0;)
        if (now - h->found[i].used_at > KEPT_UNUSED)
            drop(h, &h->found[i]);
    pthread_mutex_unlock(&h->lock);
}

/* ---- in the store's thread */

static void keep_work(struct disk_job *j)
{
    struct disk_record r;

    if (disk_found_get(j->host, &j->id, &r))
        j->err = disk_store_note(j->host->store, &r, j->why, sizeof j->why);
}

static void on_kept(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err && err != VI_ECANCELED)
        vi_log(VI_LOG_WARN, "disk", "%s", detail);
}

void disk_host_keep(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;
    struct disk_record r;
    struct disk_job *j;
    int err;

    if (!disk_found_get(h, id, &r) || !(j = disk_job_new(h, on_kept, NULL, &err)))
        return;
    j->id = *id;
    disk_job_submit(j, keep_work, NULL);
}

static struct disk_info *listed_as(struct disk_job *j, const struct disk_record *r)
{
    for (unsigned i = 0; i < j->n; i++)
        if (vi_id_equal(&j->list[i].record.id, &r->id))
            return &j->list[i];
    if (j->n == DISKS_MAX || !r->sectors)
        return NULL;
    j->list[j->n] = (struct disk_info){.record = *r};
    return &j->list[j->n++];
}

/* A device that is left from an earlier start has the former size. */
static void follow_size(struct disk_host *h, const struct disk_record *is,
                        const struct disk_record *found)
{
    char why[DISK_WHY];

    if (is->sectors == found->sectors || h->turns.passing)
        return;
    (void)disk_store_note(h->store, found, why, sizeof why);
    disk_host_lost_device(h, &is->id);
}

void disk_found_list(struct disk_job *j)
{
    struct disk_host *h = j->host;

    for (unsigned i = 0;; i++) {
        pthread_mutex_lock(&h->lock);
        struct disk_record r = i < h->n_found ? h->found[i].record : (struct disk_record){0};
        pthread_mutex_unlock(&h->lock);
        if (vi_id_is_zero(&r.id))
            return;

        struct disk_info *d = listed_as(j, &r);
        if (!d || d->record.kind != DISK_TRUE)
            continue;
        if (!d->busy && d->hold == DISK_FREE && disk_store_find(h->store, &r.id))
            follow_size(h, &d->record, &r);
        d->direct = d->busy = true;
    }
}
