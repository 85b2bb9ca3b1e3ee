/* The agent's operations on standby copies, other than moving their bytes. See disks.h. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/written.h"

static unsigned other_copies(const struct disk_job *j)
{
    const struct disk_record *r;
    unsigned n = 0;
    for (unsigned i = 0; (r = disk_store_at(j->host->store, i)); i++)
        n += r->kind == DISK_STANDBY && !vi_id_equal(&r->id, &j->id);
    return n;
}

static void make_work(struct disk_job *j)
{
    struct home_entries entries;
    struct disk_placing placing = {.entries = &entries};

    (void)home_wish_decode(&placing.wish, j->wish);
    disk_host_entries(j->host, &entries);
    if (other_copies(j) < DISK_STANDBYS_MAX) {
        j->err = disk_store_stand_by(j->host->store, &j->handover, &j->id, j->name, j->sectors,
                                     j->generation, &placing, j->why, sizeof j->why);
        return;
    }
    j->err = VI_EFULL;
    snprintf(j->why, sizeof j->why, "this host has %d standby copies already, which is the limit",
             DISK_STANDBYS_MAX);
}

int disk_standby_place(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                       const char *name, uint64_t sectors, uint64_t generation, const char *wish,
                       hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, copy, id, done, arg, &err);
    if (!j)
        return err;
    j->work = make_work;
    j->generation = generation;
    j->sectors = sectors;
    snprintf(j->name, sizeof j->name, "%s", name);
    snprintf(j->wish, sizeof j->wish, "%s", wish);
    disk_job_make(j);
    return 0;
}

static void release_work(struct disk_job *j)
{
    j->host->devices->will_release(j);
    j->err = disk_store_unhold(j->host->store, &j->id, j->why, sizeof j->why);
}

/* A write that the file's cache loses is still on the standby, in an area that isn't counted. The
 * storage isn't flushed: it reports a failure only once, and that is for the guest. */
static void confirm_work(struct disk_job *j)
{
    const unsigned stored =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

    if (j->fd >= 0 && sync_file_range(j->fd, 0, 0, stored)) {
        loop_note_loss(j->path);
        return;
    }
    (void)disk_turn_join(j->host, &j->id, 0);
    written_confirm(j->name, j->token);
    disk_turn_end(j->host);
}

static void release_done(struct disk_job *j)
{
    file_close(j->fd);
    disk_job_done(j);
}

/* The releases of other disks must not wait for this one's storage. */
static void released(struct disk_job *j)
{
    if (j->token && !j->err)
        disk_job_apart(j, confirm_work, release_done);
    else
        release_done(j);
}

static void step_work(struct disk_job *j)
{
    struct disk_store *s = j->host->store;
    if (j->step == DISK_STEP_PROMOTE)
        j->err = disk_store_promote(s, &j->handover, &j->id, j->why, sizeof j->why);
    else if (j->step == DISK_STEP_STAY || j->step == DISK_STEP_STAY_EQUAL)
        j->err = disk_store_stay(s, &j->handover, &j->id, j->step == DISK_STEP_STAY_EQUAL, j->why,
                                 sizeof j->why);
    else
        j->err =
            disk_store_demote(s, &j->id, j->step == DISK_STEP_RETIRE ? DISK_TRUE : DISK_STANDBY,
                              j->why, sizeof j->why);
}

/* ---- A promotion syncs its copy in a thread of its own first. If that storage stalls, only this
 * guest waits, and not all that need the store. */

static bool find_standby_copy(const struct disk_job *j, struct disk_record *out)
{
    struct disk_host *h = j->host;
    bool found = false;

    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen && !found; i++) {
        *out = h->seen[i].record;
        found = vi_id_equal(&out->id, &j->id) && out->kind == DISK_STANDBY &&
                vi_id_equal(&out->by, &j->handover);
    }
    pthread_mutex_unlock(&h->lock);
    return found;
}

/* The store judges a copy that can't be opened. A failed sync is reported only once, though. */
static void sync_work(struct disk_job *j)
{
    char bytes[DISK_PATH * 2];

    disk_store_bytes(j->host->store, &j->record, bytes);
    int fd = open(bytes, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    if (fsync(fd))
        j->err =
            vi_fail(VI_EIO, j->why, sizeof j->why,
                    "disk %s: its standby copy is damaged, or can't be synced", j->record.name);
    close(fd);
}

static void cut_and_step(struct disk_job *j);

/* Without a thread, the store's own sync has to do. */
static void synced(struct disk_job *j)
{
    if (j->err == VI_EIO) {
        disk_job_done(j);
        return;
    }
    j->err = 0;
    cut_and_step(j);
}

/* ---- steps */

/* Looks again after a stream has ended, because another one may have waited for that, too. */
static void cut_and_step(struct disk_job *j)
{
    bool gives_disk_up =
        j->step == DISK_STEP_RETIRE || j->step == DISK_STEP_STAY || j->step == DISK_STEP_STAY_EQUAL;
    if (gives_disk_up && rounds_delay(j, cut_and_step))
        return;

    bool promotes = j->step == DISK_STEP_PROMOTE;
    struct disk_way *w =
        disk_way_of_standby(j->host, &j->id, promotes || j->step == DISK_STEP_DISCARD);
    if (w && !w->serves && disk_way_of_successor(j->host, &j->id)) /* the hold may wait for it */
        w = disk_way_of_successor(j->host, &j->id);
    if (j->step >= DISK_STEP_STAY && !w) /* a migration's mirror, which is being taken down */
        w = disk_way_of_source(j->host, &j->id);
    if (w && (!promotes || vi_id_equal(&w->handover, &j->handover)))
        disk_way_stop_then(w, j, cut_and_step);
    else if (j->step == DISK_STEP_RELEASE)
        disk_job_submit(j, release_work, released);
    else if (promotes && j->work != sync_work && find_standby_copy(j, &j->record))
        disk_job_apart(j, sync_work, synced);
    else
        disk_job_submit(j, step_work, NULL);
}

static enum disk_passing passing_of(enum disk_step step)
{
    switch (step) {
    case DISK_STEP_RELEASE:
    case DISK_STEP_PROMOTE: return PASSES_AT_ONCE;
    case DISK_STEP_STAY:
    case DISK_STEP_STAY_EQUAL: return PASSES_UNLESS_AT_HOME;
    default: return PASSES_NEVER;
    }
}

int disk_standby_step(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                      enum disk_step step, hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, copy, id, done, arg, &err);
    if (!j)
        return err;
    j->step = step;
    j->passes = passing_of(step);
    j->fd = -1;
    if (step == DISK_STEP_HOLD)
        disk_way_conclude(j, true);
    else if (step == DISK_STEP_SWITCH)
        disk_way_switch(j);
    else
        cut_and_step(j);
    return 0;
}

static void failed_work(struct disk_job *j)
{
    char why[DISK_WHY];
    if (disk_store_demote(j->host->store, &j->id, DISK_STANDBY, why, sizeof why))
        vi_log(VI_LOG_ERROR, "disk", "a standby copy that has failed can't be given up: %s", why);
    j->err = VI_EIO;
}

void disk_standby_failed(struct disk_job *j, const char *why)
{
    snprintf(j->why, sizeof j->why, "%s", why);
    disk_job_submit(j, failed_work, NULL);
}
