/* Verifies one piece of a disk over the stream of its standby's mirror.
 *
 * 1. A thread of its own scans the piece, because the mirror's must never wait for a slow disk.
 * 2. If anything looks different, a second one stops the guest's requests and judges that.
 *
 * The mirror may end at any time. It then waits only while its copy is in use, and not for a stop
 * that has yet to take effect: that may need the release which follows the mirror's end.
 *
 * A stop has no watchdog, or a late repair could overwrite a newer write. If the agent dies in it,
 * the release of the hold resumes the device. */
#include "xen/disks/host/host_verify.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/store/store_history.h"
#include "xen/disks/verify/verifier.h"

#define NO_STANDBY "it has no whole standby copy"

struct verification {
    struct verifier verifier;
    struct disk_host *host;
    struct vi_id id;
    char device[DISK_NAME];
    disks_verified *done;
    void *arg;

    /* The rest is protected by the host's lock. */
    struct verification *next;
    struct disk_way *way; /* NULL: the mirror has ended */
    bool uses_way, stops;
};

/* ---- what the threads share */

/* Call it with the host's lock. */
static struct verification **place_of(struct disk_host *h, const struct vi_id *id)
{
    struct verification **p = &h->verifications;

    while (*p && !vi_id_equal(&(*p)->id, id))
        p = &(*p)->next;
    return p;
}

static void set_flag(struct verification *v, bool *flag, bool value)
{
    pthread_mutex_lock(&v->host->lock);
    *flag = value;
    pthread_cond_broadcast(&v->host->kept);
    pthread_mutex_unlock(&v->host->lock);
}

void disk_verify_let_go(struct disk_way *w)
{
    struct disk_host *h = w->host;
    struct verification *v;

    pthread_mutex_lock(&h->lock);
    w->ends = true;
    while ((v = *place_of(h, &w->id)) && v->way == w && v->uses_way) {
        shutdown(w->fd, SHUT_RDWR);
        pthread_cond_wait(&h->kept, &h->lock);
    }
    if (v && v->way == w)
        v->way = NULL;
    pthread_mutex_unlock(&h->lock);
}

void disk_verify_await(struct disk_host *h, const struct vi_id *id)
{
    pthread_mutex_lock(&h->lock);
    for (const struct verification *v; (v = *place_of(h, id)) && v->stops;)
        pthread_cond_wait(&h->kept, &h->lock);
    pthread_mutex_unlock(&h->lock);
}

bool disk_verify_stops(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;

    pthread_mutex_lock(&h->lock);
    const struct verification *v = *place_of(h, id);
    bool stops = v && v->stops;
    pthread_mutex_unlock(&h->lock);
    return stops;
}

/* ---- in threads of their own */

/* A loop device would answer from its file's cache. */
static int open_primary(const struct disk_way *w)
{
    struct disk_source from = {0};

    w->host->devices->source(w, &from);
    bool has_file = from.file && disk_lies_on(from.below, from.file);
    return open(has_file ? from.file : from.below, O_RDONLY | O_CLOEXEC);
}

static bool rewrite(void *way, const uint8_t *data, size_t length, uint64_t at)
{
    const struct disk_way *w = way;

    return w->host->devices->rewrite(w, data, length, at);
}

static int run_on(struct verifier *v, const struct disk_way *w, int (*step)(struct verifier *))
{
    if ((v->disk = open_primary(w)) < 0)
        return vi_fail(VI_EIO, v->why, sizeof v->why, "the primary copy can't be opened");

    int err = step(v);
    close(v->disk);
    if (v->distrusts_primary)
        disk_history_note_failure(w->host->store);
    return err;
}

static void run_with_way(struct disk_job *j, int (*step)(struct verifier *))
{
    struct verification *v = j->arg;

    pthread_mutex_lock(&v->host->lock);
    const struct disk_way *w = v->way;
    v->uses_way = w != NULL;
    pthread_mutex_unlock(&v->host->lock);

    if (!w || (v->stops && !v->host->devices->is_drained(w)))
        j->err = vi_fail(VI_ESTATE, j->why, sizeof j->why, NO_STANDBY);
    else if ((j->err = run_on(&v->verifier, w, step)) != 0)
        memcpy(j->why, v->verifier.why, sizeof v->verifier.why);
    set_flag(v, &v->uses_way, false);
}

static void scan_work(struct disk_job *j)
{
    run_with_way(j, verifier_scan);
}

static void judge_work(struct disk_job *j)
{
    const struct verification *v = j->arg;
    bool has_device = j->host->devices->are_blocks;

    j->err = has_device ? dm_suspend(v->device, true, j->why, sizeof j->why) : 0;
    if (!j->err)
        run_with_way(j, verifier_judge);
    if (has_device)
        (void)dm_resume(v->device, NULL, 0);
}

/* ---- in the loop's thread */

static void free_verification(struct verification *v)
{
    free(v->verifier.ours);
    free(v->verifier.theirs);
    free(v);
}

static void on_done(void *verification, int err, const char *detail)
{
    struct verification *v = verification;
    struct disk_host *h = v->host;

    pthread_mutex_lock(&h->lock);
    struct verification **place = place_of(h, &v->id);
    if (*place == v)
        *place = v->next;
    pthread_cond_broadcast(&h->kept);
    pthread_mutex_unlock(&h->lock);

    v->done(v->arg, err, detail, &v->verifier.result);
    free_verification(v);
}

/* Others would resume the device, or have it resumed under them. */
static bool may_stop(struct disk_host *h, const struct vi_id *id)
{
    const struct disk_way *w = disk_way_of_standby(h, id, false);

    return w && w->held && !w->stands && !disk_way_of_successor(h, id) &&
           !disk_in_set(h, id, false) && !disk_host_is_stopped(&h->disks, id) && !h->closing;
}

static void scanned(struct disk_job *j)
{
    struct verification *v = j->arg;

    if (j->err || !v->verifier.suspects) {
        disk_job_done(j);
    } else if (may_stop(j->host, &j->id)) {
        set_flag(v, &v->stops, true);
        disk_job_apart(j, judge_work, NULL);
    } else {
        disk_job_later(j, VI_EAGAIN, "it is being backed up, copied or given a snapshot");
    }
}

static bool is_valid(const struct verify_order *o, uint64_t sectors)
{
    const struct disk_range p = o->piece;

    if (!p.sectors || p.sectors > VERIFY_PIECE_MOST || p.first >= sectors ||
        p.sectors > sectors - p.first)
        return false;

    bool ends_well = p.sectors % VERIFY_BLOCK == 0 || p.first + p.sectors == sectors;
    return p.first % VERIFY_BLOCK == 0 && ends_well && o->wrong < VERIFY_BOTH;
}

/* Call it with the host's lock. */
static int attach(struct verification *v, char *why, size_t cap)
{
    struct disk_way *w = disk_way_of_standby(v->host, &v->id, false);
    struct verification **place = place_of(v->host, &v->id);

    if (!w || !w->keep.holds || w->ends)
        return vi_fail(VI_ESTATE, why, cap, NO_STANDBY);
    if (!is_valid(&v->verifier.order, w->sectors))
        return vi_fail(VI_EINVAL, why, cap, "that range isn't valid");
    if (*place)
        return vi_fail(VI_EAGAIN, why, cap, "it is being verified already");

    *place = v;
    v->verifier.arg = v->way = w;
    v->verifier.copy = w->copy;
    v->verifier.sectors = w->sectors;
    memcpy(v->device, w->device, sizeof v->device);
    return 0;
}

static void begin(struct disk_job *j)
{
    char why[DISK_WHY];

    pthread_mutex_lock(&j->host->lock);
    int err = attach(j->arg, why, sizeof why);
    pthread_mutex_unlock(&j->host->lock);

    if (err)
        disk_job_later(j, err, why);
    else
        disk_job_apart(j, scan_work, scanned);
}

int disk_verify(struct disks *s, const struct vi_id *id, const struct verify_order *order,
                disks_verified *done, void *arg)
{
    struct verification *v = malloc(sizeof *v);
    struct disk_job *j = NULL;
    int err = VI_ENOMEM;

    if (!v)
        return err;
    *v = (struct verification){.host = (struct disk_host *)s, .id = *id, .done = done, .arg = arg};
    v->verifier = (struct verifier){.order = *order,
                                    .ours = aligned_alloc(DISK_SECTOR_MAX, DIGEST_SPAN),
                                    .theirs = aligned_alloc(DISK_SECTOR_MAX, DIGEST_SPAN),
                                    .rewrite = rewrite};
    if (v->verifier.ours && v->verifier.theirs)
        j = disk_job_new(v->host, on_done, v, &err);
    if (!j) {
        free_verification(v);
        return err;
    }

    j->id = *id;
    begin(j);
    return 0;
}
