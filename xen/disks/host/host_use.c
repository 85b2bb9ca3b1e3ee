/* Gives a disk to a guest that starts, and back to its operator when that guest has ended. See
 * host.h. */
#include "peer/base/fail.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/written.h"

#define CLAIM_WAIT (2 * VI_SEC)
/* From a claim until Xen opens the device. A boot loader and a large guest's memory come first. */
#define RESERVED   (5 * VI_MIN)
#define IDLE_LEAST VI_SEC /* unless its guest is known to have ended */

/* Call it with the lock. NULL: this host has no such disk. */
static struct disk_seen *seen_of(struct disk_host *h, const struct vi_id *id)
{
    for (unsigned i = 0; i < h->n_seen; i++)
        if (vi_id_equal(&h->seen[i].record.id, id))
            return &h->seen[i];
    return NULL;
}

/* ---- in the store's thread */

/* Rests it once when it has become idle, and again when its device may go. */
static void rest_if_idle(struct disk_host *h, struct disk_seen *d)
{
    bool used = disk_store_used(h->store, &d->record.id);
    vi_time now = vi_clock_boottime();

    pthread_mutex_lock(&h->lock);
    struct disk_use was = d->use;
    if (used || !was.idle_since)
        d->use.idle_since = used ? 0 : now;
    pthread_mutex_unlock(&h->lock);

    bool wanted = was.copied || was.listed || now < was.reserved_until || was.news == NEWS_SAVED ||
                  disk_store_is_saved(h->store, &d->record);
    bool goes = !wanted && disk_is_at_home(&d->record) &&
                (was.ran || (was.idle_since && now - was.idle_since >= IDLE_LEAST));
    if (!used && (goes || !was.idle_since))
        disk_store_rest(h->store, &d->record, !goes);
}

static void forget_missing_device(struct disk_host *h, const struct disk_record *r)
{
    if (!h->devices->exists(r))
        disk_host_lost_device(h, &r->id);
}

static void tend_true(struct disk_host *h, struct disk_seen *d, bool copied)
{
    char why[DISK_WHY];

    (void)disk_store_review(h->store, &d->record, copied, why, sizeof why);
    if (!h->devices->are_blocks || !d->device[0])
        return;
    if (d->record.below[0] || d->volume.path[0])
        rest_if_idle(h, d);
    forget_missing_device(h, &d->record);
}

/* A migration may have taken its device away, which has locked it so far. */
static void tend_standby(struct disk_host *h, const struct disk_record *r, bool served)
{
    struct foreign *f = disk_store_foreign(h->store);
    char bytes[DISK_PATH * 2];

    disk_store_bytes(h->store, r, bytes);
    if (served && foreign_moved(f, &r->id, bytes))
        foreign_note(f, &r->id);
    foreign_lock_out(f, &r->id, served ? bytes : NULL);
}

void disk_uses_tend(struct disk_host *h)
{
    for (struct disk_seen *d = h->seen; d < h->seen + h->n_seen; d++) {
        pthread_mutex_lock(&h->lock);
        bool copied = d->use.copied;
        enum disk_news news = d->use.news;
        d->use.news = NEWS_NONE;
        pthread_mutex_unlock(&h->lock);

        if (news != NEWS_NONE && d->record.kind == DISK_TRUE && disk_is_at_home(&d->record))
            disk_store_set_saved(h->store, &d->record.id, news == NEWS_SAVED);
        if (d->record.kind == DISK_TRUE)
            tend_true(h, d, copied);
        else
            tend_standby(h, &d->record, copied && d->record.kind == DISK_STANDBY);
    }
}

int disk_host_check_source(struct disk_host *h, const struct disk_record *r, bool copied, char *why,
                           size_t cap)
{
    int err = disk_store_review(h->store, r, copied, why, cap);

    if (!err)
        err = disk_store_check_true(h->store, r, why, cap);
    if (!err && !copied)
        err = disk_store_check_size(h->store, r, why, cap);
    forget_missing_device(h, r);
    return err;
}

/* ---- in the loop's thread */

void disk_uses_note_copies(struct disk_host *h)
{
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen; i++)
        h->seen[i].use.copied = disk_way_running(h, &h->seen[i].record.id);
    pthread_mutex_unlock(&h->lock);
}

static void tend_work(struct disk_job *j)
{
    atomic_store(&j->host->tends_soon, false);
    disk_uses_tend(j->host);
}

static void on_tended(void *host, int err, const char *detail)
{
    (void)err;
    (void)detail;
    disk_ways_check_foreign(host);
}

void disk_uses_tend_soon(struct disk_host *h)
{
    struct disk_job *j;
    int err;

    if (atomic_load(&h->tends_soon) || !(j = disk_job_new(h, on_tended, h, &err)))
        return;
    atomic_store(&h->tends_soon, true);
    disk_uses_note_copies(h);
    disk_job_submit(j, tend_work, NULL);
}

/* A guest that reboots is still listed, but no longer runs, when its disks are claimed again. */
static void note_guest(struct disk_host *h, const struct hv_guest *g)
{
    for (unsigned i = 0; i < g->n_disks; i++) {
        struct disk_seen *d =
            g->disks[i].kind == HV_DISK_MOVABLE ? seen_of(h, &g->disks[i].id) : NULL;
        if (!d)
            continue;
        d->use.listed = true;
        if (g->state == HV_RUNNING)
            d->use = (struct disk_use){
                .copied = d->use.copied, .listed = true, .ran = true, .news = NEWS_RUNS};
    }
}

void disk_host_guests(struct disks *s, const struct hv_guest *guests, unsigned n)
{
    struct disk_host *h = (struct disk_host *)s;
    bool was_listed[DISKS_MAX], one_ended = false;

    disk_found_guests(h, guests, n);

    pthread_mutex_lock(&h->lock);
    unsigned n_seen = h->n_seen;
    for (unsigned i = 0; i < n_seen; i++) {
        was_listed[i] = h->seen[i].use.listed;
        h->seen[i].use.listed = false;
    }
    for (unsigned i = 0; i < n; i++)
        note_guest(h, &guests[i]);
    for (unsigned i = 0; i < n_seen; i++)
        one_ended |= was_listed[i] && !h->seen[i].use.listed;
    pthread_mutex_unlock(&h->lock);

    if (one_ended)
        disk_uses_tend_soon(h);
}

void disk_host_reserve(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;

    pthread_mutex_lock(&h->lock);
    struct disk_seen *d = seen_of(h, id);
    if (d)
        d->use.reserved_until = vi_clock_boottime() + RESERVED;
    pthread_mutex_unlock(&h->lock);
}

void disk_host_saved(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;

    pthread_mutex_lock(&h->lock);
    struct disk_seen *d = seen_of(h, id);
    if (d && d->device[0])
        d->use.news = NEWS_SAVED;
    pthread_mutex_unlock(&h->lock);

    disk_uses_tend_soon(h);
}

void disk_host_close_file(struct disks *s, const struct vi_id *id, int fd)
{
    foreign_close(disk_store_foreign(((struct disk_host *)s)->store), id, fd);
}

/* ---- a guest that Violin starts */

static int make_device(struct disk_host *h, const struct disk_record *r, bool boots, char *why,
                       size_t cap)
{
    char device[DISK_PATH], below[DISK_PATH];
    struct disk_user user;
    const struct disk_place at = disk_store_outside(h->store, r);
    int err = h->users && at.path[0] ? h->users->find(at.path, &user, why, cap) : VI_ENOTFOUND;

    if (!err)
        snprintf(why, cap, "the domain %u has %s", user.domid, at.path);
    if (err != VI_ENOTFOUND)
        return err ? err : VI_ESTATE;

    err = disk_store_start(h->store, r, disk_way_running(h, &r->id), boots, why, cap);
    disk_found_forget(h, &r->id);
    if (!err)
        err = disk_store_device(h->store, &r->id, device, below, why, cap);
    disk_host_lost_device(h, &r->id);
    if (!err)
        disk_host_reserve(&h->disks, &r->id);
    return err;
}

/* LVM keeps the store's thread busy just when new guests start. Theirs have no shortcuts to lose.
 */
static bool volume_needs_review(struct disk_host *h, const struct disk_record *r,
                                const char *volume)
{
    char name[DISK_NAME], own[DISK_PATH];
    struct dm_info info;
    dev_t number;

    disk_device_name(r->name, name);
    return disk_way_running(h, &r->id) || !disk_is_claimed(volume) ||
           written_since(name, r->sectors).token || disk_store_seems_replaced(h->store, r) ||
           dm_number(volume, &number, NULL, 0) ||
           !disk_attribute(number, "dm/name", own, sizeof own) || dm_info(own, &info, NULL, 0) ||
           info.users != 1;
}

/* Most guests needn't wait for the store's thread. That thread may just be replacing the device: it
 * removes it, forgets the changes, forgets its path, and makes it anew. Hence this order. */
static bool needs_store(struct disk_host *h, const struct vi_id *id)
{
    struct foreign *f = disk_store_foreign(h->store);
    char bytes[DISK_PATH * 2], device[DISK_PATH];

    pthread_mutex_lock(&h->lock);
    const struct disk_seen *d = seen_of(h, id);
    struct disk_record r = d ? d->record : (struct disk_record){.id = *id};
    pthread_mutex_unlock(&h->lock);

    disk_store_bytes(h->store, &r, bytes);
    return r.below[0] || (disk_store_in_pool(h->store, &r) && volume_needs_review(h, &r, bytes)) ||
           disk_store_writes_through(h->store, id) || foreign_writes(f, id) == FOREIGN_SEEN ||
           foreign_moved(f, id, bytes) ||
           (d && r.kind == DISK_TRUE &&
            (!h->devices->exists(&r) || disk_host_device(&h->disks, id, false, device, NULL, 0)));
}

static int claim(struct disks *s, const struct vi_id *id, bool boots, char *why, size_t cap)
{
    struct disk_host *h = (struct disk_host *)s;
    struct disk_record found;
    bool met = disk_found_get(h, id, &found);

    if (disk_rolls_back(h, id))
        return vi_fail(VI_EAGAIN, why, cap, "its disk is being rolled back; try again");
    if (!met && !needs_store(h, id))
        return 0;
    if (!disk_turn_join(h, id, vi_clock_boottime() + CLAIM_WAIT))
        return vi_fail(VI_EAGAIN, why, cap, "this host is busy with other disks; try again");

    int err = met ? disk_store_note(h->store, &found, why, cap) : 0;
    const struct disk_record *r = disk_store_find(h->store, id);
    if (!err && r && r->kind == DISK_TRUE)
        err = make_device(h, r, boots, why, cap);
    disk_turn_end(h);

    disk_ways_check_foreign(h);
    return err;
}

int disk_host_claim(struct disks *s, const struct vi_id *id, char *why, size_t cap)
{
    return claim(s, id, true, why, cap);
}

int disk_host_claim_saved(struct disks *s, const struct vi_id *id, char *why, size_t cap)
{
    return claim(s, id, false, why, cap);
}

bool disk_host_true_copy(struct disks *s, const struct vi_id *id, struct disk_record *record,
                         char path[DISK_PATH * 2])
{
    struct disk_host *h = (struct disk_host *)s;

    pthread_mutex_lock(&h->lock);
    const struct disk_seen *d = seen_of(h, id);
    if (d)
        *record = d->record;
    pthread_mutex_unlock(&h->lock);

    if ((!d && !disk_found_get(h, id, record)) || record->kind != DISK_TRUE)
        return false;
    disk_store_bytes(h->store, record, path);
    return true;
}
