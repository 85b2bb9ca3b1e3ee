/* Keeps the copies of a host's disks: mirrors at the source, and serves at the destination. See
 * disks.h.
 *
 * A mirror: the store's thread looks the disk up. A thread of the copy's own (host_threads.c) then
 * copies it, and reports its progress. When both copies are in sync, `done` is called. After
 * finish() the thread sends what is left and ends the stream.
 *
 * A serve: after the same look-up a thread answers the source's requests until the source ends the
 * stream, and then `done` is called. Meanwhile another thread sends the hashes. The result is
 * remembered for complete(), and for a repeated finish().
 *
 * A standby copy's mirror isn't finished. It is told to hold instead, and runs on. Only beside
 * such a mirror may a disk have a second one, its successor.
 *
 * After a failure the thread takes the copy down and ends. To give a copy up, `stop` is set and
 * both sockets are shut down, which ends whatever the thread is waiting for, except its disk. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/host/points/points.h"

#define COMPLETE_MS 30000
#define WAYS_MAX    (DISK_COPIES_MAX + 2 * DISK_STANDBYS_MAX)

/* ---- the list */

struct disk_way *disk_way_of_successor(struct disk_host *h, const struct vi_id *id)
{
    for (struct disk_way *w = h->ways; w; w = w->next)
        if (vi_id_equal(&w->id, id) && w->succeeds && w->running)
            return w;
    return NULL;
}

/* Returns the disk's running copy, or NULL. */
static struct disk_way *find(struct disk_host *h, const struct vi_id *id)
{
    for (struct disk_way *w = h->ways; w; w = w->next)
        if (vi_id_equal(&w->id, id) && !w->succeeds && w->running)
            return w;
    return disk_way_of_successor(h, id);
}

static struct disk_way *of_handover(struct disk_host *h, const struct vi_id *handover,
                                    const struct vi_id *id, bool serves)
{
    for (struct disk_way *w = h->ways; w; w = w->next)
        if (vi_id_equal(&w->id, id) && w->serves == serves && vi_id_equal(&w->handover, handover))
            return w;
    return NULL;
}

bool disk_way_running(struct disk_host *h, const struct vi_id *id)
{
    return find(h, id) || disk_in_set(h, id, false);
}

struct disk_way *disk_way_of_standby(struct disk_host *h, const struct vi_id *id, bool serves)
{
    struct disk_way *w = find(h, id);
    return w && w->standby && w->serves == serves ? w : NULL;
}

struct disk_way *disk_way_of_source(struct disk_host *h, const struct vi_id *id)
{
    struct disk_way *w = find(h, id);
    return w && !w->serves ? w : NULL;
}

/* Migrations, mirrors to standbys and standby copies each have places of their own. */
static bool has_place(const struct disk_way *new)
{
    unsigned n = 0;
    for (const struct disk_way *w = new->host->ways; w; w = w->next)
        n += w->running && w->standby == new->standby && (!w->standby || w->serves == new->serves);
    return n < (new->standby ? DISK_STANDBYS_MAX : DISK_COPIES_MAX);
}

/* Others may have the socket open, too. */
static void close_stream(int fd, bool cut)
{
    if (fd >= 0 && cut)
        shutdown(fd, SHUT_RDWR);
    file_close(fd);
}

static void free_way(struct disk_way *w)
{
    close_stream(w->fd, false);
    close_stream(w->hashes, false);
    pthread_cond_destroy(&w->wake);
    free(w);
}

void disk_way_forget(struct disk_host *h, const struct vi_id *id)
{
    const struct vi_id disk = *id; /* it may be that of a copy which is freed */

    for (struct disk_way **p = &h->ways, *w; (w = *p);)
        if (vi_id_equal(&w->id, &disk) && !w->running) {
            *p = w->next;
            free_way(w);
        } else {
            p = &w->next;
        }
}

void disk_ways_free(struct disk_host *h)
{
    while (h->ways)
        disk_way_forget(h, &h->ways->id);
    while (h->ailing)
        disk_ailing_forget(h, &h->ailing->id);
}

/* ---- damage that copies have found */

static struct disk_ailing **ailing_of(struct disk_host *h, const struct vi_id *id)
{
    struct disk_ailing **p = &h->ailing;
    while (*p && !vi_id_equal(&(*p)->id, id))
        p = &(*p)->next;
    return p;
}

void disk_ailing_forget(struct disk_host *h, const struct vi_id *id)
{
    struct disk_ailing **p = ailing_of(h, id), *a = *p;
    if (a)
        *p = a->next;
    free(a);
}

static void remember_damage(const struct disk_way *w)
{
    struct disk_host *h = w->host;
    struct disk_ailing *a;
    disk_ailing_forget(h, &w->id);
    if (!w->damage.n || !(a = malloc(sizeof *a)))
        return;
    *a = (struct disk_ailing){.next = h->ailing, .id = w->id, .damage = w->damage};
    h->ailing = a;
}

/* ---- the end of one */

static void stop(struct disk_way *w)
{
    pthread_mutex_lock(&w->host->lock);
    w->stop = true;
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->host->lock);
    shutdown(w->fd, SHUT_RDWR);
    if (w->hashes >= 0)
        shutdown(w->hashes, SHUT_RDWR);
}

void disk_ways_stop(struct disk_host *h)
{
    for (struct disk_way *w = h->ways; w; w = w->next)
        if (w->running)
            stop(w);
}

/* A guest that uses its disk directly is such a program itself. */
void disk_ways_check_foreign(struct disk_host *h)
{
    for (struct disk_way *w = h->ways; w; w = w->next)
        if (w->threaded && !w->stop && !w->user.of &&
            foreign_writes(disk_store_foreign(h->store), &w->id) == FOREIGN_SEEN) {
            vi_log(VI_LOG_WARN, "disk", "%s: " FOREIGN_TEXT ", so its copy ends", w->bytes);
            w->spoiled = true;
            stop(w);
        }
}

static void answer(struct disk_job **j, int err, const char *why)
{
    struct disk_job *one = *j;
    *j = NULL;
    if (!one)
        return;
    one->err = err;
    snprintf(one->why, sizeof one->why, "%s", why);
    disk_job_done(one);
}

/* Ends a copy, and lets the jobs that waited for this continue. One of them may replace w by a new
 * copy of the disk. */
static void end_way(struct disk_way *w, int err, const char *why)
{
    struct disk_host *h = w->host;
    struct disk_job *waiting = w->waiting, *finish = w->finish, *job = w->job, *next;
    int fd = w->fd, hashes = w->hashes;
    bool cut = err && w->copy;
    w->running = false;
    w->fd = w->hashes = -1;
    w->waiting = w->finish = w->job = NULL;
    w->result = err;
    snprintf(w->result_why, sizeof w->result_why, "%s", why);
    h->n_running--;
    keep_end(w);
    keep_drop_draft_later(w);
    if (w->copy)
        remember_damage(w);
    disk_copy_free(w->copy);
    w->copy = NULL;
    if (err && err != VI_ECANCELED)
        vi_log(VI_LOG_INFO, "disk", "%s: %s ended: %s", w->device[0] ? w->device : "a disk",
               w->serves ? "the copy to this host" : "the copy to the other host", w->result_why);
    if (w->disk_failed) { /* before a job that waits can make it the true copy */
        disk_standby_failed(job, why);
        job = NULL;
    }
    answer(&finish, err ? VI_EIO : 0, why); /* the callback may do something that frees w */
    answer(&job, err, why);
    /* Only now, so that the peer hears the reason before it sees the streams end. */
    close_stream(fd, cut);
    close_stream(hashes, cut);
    for (; waiting; waiting = next) {
        next = waiting->next;
        waiting->go(waiting);
    }
}

static void say_progress(struct disk_way *w, uint64_t in_sync, uint64_t to_copy)
{
    struct disk_job *j = w->job;
    if (!j || !j->progress || (in_sync == w->told && to_copy == w->told_to_copy))
        return;
    w->told = in_sync;
    w->told_to_copy = to_copy;
    j->progress(j->arg, in_sync, w->sectors, to_copy);
}

static void say_synced(struct disk_way *w)
{
    struct disk_job *j = w->job;
    if (j && j->lost && (w->lost.n || w->lost.writes_lost))
        j->lost(j->arg, &w->lost);
    answer(&w->job, 0, "");
}

static void look_at(struct disk_way *w)
{
    struct disk_host *h = w->host;
    bool synced, answered, ended;
    char why[DISK_WHY];
    uint64_t in_sync, to_copy;
    int err;

    pthread_mutex_lock(&h->lock);
    synced = w->synced;
    answered = w->finish_answered;
    w->finish_answered = false;
    ended = w->ended;
    err = w->err;
    in_sync = w->in_sync;
    to_copy = w->to_copy;
    memcpy(why, w->why, sizeof why);
    pthread_mutex_unlock(&h->lock);

    say_progress(w, in_sync, to_copy);
    if (synced && !(ended && err))
        say_synced(w);
    w->held |= answered && w->standby;
    if (answered)
        answer(&w->finish, 0, "");
    if (ended) {
        pthread_join(w->thread, NULL);
        w->threaded = false;
        if (w->spoiled && (err || !w->moves))
            err = vi_fail(VI_EIO, why, sizeof why, "disk %s: " FOREIGN_TEXT, w->name);
        end_way(w, err, why);
    }
}

void disk_ways_look(struct disk_host *h)
{
    struct disk_way *seen[WAYS_MAX];
    unsigned n = 0;
    for (struct disk_way *w = h->ways; w && n < WAYS_MAX; w = w->next)
        if (w->threaded)
            seen[n++] = w;
    for (unsigned i = 0; i < n;
         i++) /* callbacks may change the list, but can't remove a running copy */
        look_at(seen[i]);
}

/* ---- the beginning of one */

static int look_up_standby(struct disk_job *j, const struct disk_record *r)
{
    if (r->kind != DISK_STANDBY || !vi_id_equal(&r->by, &j->handover))
        return vi_fail(VI_ESTATE, j->why, sizeof j->why,
                       "disk %s: this host doesn't have that standby copy", r->name);
    int err = disk_store_check_target(j->host->store, r, j->why, sizeof j->why);
    if (err)
        return err;

    disk_device_name(r->name, j->way->device);
    disk_store_watch_standby(j->host->store, r);
    disk_store_note_of(j->host->store, r, &j->way->note);
    j->way->equal = disk_store_take_equal(j->host->store, &r->id);
    return 0;
}

/* A new mirror would let writes go on that must wait. A successor's leaves the hold as it is. */
static bool may_hold(struct disk_job *j)
{
    enum disk_hold is;
    char why[DISK_WHY];
    return disk_store_holds(j->host->store, &j->id, &is, why, sizeof why) ||
           is != (j->way->beside ? DISK_HELD : DISK_FREE);
}

/* The guest's own device is read: for a file, that is the loop device that Xen has made. */
static int look_up_user(struct disk_job *j, const struct disk_record *found)
{
    struct disk_way *w = j->way;
    char why[DISK_WHY - DISK_NAME - 8] = "its guest uses it directly, so it can't have a standby";
    int err = w->standby ? VI_EUNSUPPORTED
                         : j->host->users->find(found->below, &w->user, why, sizeof why);

    snprintf(w->below, sizeof w->below, "%s", w->user.device[0] ? w->user.device : found->below);
    if (err)
        snprintf(j->why, sizeof j->why, "disk %s: %s", w->name, why);
    return err;
}

static int look_up_device(struct disk_job *j, const struct disk_record *r)
{
    struct disk_way *w = j->way;
    struct disk_record found;

    disk_device_name(r->name, w->device);
    if (w->moves && disk_found_get(j->host, &r->id, &found))
        return vi_fail(VI_EUNSUPPORTED, j->why, sizeof j->why, "its guest uses %s directly",
                       found.below);
    if (!w->serves && j->host->users && disk_found_get(j->host, &r->id, &found))
        return look_up_user(j, &found);

    int err = w->serves ? disk_store_check_target(j->host->store, r, j->why, sizeof j->why)
                        : disk_host_check_source(j->host, r, w->beside, j->why, sizeof j->why);
    if (!err)
        err = disk_store_device(j->host->store, &w->id, w->path, w->below, j->why, sizeof j->why);
    if (disk_is_qcow2(r)) /* only its server knows the format */
        snprintf(w->bytes, sizeof w->bytes, "%s", w->below);
    return err;
}

static void look_up(struct disk_job *j)
{
    struct disk_way *w = j->way;
    const struct disk_record *r = disk_store_find(j->host->store, &w->id);
    j->err = VI_ESTATE;
    if (r) {
        memcpy(w->name, r->name, sizeof w->name);
        w->sectors = r->sectors;
        w->writes = disk_store_written(j->host->store, &w->id);
        disk_store_bytes(j->host->store, r, w->bytes);
        w->in_file = disk_store_in_file(j->host->store, r);
        if (disk_store_is_thin(j->host->store, r))
            memcpy(w->pooled, disk_store_outside(j->host->store, r).path, sizeof w->pooled);
        w->thin = w->pooled[0] && !disk_is_qcow2(r) && home_keeps_zeros(w->pooled);
        w->sector_size = disk_store_sector_size(j->host->store, r);
    }
    if (!r) {
        j->err = VI_ENOTFOUND;
        snprintf(j->why, sizeof j->why, "this host has no such disk");
    } else if (w->serves && w->standby) {
        j->err = look_up_standby(j, r);
    } else if (w->serves && (r->kind != DISK_ARRIVING || !vi_id_equal(&r->by, &w->handover))) {
        snprintf(j->why, sizeof j->why, "disk %s: this migration hasn't made a copy of it here",
                 r->name);
    } else if (!w->serves && r->kind != DISK_TRUE) {
        snprintf(j->why, sizeof j->why, "disk %s: this host has only an old or unfinished copy",
                 r->name);
    } else if (may_hold(j)) {
        snprintf(j->why, sizeof j->why, "disk %s: its writes still wait for a standby", r->name);
    } else {
        j->err = look_up_device(j, r);
    }

    disk_way_find_history(w);
    /* Another host never writes to a true copy. */
    VI_ASSERT(j->err || !w->serves || r->kind != DISK_TRUE);
}

static int new_copy(struct disk_way *w)
{
    const struct disk_ailing *before = *ailing_of(w->host, &w->id);

    randombytes_buf(&w->token, sizeof w->token);
    w->token |= 1;

    struct disk_source from = {.user = w->user.of ? &w->user : NULL,
                               .sectors = w->sectors,
                               .fd = w->fd,
                               .standby = w->standby,
                               .succeeds = w->beside,
                               .token = w->token,
                               .written = w->writes.path,
                               .salvage = w->job->lost != NULL,
                               .damage = &w->damage,
                               .history = w->history,
                               .has_snapshots = w->has_snapshots,
                               .told = disk_way_told,
                               .arg = w};
    w->host->devices->source(w, &from);
    if (before)
        w->damage = before->damage;
    w->copy = disk_copy_new(&from);
    return w->copy ? 0 : VI_ENOMEM;
}

static void looked_up(struct disk_job *j)
{
    struct disk_way *w = j->way;
    if (!j->err && w->stop) {
        j->err = VI_ECANCELED;
        snprintf(j->why, sizeof j->why, "the copy was canceled");
    }
    if (!j->err && !w->serves)
        j->err = new_copy(w);
    if (!j->err)
        j->err = disk_thread(&w->thread,
                             w->serves  ? disk_way_run_serve
                             : w->moves ? disk_way_run_move
                                        : disk_way_run_mirror,
                             w);
    if (j->err) {
        char why[DISK_WHY];
        memcpy(why, j->why, sizeof why);
        end_way(w, j->err, why[0] ? why : vi_strerror(j->err));
    } else {
        w->threaded = true;
    }
}

static void wait_for(struct disk_way *w, struct disk_job *j, void (*go)(struct disk_job *j))
{
    struct disk_job **last = &w->waiting;
    while (*last)
        last = &(*last)->next;
    *last = j;
    j->next = NULL;
    j->go = go;
}

void disk_way_stop_then(struct disk_way *w, struct disk_job *j, void (*go)(struct disk_job *j))
{
    stop(w);
    wait_for(w, j, go);
}

static bool may_succeed(const struct disk_way *w, const struct disk_way *old)
{
    return w->standby && !w->serves && old && old->held && !old->succeeds && !old->stands &&
           !vi_id_equal(&old->handover, &w->handover);
}

static void begin_way(struct disk_job *j)
{
    struct disk_way *w = j->way, *old = find(j->host, &j->id);
    struct disk_host *h = j->host;

    if (rounds_delay(j, begin_way))
        return;

    w->succeeds = w->beside = may_succeed(w, old);
    if (w->succeeds)
        old = disk_way_of_successor(h, &j->id);
    if (old && (w->succeeds || vi_id_equal(&old->handover, &j->handover)) &&
        old->serves == w->serves && !h->closing) {
        stop(old); /* the request was repeated with new streams, or names another successor */
        wait_for(old, j, begin_way);
        return;
    }
    if (disk_in_set(h, &j->id, false) || disk_host_is_stopped(&h->disks, &j->id) ||
        disk_awaits_commit(h, &j->id)) {
        if (w->standby)
            disk_backup_give_way(h, &j->id);
        j->way = NULL;
        free_way(w);
        disk_job_later(j, VI_ESTATE,
                       disk_in_set(h, &j->id, false) ? "it is being backed up"
                                                     : "its snapshot is being taken");
        return;
    }
    if (old || !has_place(w) || h->closing) {
        j->way = NULL;
        free_way(w);
        disk_job_later(j,
                       h->closing ? VI_ECANCELED
                       : old      ? VI_ESTATE
                                  : VI_EFULL,
                       old ? (old->standby ? "it is being mirrored to a standby"
                              : old->moves ? "it is being moved into the pool"
                                           : "another migration is copying it")
                           : "this host is copying as many disks as it can; try again later");
        return;
    }
    disk_way_forget(h, &j->id);
    w->next = h->ways;
    h->ways = w;
    w->running = true;
    w->job = j;
    h->n_running++;
    disk_job_submit(j, look_up, looked_up);
}

/* The descriptors belong to the copy from the beginning, and are closed with it. */
static struct disk_way *new_way(struct disk_host *h, struct disk_job *j, int fd, int hashes,
                                bool serves)
{
    struct disk_way *w = calloc(1, sizeof *w);
    pthread_condattr_t attr;
    if (!w)
        return NULL;
    w->host = h;
    w->serves = serves;
    w->id = j->id;
    w->handover = j->handover;
    w->fd = fd;
    w->hashes = hashes;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&w->wake, &attr);
    pthread_condattr_destroy(&attr);
    return w;
}

enum { SERVES = 1, STANDBY = 2, MOVES = 4, FORCED = 8 };

static int start(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                 int hashes, unsigned how, disks_progress *progress, disks_lost *lost,
                 hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    if (j)
        j->way = new_way((struct disk_host *)s, j, fd, hashes, how & SERVES);
    if (!j || !j->way) {
        close(fd);
        file_close(hashes);
        if (j)
            disk_job_later(j, VI_ENOMEM, "out of memory");
        return j ? 0 : err;
    }
    j->way->standby = how & STANDBY;
    j->way->moves = how & MOVES;
    j->way->forced = how & FORCED;
    j->progress = progress;
    j->lost = lost;
    begin_way(j);
    return 0;
}

static void tell_written(struct disk_way *w, uint64_t at, size_t len)
{
    disk_copy_wrote(w->copy, at, len);
    if (!w->standby)
        return;
    pthread_mutex_lock(&w->host->lock);
    w->written = true;
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->host->lock);
}

void disk_host_wrote(struct disks *s, const struct vi_id *id, uint64_t at, size_t len)
{
    for (struct disk_way *w = ((struct disk_host *)s)->ways; w; w = w->next)
        if (w->copy && vi_id_equal(&w->id, id))
            tell_written(w, at, len);
}

/* ---- disks.h */

int disk_way_mirror(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                    int hashes, disks_progress *progress, hv_done *done, void *arg)
{
    return start(s, handover, id, fd, hashes, 0, progress, NULL, done, arg);
}

int disk_way_salvage(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                     int hashes, disks_progress *progress, disks_lost *lost, hv_done *done,
                     void *arg)
{
    return start(s, handover, id, fd, hashes, 0, progress, lost, done, arg);
}

int disk_way_move(struct disks *s, const struct vi_id *move, const struct vi_id *id, bool forced,
                  disks_progress *progress, hv_done *done, void *arg)
{
    int pair[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return VI_ENOMEM;
    return start(s, move, id, pair[0], pair[1], MOVES | (forced ? FORCED : 0), progress, NULL, done,
                 arg);
}

int disk_way_serve(struct disks *s, const struct vi_id *handover, const struct vi_id *id, int fd,
                   int hashes, hv_done *done, void *arg)
{
    return start(s, handover, id, fd, hashes, SERVES, NULL, NULL, done, arg);
}

int disk_way_standby_mirror(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                            int fd, int signs, disks_progress *progress, hv_done *done, void *arg)
{
    return start(s, copy, id, fd, signs, STANDBY, progress, NULL, done, arg);
}

int disk_way_standby_serve(struct disks *s, const struct vi_id *copy, const struct vi_id *id,
                           int fd, int signs, hv_done *done, void *arg)
{
    return start(s, copy, id, fd, signs, STANDBY | SERVES, NULL, NULL, done, arg);
}

void disk_way_conclude(struct disk_job *j, bool standby)
{
    struct disk_way *w = of_handover(j->host, &j->handover, &j->id, false);

    disk_ways_check_foreign(j->host);
    if (!w || w->standby != standby) {
        disk_job_later(j, VI_EIO, "it isn't being copied");
    } else if (!w->running) {
        /* result 0: it was finished before */
        disk_job_later(j, w->result ? VI_EIO : 0, w->result_why);
    } else if (w->finish) {
        disk_job_later(j, VI_EAGAIN, "its last writes are still being sent");
    } else {
        find(j->host, &j->id)->stands |= w->succeeds;
        w->finish = j;
        pthread_mutex_lock(&j->host->lock);
        w->switches = !w->succeeds;
        w->want_finish = true;
        pthread_cond_signal(&w->wake);
        pthread_mutex_unlock(&j->host->lock);
    }
}

/* The former mirror ends first, since its end stops the writes. */
void disk_way_switch(struct disk_job *j)
{
    struct disk_way *w = of_handover(j->host, &j->handover, &j->id, false);
    struct disk_way *former = find(j->host, &j->id);

    if (!w || !w->running || !w->held) {
        disk_job_later(j, VI_EIO, "its successor isn't whole");
    } else if (former != w) {
        disk_way_stop_then(former, j, disk_way_switch);
    } else if (!j->host->devices->will_switch(w)) {
        disk_job_later(j, VI_EIO, "disk-folder can't be written to");
    } else {
        w->succeeds = w->stands = false;
        disk_way_conclude(j, true);
    }
}

int disk_way_finish(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                    hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    if (j)
        disk_way_conclude(j, false);
    return err;
}

static void taken_down(struct disk_job *j)
{
    disk_way_forget(j->host, &j->id);
    disk_job_done(j);
}

int disk_way_unmirror(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                      hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    struct disk_way *w;
    if (!j)
        return err;
    w = of_handover(j->host, handover, id, false);
    if (w && w->running) {
        disk_way_stop_then(w, j, taken_down);
        return 0;
    }
    if (w)
        disk_way_forget(j->host, id);
    disk_job_later(j, 0, "");
    return 0;
}

/* No copy is known. The disk is complete if this handover's copy is already the true one. */
static void is_owned(struct disk_job *j)
{
    const struct disk_record *r = disk_store_find(j->host->store, &j->id);
    if (r && r->kind == DISK_TRUE && vi_id_equal(&r->by, &j->handover))
        return;
    j->err = VI_EIO;
    snprintf(j->why, sizeof j->why, "its copy didn't end properly");
}

static void completed(struct disk_job *j)
{
    struct disk_way *w = of_handover(j->host, &j->handover, &j->id, true);
    if (!w) {
        disk_job_submit(j, is_owned, NULL);
        return;
    }
    if (w->running) { /* it is being served again */
        wait_for(w, j, completed);
        return;
    }
    if (w->result) {
        j->err = VI_EIO;
        snprintf(j->why, sizeof j->why, "its copy didn't end properly: %.180s", w->result_why);
    }
    disk_job_done(j);
}

int disk_way_complete(struct disks *s, const struct vi_id *handover, const struct vi_id *id,
                      hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_of(s, handover, id, done, arg, &err);
    struct disk_way *w;
    if (!j)
        return err;
    j->passes = PASSES_AT_ONCE;
    w = of_handover(j->host, handover, id, true);
    if (!w) {
        disk_job_submit(j, is_owned, NULL);
    } else if (w->running) {
        j->deadline = uv_now(j->host->loop) + COMPLETE_MS;
        wait_for(w, j, completed);
    } else {
        disk_job_later(j, w->result ? VI_EIO : 0, w->result_why);
    }
    return 0;
}

void disk_ways_late(struct disk_host *h)
{
    uint64_t now = uv_now(h->loop);
    for (struct disk_way *w = h->ways; w; w = w->next)
        for (struct disk_job *j = w->waiting; j; j = j->next)
            if (w->running && j->deadline && now >= j->deadline) {
                j->deadline = 0;
                stop(w);
            }
}

void disk_way_end_then(struct disk_job *j, bool alone, void (*go)(struct disk_job *j))
{
    struct disk_way *w = find(j->host, &j->id);
    if (!w || (!alone && !vi_id_equal(&w->handover, &j->handover))) {
        go(j);
    } else if (vi_id_equal(&w->handover, &j->handover)) {
        disk_way_stop_then(w, j, go);
    } else {
        disk_job_later(j, VI_ESTATE, "another migration is copying it");
    }
}
