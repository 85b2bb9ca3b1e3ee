/* The thread of a mirror, and that of a serve. host_copy.c starts them, and hears their reports. */
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "xen/disks/host/devices.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/store_history.h"

#define LOOK_MS 250

/* Reports something to the loop. */
static void tell(struct disk_way *w, bool *what)
{
    pthread_mutex_lock(&w->host->lock);
    *what = true;
    uv_async_send(&w->host->wake);
    pthread_mutex_unlock(&w->host->lock);
}

void disk_way_tell_end(struct disk_way *w, int err, const char *why)
{
    pthread_mutex_lock(&w->host->lock);
    w->err = w->stop && err ? VI_ECANCELED : err;
    snprintf(w->why, sizeof w->why, "%s", why);
    pthread_mutex_unlock(&w->host->lock);
    tell(w, &w->ended);
}

/* ---- a mirror */

void disk_way_told(void *way, uint64_t in_sync, uint64_t to_copy)
{
    struct disk_way *w = way;
    pthread_mutex_lock(&w->host->lock);
    if (w->in_sync != in_sync || w->to_copy != to_copy)
        uv_async_send(&w->host->wake);
    w->in_sync = in_sync;
    w->to_copy = to_copy;
    pthread_mutex_unlock(&w->host->lock);
}

/* The loop gets its own list of what is lost, because a simulated guest's copy may find more. */
static void tell_synced(struct disk_way *w)
{
    if (w->synced) /* only this thread writes it */
        return;
    w->lost = w->damage;
    tell(w, &w->synced);
}

/* Waits at most this long for what the loop wants. */
static void hear(struct disk_way *w, long ms, bool *stop, bool *finish)
{
    const struct timespec until = disk_deadline(CLOCK_MONOTONIC, ms * VI_MSEC);

    pthread_mutex_lock(&w->host->lock);
    if (!w->stop && !w->want_finish && !w->written && ms)
        pthread_cond_timedwait(&w->wake, &w->host->lock, &until);
    *stop = w->stop;
    *finish = w->want_finish && w->synced;
    w->want_finish &= !*finish;
    w->written = false;
    pthread_mutex_unlock(&w->host->lock);
}

static int begin(struct disk_way *w, char *why, size_t cap)
{
    enum disk_base base = DISK_BASE_HASHES;

    disk_verify_await(w->host, &w->id);
    bool flushes = w->standby && w->host->devices->begin_standby(w) &&
                   !disk_store_writes_through(w->host->store, &w->id);
    if (w->standby && disk_standby_greet(w->fd, w->hashes, flushes, &base, why, cap))
        return VI_EIO;
    if (base == DISK_BASE_EQUAL)
        return disk_copy_begin(w->copy, DISK_NOTHING_DIFFERS, why, cap);
    return disk_copy_begin(w->copy, base == DISK_BASE_HASHES ? w->hashes : -1, why, cap);
}

static int step(struct disk_way *w, enum disk_copy_state *state, char *why, size_t cap)
{
    char signs[256];
    int err = disk_copy_step(w->copy, state, why, cap);
    disk_way_note_failure(w); /* a hold goes on after it, and the host may be reset soon */
    if (w->standby)           /* the peer has counted them on their way */
        (void)recv(w->hashes, signs, sizeof signs, MSG_DONTWAIT);
    if (err || *state != DISK_COPY_WHOLE)
        return err;

    if (w->standby)
        keep_tend(w);
    tell_synced(w);
    return 0;
}

static int hold(struct disk_way *w, char *why, size_t cap)
{
    if (w->beside) {
        pthread_mutex_lock(&w->host->lock);
        w->beside = !w->switches;
        pthread_mutex_unlock(&w->host->lock);

        if (!w->beside)
            return disk_copy_switch(w->copy, why, cap);
    }
    int err = w->host->devices->will_hold(w, why, cap);
    return err ? err : disk_copy_hold(w->copy, why, cap);
}

void *disk_way_run_mirror(void *way)
{
    struct disk_way *w = way;
    enum disk_copy_state state = DISK_COPY_BUSY;
    char why[DISK_WHY - DISK_NAME - 8] = "", named[DISK_WHY];
    bool stop, finish, over = false;
    int err = begin(w, why, sizeof why);

    while (!err && !over) {
        hear(w, state == DISK_COPY_BUSY ? 0 : LOOK_MS, &stop, &finish);
        if (stop) {
            err = VI_ECANCELED;
            snprintf(why, sizeof why, "the copy was canceled");
        } else if (finish) {
            err =
                w->standby ? hold(w, why, sizeof why) : disk_copy_finish(w->copy, why, sizeof why);
            over = !w->standby;
            if (!err && w->standby && !w->beside)
                keep_holds(w);
            if (!err) /* a suspended guest doesn't wait until the mirror is taken down */
                tell(w, &w->finish_answered);
        } else {
            err = step(w, &state, why, sizeof why);
        }
    }

    disk_verify_let_go(w);
    disk_copy_end(w->copy);
    disk_way_note_failure(w);
    snprintf(named, sizeof named, "disk %s: %s", w->name, why);
    disk_way_tell_end(w, err, err ? named : "");
    return NULL;
}

/* ---- a serve */

/* After a failure the other side notices the short stream, and gives up. */
static void *run_hashes(void *target)
{
    const struct disk_target *to = target;
    const struct disk_way *w = to->arg;
    char why[DISK_WHY];
    (void)disk_tell_hashes(w->hashes, to, why, sizeof why);
    shutdown(w->hashes, SHUT_RDWR);
    return NULL;
}

static int on_sized(void *way, unsigned sector_size, char *why, size_t cap)
{
    const struct disk_way *w = way;
    int err = sector_size == w->sector_size
                  ? 0
                  : disk_host_set_sector_size(w->host, &w->handover, &w->id, sector_size, why, cap);

    /* Its snapshots need proof that nobody else writes. A standby copy is watched already. */
    if (!err && w->history && w->thin && !w->standby)
        foreign_watch(disk_store_foreign(w->host->store), &w->id, w->bytes);
    return err;
}

static void on_partial(void *way, bool is)
{
    struct disk_way *w = way;
    disk_store_set_partial(w->host->store, &w->id, is);
    if (w->standby && !is) {
        disk_store_caught_up(w->host->store, &w->id);
        keep_caught_up(w);
    }
}

static void on_failed(void *way)
{
    const struct disk_way *w = way;
    disk_history_note_failure(w->host->store);
}

static void on_close(void *way, int fd)
{
    struct disk_way *w = way;
    disk_host_close_file(&w->host->disks, &w->id, fd);
}

static void leave_standby(struct disk_way *w)
{
    /* The store may be making or removing a loop device of its own. */
    (void)disk_turn_join(w->host, &w->id, 0);
    bool spoiled = foreign_writes(disk_store_foreign(w->host->store), &w->id) == FOREIGN_SEEN ||
                   disk_store_has_foreign_loop(w->host->store, &w->id);
    keep_drop_former(w);
    disk_turn_end(w->host);

    w->disk_failed |= spoiled;
    if (spoiled)
        (void)note_remove(&w->note);
    else
        note_seal(&w->note, w->bytes);
    foreign_lock_out(disk_store_foreign(w->host->store), &w->id, NULL);
}

/* It writes to the bytes themselves. Through a loop device they would wait in a second cache. */
void *disk_way_run_serve(void *way)
{
    struct disk_way *w = way;
    struct disk_key key = {0};
    bool returns = !w->standby && w->hashes >= 0 && !disk_store_is_partial(w->host->store, &w->id);
    struct disk_target to = {.path = w->bytes,
                             .sectors = w->sectors,
                             .thin = w->thin,
                             .equal = w->equal,
                             .pooled = w->pooled[0] ? w->pooled : NULL,
                             .undo_in = returns ? w->host->folder : NULL,
                             .sized = on_sized,
                             .partial = on_partial,
                             .failed = on_failed,
                             .close = on_close,
                             .arg = w,
                             .note = &w->note,
                             .key = &key,
                             .history = w->history,
                             .keep = w->keeps.can ? keep_answer : NULL,
                             .digests = w->standby,
                             .wants_snapshots = w->wants_snapshots};
    char why[DISK_WHY] = "";
    pthread_t hashes;
    bool telling = !w->standby && w->hashes >= 0 && disk_thread(&hashes, run_hashes, &to) == 0;
    int err = VI_ENOMEM;

    w->host->devices->forget_writes(w);

    if (w->standby)
        err = disk_serve_standby(w->fd, w->hashes, &to, &w->disk_failed, why, sizeof why);
    else if (telling || w->hashes < 0)
        err = disk_serve(w->fd, &to, why, sizeof why);
    shutdown(w->fd, SHUT_RDWR);
    if (telling) {
        shutdown(w->hashes, SHUT_RDWR);
        pthread_join(hashes, NULL);
    }

    disk_drop_cache(w->bytes);
    if (w->standby)
        leave_standby(w);
    else
        disk_drop_cache(w->path);
    disk_way_tell_end(w, err, err ? why : "");
    return NULL;
}
