/* The agent's implementation of disks.h. host_internal.h says which thread does what.
 *
 * An operation becomes a job. The store's thread carries it out and notes which disks exist now,
 * and then the loop calls back. If a copy of the disk is running, the operation ends that first,
 * where it may (host_copy.c). When this is closed, running copies are stopped and waiting jobs get
 * VI_ECANCELED. It is freed when no thread is left. */
#include "xen/disks/host/host.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/host/points/points.h"

#define TICK_MS 1000

/* ---- threads and jobs */

int disk_thread(pthread_t *thread, void *(*run)(void *), void *arg)
{
    sigset_t all, before;
    int err;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    err = pthread_create(thread, NULL, run, arg) ? VI_ENOMEM : 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return err;
}

struct timespec disk_deadline(clockid_t clock, vi_time wait)
{
    struct timespec at;

    clock_gettime(clock, &at);
    at.tv_nsec += wait % VI_SEC * 1000;
    at.tv_sec += wait / VI_SEC + at.tv_nsec / 1000000000;
    at.tv_nsec %= 1000000000;
    return at;
}

struct disk_job *disk_job_new(struct disk_host *h, hv_done *done, void *arg, int *err)
{
    struct disk_job *j = NULL;
    *err = h->closing ? VI_ECANCELED : h->n_jobs >= DISK_JOBS_MAX ? VI_EFULL : 0;
    if (!*err)
        j = calloc(1, sizeof *j);
    if (!*err && !j)
        *err = VI_ENOMEM;
    if (!j)
        return NULL;
    j->host = h;
    j->done = done;
    j->arg = arg;
    h->n_jobs++;
    return j;
}

static void put_finished(struct disk_job *j)
{
    struct disk_host *h = j->host;
    j->next = NULL;
    *h->finished_last = j;
    h->finished_last = &j->next;
}

void disk_job_finish(struct disk_job *j)
{
    struct disk_host *h = j->host;

    pthread_mutex_lock(&h->lock);
    put_finished(j);
    pthread_mutex_unlock(&h->lock);
    uv_async_send(&h->wake);
}

struct disk_job *disk_job_dequeue(struct disk_host *h, struct disk_job **place)
{
    struct disk_job *j = *place;

    if (j && !(*place = j->next))
        h->queue_last = place;
    return j;
}

void disk_job_submit(struct disk_job *j, void (*work)(struct disk_job *),
                     void (*after)(struct disk_job *))
{
    struct disk_host *h = j->host;
    j->work = work;
    j->after = after;
    j->submitted = vi_clock_boottime();
    pthread_mutex_lock(&h->lock);
    if (h->ended) {
        j->err = VI_ECANCELED;
        put_finished(j);
        uv_async_send(&h->wake);
    } else {
        j->next = NULL;
        *h->queue_last = j;
        h->queue_last = &j->next;
        pthread_cond_signal(&h->work);
    }
    pthread_mutex_unlock(&h->lock);
}

static void *run_apart(void *arg)
{
    struct disk_job *j = arg;
    struct disk_host *h = j->host;
    j->work(j);
    pthread_mutex_lock(&h->lock);
    put_finished(j);
    h->apart--;
    uv_async_send(&h->wake);
    pthread_mutex_unlock(&h->lock);
    return NULL;
}

void disk_job_apart(struct disk_job *j, void (*work)(struct disk_job *),
                    void (*after)(struct disk_job *))
{
    struct disk_host *h = j->host;
    pthread_t thread;
    j->work = work;
    j->after = after;
    pthread_mutex_lock(&h->lock);
    h->apart++;
    pthread_mutex_unlock(&h->lock);
    if (disk_thread(&thread, run_apart, j) == 0) {
        pthread_detach(thread);
        return;
    }
    j->err = VI_ENOMEM;
    pthread_mutex_lock(&h->lock);
    h->apart--;
    put_finished(j);
    uv_async_send(&h->wake);
    pthread_mutex_unlock(&h->lock);
}

void disk_job_done(struct disk_job *j)
{
    const char *why = j->why[0] || !j->err ? j->why : vi_strerror(j->err);
    j->host->n_jobs--;
    if (j->list_done)
        j->list_done(j->arg, j->err, why, j->list, j->n, &j->space);
    else
        j->done(j->arg, j->err, why);
    free(j->list);
    free(j);
}

bool disk_job_fail(struct disk_job *j, int err, const char *fmt, ...)
{
    if (j->err)
        return false;

    j->err = err;
    VI_FORMAT_ARGUMENTS(j->why, sizeof j->why, fmt);
    return false;
}

void disk_job_later(struct disk_job *j, int err, const char *why)
{
    j->err = err;
    j->after = NULL;
    snprintf(j->why, sizeof j->why, "%s", why);
    disk_job_finish(j);
}

/* ---- the store's thread */

/* The records rarely change their places, so the search begins at `likely`. */
static const struct disk_seen *seen_before(const struct disk_host *h, unsigned likely,
                                           const struct vi_id *id)
{
    /* Nobody has looked yet whether a new disk is being copied. */
    static const struct disk_seen never = {.use.copied = true};

    for (unsigned i = 0; i < h->n_seen; i++)
        if (vi_id_equal(&h->seen[(likely + i) % h->n_seen].record.id, id))
            return &h->seen[(likely + i) % h->n_seen];
    return &never;
}

/* A volume or file at its home stays the operator's to use until Violin starts a guest from it. */
static bool wants_device(const struct disk_host *h, const struct disk_record *r)
{
    if (r->kind != DISK_TRUE || !disk_is_at_home(r))
        return disk_has_device(r);
    return h->devices->exists(r) || disk_store_is_saved(h->store, r);
}

/* A known device isn't looked up again, until disk_host_lost_device(). */
static void look_at(struct disk_host *h, const struct disk_record *r, const struct disk_seen *was,
                    struct disk_seen *is)
{
    char below[DISK_PATH], why[DISK_WHY] = "";

    *is = (struct disk_seen){.record = *r};
    if (!r->below[0])
        is->volume = disk_store_outside(h->store, r);
    if (disk_has_device(r) && h->devices->are_blocks)
        memcpy(is->device, was->device, DISK_PATH);
    if (!is->device[0] && wants_device(h, r) &&
        disk_store_device(h->store, &r->id, is->device, below, why, sizeof why)) {
        vi_log(VI_LOG_WARN, "disk", "%s has no device: %s", r->name, why);
        is->device[0] = '\0';
    }
}

/* Call it with the lock. */
static void keep_use(const struct disk_seen *was, struct disk_seen *is)
{
    if (is->device[0])
        is->use = was->use;
    is->use.copied = was->use.copied;
    is->use.news = was->use.news;
}

/* Other disks may be half changed, and must get no device. */
static void look_at_passer(struct disk_host *h)
{
    const struct disk_record *r = disk_store_find(h->store, &h->turns.passer);
    struct disk_seen is;

    for (struct disk_seen *was = h->seen; r && was < h->seen + h->n_seen; was++) {
        if (!vi_id_equal(&was->record.id, &r->id))
            continue;
        look_at(h, r, was, &is);

        pthread_mutex_lock(&h->lock);
        keep_use(was, &is);
        *was = is;
        pthread_mutex_unlock(&h->lock);
    }
}

void disk_host_look(struct disk_host *h)
{
    unsigned n = disk_store_count(h->store);

    if (h->turns.passing) {
        look_at_passer(h);
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        const struct disk_record *r = disk_store_at(h->store, i);
        look_at(h, r, seen_before(h, i, &r->id), &h->next[i]);
    }

    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < n; i++)
        keep_use(seen_before(h, i, &h->next[i].record.id), &h->next[i]);
    memcpy(h->seen, h->next, n * sizeof h->seen[0]);
    h->n_seen = n;
    pthread_mutex_unlock(&h->lock);
}

/* False: the thread must end, and has canceled all jobs. */
static bool await_job(struct disk_host *h)
{
    pthread_mutex_lock(&h->lock);
    while (!h->queue && !h->end)
        pthread_cond_wait(&h->work, &h->lock);

    for (struct disk_job *j; h->end && (j = disk_job_dequeue(h, &h->queue));) {
        j->err = VI_ECANCELED;
        put_finished(j);
    }
    bool ends = h->ended = h->end;
    pthread_mutex_unlock(&h->lock);
    return !ends;
}

/* A job stays in the queue until this thread has the store, so that it can pass another holder. */
static void run_next_job(struct disk_host *h)
{
    disk_turn_begin(h, NULL);
    pthread_mutex_lock(&h->lock);
    struct disk_job *j = disk_job_dequeue(h, &h->queue);
    const struct pool_setting pool = h->pool;
    pthread_mutex_unlock(&h->lock);

    if (j) {
        h->turns.job = j;
        disk_store_set_pool(h->store, &pool);
        j->work(j);
        disk_host_look(h);
        disk_job_finish(j); /* before a later job can pass the next holder */
    }
    disk_turn_end(h);
}

static void *run_store(void *arg)
{
    struct disk_host *h = arg;

    while (await_job(h))
        run_next_job(h);
    uv_async_send(&h->wake);
    return NULL;
}

void disk_host_lost_device(struct disk_host *h, const struct vi_id *id)
{
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->n_seen; i++)
        if (vi_id_equal(&h->seen[i].record.id, id))
            h->seen[i].device[0] = '\0';
    pthread_mutex_unlock(&h->lock);
    disk_host_look(h);
}

int disk_host_set_sector_size(struct disk_host *h, const struct vi_id *by, const struct vi_id *id,
                              unsigned size, char *why, size_t cap)
{
    int err;
    (void)disk_turn_join(h, id, 0);
    err = disk_store_set_sector_size(h->store, by, id, size, why, cap);
    disk_host_lost_device(h, id);
    disk_turn_end(h);
    return err;
}

void disk_host_entries(struct disk_host *h, struct home_entries *out)
{
    pthread_mutex_lock(&h->lock);
    *out = h->adopt;
    pthread_mutex_unlock(&h->lock);
}

/* ---- operations that the store does */

struct disk_job *disk_job_of(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                             hv_done *done, void *arg, int *err)
{
    struct disk_job *j = disk_job_new((struct disk_host *)s, done, arg, err);
    if (!j)
        return NULL;
    j->handover = *handover;
    j->id = *id;
    return j;
}

/* The result of the disk's copy is no longer needed. */
static void settled(struct disk_job *j)
{
    if (!j->err) {
        disk_way_forget(j->host, &j->id);
        disk_ailing_forget(j->host, &j->id);
        disk_found_forget(j->host, &j->id);
    }
    disk_job_done(j);
}

static void remove_work(struct disk_job *j)
{
    j->err = disk_store_remove(j->host->store, &j->id, j->why, sizeof j->why);
}

static int op_remove(struct disks *s, const struct vi_id *id, hv_done *done, void *arg)
{
    struct disk_host *h = (struct disk_host *)s;
    int err;
    struct disk_job *j = disk_job_new(h, done, arg, &err);
    if (!j)
        return err;
    j->id = *id;
    if (disk_way_of_standby(h, id, false)) /* the mirror outlasts its guest by a moment */
        disk_job_later(j, VI_EAGAIN, "it is being mirrored to a standby");
    else if (disk_way_running(h, id))
        disk_job_later(j, VI_ESTATE, "it is being copied");
    else if (disk_being_made(h, id))
        disk_job_later(j, VI_ESTATE, "it is being made");
    else
        disk_job_submit(j, remove_work, settled);
    return 0;
}

static void make_work(struct disk_job *j)
{
    struct home_entries entries;
    struct disk_placing placing = {.entries = &entries};

    disk_host_entries(j->host, &entries);
    (void)home_wish_decode(&placing.wish, j->wish);
    j->err = disk_store_place(j->host->store, &j->handover, &j->id, j->name, j->sectors, j->base,
                              &placing, j->why, sizeof j->why);
}

void disk_job_make(struct disk_job *j)
{
    struct disk_way *w = disk_way_of_standby(j->host, &j->id, true);
    if (j->sectors == 0 || j->sectors > DISK_SECTORS_MAX)
        disk_job_later(j, VI_EINVAL, "its size isn't valid");
    else if (disk_being_made(j->host, &j->id))
        disk_job_later(j, VI_ESTATE, "it is being made here");
    else if (w && !vi_id_equal(&w->handover, &j->handover))
        disk_way_stop_then(w, j, disk_job_make);
    else
        disk_job_submit(j, j->work, NULL);
}

static int op_place(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                    const char *name, uint64_t sectors, bool base, const char *wish, hv_done *done,
                    void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    if (!j)
        return err;
    snprintf(j->name, sizeof j->name, "%s", name);
    j->sectors = sectors;
    j->base = base;
    snprintf(j->wish, sizeof j->wish, "%s", wish);
    j->work = make_work;
    disk_job_make(j);
    return 0;
}

static void own_work(struct disk_job *j)
{
    j->err =
        disk_store_own(j->host->store, &j->handover, &j->id, j->generation, j->why, sizeof j->why);
}

static void own_go(struct disk_job *j)
{
    j->passes = PASSES_AT_ONCE;
    disk_job_submit(j, own_work, settled);
}

static void retire_work(struct disk_job *j)
{
    j->err = disk_store_retire(j->host->store, &j->handover, &j->id, j->generation, j->why,
                               sizeof j->why);
}

static void retire_go(struct disk_job *j)
{
    j->passes = PASSES_UNLESS_AT_HOME;
    disk_job_submit(j, retire_work, settled);
}

static void discard_work(struct disk_job *j)
{
    j->err = disk_store_discard(j->host->store, &j->handover, &j->id, j->why, sizeof j->why);
}

static void discard_go(struct disk_job *j)
{
    disk_job_submit(j, discard_work, settled);
}

static int op_own(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                  uint64_t generation, hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    if (!j)
        return err;
    j->generation = generation;
    disk_way_end_then(j, false, own_go);
    return 0;
}

static int op_retire(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                     uint64_t generation, hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    if (!j)
        return err;
    j->generation = generation;
    disk_way_end_then(j, !disk_way_of_standby(j->host, id, true), retire_go);
    return 0;
}

static int op_discard(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                      hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    if (!j)
        return err;
    disk_way_end_then(j, false, discard_go);
    return 0;
}

/* ---- life */

static void handle_closed(uv_handle_t *handle)
{
    struct disk_host *h = handle->data;
    if (--h->handles)
        return;
    disk_ways_free(h);
    disk_store_close(h->store);
    images_free(h->images);
    pthread_mutex_destroy(&h->lock);
    pthread_mutex_destroy(&h->images_lock);
    pthread_mutex_destroy(&h->store_lock);
    pthread_mutex_destroy(&h->turns.lock);
    pthread_cond_destroy(&h->work);
    pthread_cond_destroy(&h->kept);
    free(h);
}

static void close_handles(struct disk_host *h)
{
    uv_close((uv_handle_t *)&h->wake, handle_closed);
    uv_close((uv_handle_t *)&h->tick, handle_closed);
    if (h->foreign.data)
        uv_close((uv_handle_t *)&h->foreign, handle_closed);
}

static void disk_host_try_end(struct disk_host *h)
{
    bool over;
    if (!h->closing || h->n_running || h->n_jobs || uv_is_closing((uv_handle_t *)&h->wake))
        return;
    pthread_mutex_lock(&h->lock);
    over = h->ended && !h->apart && !h->finished;
    pthread_mutex_unlock(&h->lock);
    if (!over)
        return;
    pthread_join(h->thread, NULL);
    close_handles(h);
}

static void on_wake(uv_async_t *wake)
{
    struct disk_host *h = wake->data;
    struct disk_job *j, *next;
    pthread_mutex_lock(&h->lock);
    j = h->finished;
    h->finished = NULL;
    h->finished_last = &h->finished;
    pthread_mutex_unlock(&h->lock);
    for (; j; j = next) {
        next = j->next;
        if (j->after)
            j->after(j);
        else
            disk_job_done(j);
    }
    disk_ways_look(h);
    disk_makings_look(h);
    rounds_look(h);
    disk_host_try_end(h);
}

static void on_tick(uv_timer_t *tick)
{
    disk_ways_late(tick->data);
    rounds_report_progress(tick->data);
    disk_snaps_expire(tick->data);
    disk_ways_check_foreign(tick->data);
}

static void on_foreign(uv_poll_t *poll, int status, int events)
{
    struct disk_host *h = poll->data;

    (void)status;
    (void)events;
    if (!foreign_poll(disk_store_foreign(h->store)))
        return;
    disk_ways_check_foreign(h);
    disk_uses_tend_soon(h);
}

static void op_close(struct disks *s)
{
    struct disk_host *h = (struct disk_host *)s;
    if (h->closing)
        return;
    h->closing = true;
    disk_ways_stop(h);
    disk_snaps_expire(h);
    pthread_mutex_lock(&h->lock);
    h->end = true;
    pthread_cond_signal(&h->work);
    pthread_mutex_unlock(&h->lock);
}

static const struct disks_ops ops = {
    .list = disk_list,
    .create = disk_make_create,
    .convert = disk_make_convert,
    .adopt = disk_make_adopt,
    .remove = op_remove,
    .grow = disk_grow,
    .rebind = disk_rebind,
    .move = disk_way_move,
    .revive = disk_make_revive,
    .set_worth = disk_make_set_worth,
    .snapshot = disk_snapshot,
    .snapshots = disk_snapshots,
    .backup = disk_backup,
    .restore = disk_restore,
    .point = disk_point_order,
    .points = disk_point_list,
    .points_of = disk_point_list_of,
    .write_note = disk_point_write_note,
    .read_note = disk_point_read_note,
    .mirror = disk_way_mirror,
    .salvage = disk_way_salvage,
    .finish = disk_way_finish,
    .unmirror = disk_way_unmirror,
    .retire = op_retire,
    .place = op_place,
    .serve = disk_way_serve,
    .complete = disk_way_complete,
    .own = op_own,
    .discard = op_discard,
    .lend = disk_lend,
    .standby_place = disk_standby_place,
    .standby_mirror = disk_way_standby_mirror,
    .standby_serve = disk_way_standby_serve,
    .standby_step = disk_standby_step,
    .verify = disk_verify,
    .close = op_close,
};

/* If others than root could write to the folder, its records could not be trusted. */
static int check_folder(const char *folder, char *why, size_t cap)
{
    struct stat st;
    if ((mkdir(folder, 0700) && errno != EEXIST) || lstat(folder, &st))
        return vi_fail(VI_EIO, why, cap, "%s: %s; set disk-folder", folder, strerror(errno));
    if (S_ISDIR(st.st_mode) && st.st_uid == geteuid() && !(st.st_mode & (S_IWGRP | S_IWOTH)))
        return 0;
    return vi_fail(VI_EREFUSED, why, cap,
                   "%s: not a folder that only root can write to; fix that, or set disk-folder",
                   folder);
}

static void set_adopt(struct disk_host *h, const char *const *folders, unsigned n)
{
    pthread_mutex_lock(&h->lock);
    h->adopt.n = 0;
    for (unsigned i = 0; i < n && h->adopt.n < HOME_ENTRIES_MAX; i++)
        if ((size_t)snprintf(h->adopt.at[h->adopt.n], HOME_ENTRY, "%s", folders[i]) < HOME_ENTRY)
            h->adopt.n++;
    pthread_mutex_unlock(&h->lock);
}

void disk_host_allow(struct disks *s, const struct allowed *allowed)
{
    struct disk_host *h = (struct disk_host *)s;
    const char *folders[ALLOWED_MAX] = {0};

    set_adopt(h, folders, allowed_pointers(&allowed->disk_adopt, folders));
    images_set_folders(h->images, folders, allowed_pointers(&allowed->image_dirs, folders));

    pthread_mutex_lock(&h->lock);
    (void)pool_name_parse(h->pool.name, allowed->disk_pool);
    h->pool.overcommit = allowed->disk_overcommit;
    h->pool.simulated = ((uint64_t)allowed->simulated_pool_size << 20) / DISK_SECTOR;
    h->adopt.declared = 0;
    for (unsigned i = 0; i < allowed->disk_properties.n; i++)
        h->adopt.declared |= disk_properties_declared(allowed->disk_properties.at[i]);
    pthread_mutex_unlock(&h->lock);
}

static int take_config(struct disk_host *h, const struct disk_host_config *cfg, char *why,
                       size_t cap)
{
    snprintf(why, cap, "disk-folder: the path is too long");
    if ((size_t)snprintf(h->folder, sizeof h->folder, "%s", cfg->folder) >=
        sizeof h->folder - VI_ID_TEXT - 8)
        return VI_EINVAL;
    set_adopt(h, cfg->adopt_folders, cfg->n_adopt_folders);
    h->devices = cfg->files ? &disk_devices_plain : &disk_devices_kernel;
    h->users = cfg->users;
    h->images = images_new(cfg->image_folders, cfg->n_image_folders);
    if (!h->images)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    return check_folder(h->folder, why, cap);
}

static void open_devices(struct disk_host *h)
{
    h->devices->prepare(h);
    disk_store_set_users(h->store, h->users);
    disk_store_recover_moves(h->store);
    (void)disk_store_undo_growth(h->store);
    disk_store_convert(h->store);
    disk_store_tidy(h->store);
    disk_host_look(h);
    disk_uses_note_copies(h);
    h->devices->inherit(h);
}

/* Without it, the next tick or list notices the same. */
static void poll_foreign(struct disk_host *h)
{
    if (uv_poll_init(h->loop, &h->foreign, foreign_fd(disk_store_foreign(h->store))))
        return;
    h->foreign.data = h;
    h->handles++;
    uv_poll_start(&h->foreign, UV_READABLE, on_foreign);
    uv_unref((uv_handle_t *)&h->foreign);
}

struct disks *disk_host_open(uv_loop_t *loop, const struct disk_host_config *cfg, char *why,
                             size_t cap)
{
    struct disk_host *h = calloc(1, sizeof *h);
    snprintf(why, cap, "out of memory");
    if (!h)
        return NULL;
    h->disks.ops = &ops;
    h->loop = loop;
    h->queue_last = &h->queue;
    h->finished_last = &h->finished;
    pthread_mutex_init(&h->lock, NULL);
    pthread_mutex_init(&h->images_lock, NULL);
    pthread_mutex_init(&h->store_lock, NULL);
    pthread_mutex_init(&h->turns.lock, NULL);
    pthread_cond_init(&h->work, NULL);
    pthread_cond_init(&h->kept, NULL);
    if (take_config(h, cfg, why, cap) || !(h->store = disk_store_open(h->folder, why, cap)))
        goto fail;
    open_devices(h);
    h->wake.data = h->tick.data = h;
    if (uv_async_init(loop, &h->wake, on_wake))
        goto fail;
    uv_timer_init(loop, &h->tick);
    uv_timer_start(&h->tick, on_tick, TICK_MS, TICK_MS);
    uv_unref((uv_handle_t *)&h->tick);
    h->handles = 2;
    poll_foreign(h);
    if (disk_thread(&h->thread, run_store, h) == 0)
        return &h->disks;
    snprintf(why, cap,
             "can't start the thread that manages the writable disks: is there not enough memory?");
    close_handles(h);
    return NULL;
fail:
    disk_store_close(h->store);
    images_free(h->images);
    free(h);
    return NULL;
}
