/* The list of backups and restores, and their streams. See host_set.h. */
#include "xen/disks/host/host_set.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/written.h"

#define LOOK_MS      1000
#define SILENCE_MOST (30 * VI_MIN) /* a command that was stopped must not keep a guest for good */

/* ---- the list; only the loop's thread uses it */

static struct disk_set_work *find(struct disk_host *h, const struct vi_id *id, unsigned *place)
{
    for (struct disk_set_work *w = h->sets; w; w = w->next)
        for (*place = 0; *place < w->set.n && !w->let_go && !w->is_detached; ++*place)
            if (vi_id_equal(&w->set.disk[*place].id, id))
                return w;
    return NULL;
}

bool disk_in_set(struct disk_host *h, const struct vi_id *id, bool restored)
{
    unsigned place;
    const struct disk_set_work *w = find(h, id, &place);
    return w && w->restores == restored;
}

void disk_backup_give_way(struct disk_host *h, const struct vi_id *id)
{
    unsigned place;
    struct disk_set_work *w = find(h, id, &place);
    if (w)
        w->gives_way = true;
}

void disk_host_will_write(struct disks *s, const struct vi_id *id, uint64_t at, size_t len)
{
    unsigned place;
    struct disk_set_work *w = find((struct disk_host *)s, id, &place);

    written_plain_add(disk_store_written(((struct disk_host *)s)->store, id).path, at, len);
    if (!w)
        return;

    pthread_mutex_lock(&w->plain);
    snapshot_plain_save(&w->saving[place].snapshot, at, len);
    pthread_mutex_unlock(&w->plain);
}

static void judge(struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;
    unsigned n = 0, place;

    for (const struct disk_set_work *other = h->sets; other; other = other->next)
        n++;
    if (n >= DISK_SETS_MAX)
        disk_job_fail(w->job, VI_EFULL,
                      "this host has %d backups and restores under way: try again", DISK_SETS_MAX);

    for (unsigned i = 0; i < w->set.n; i++) {
        const struct vi_id *id = &w->set.disk[i].id;
        if (find(h, id, &place) || disk_being_made(h, id))
            disk_job_fail(w->job, VI_ESTATE, "a disk of it is being backed up or made already");
        for (unsigned k = 0; k < i; k++)
            if (vi_id_equal(id, &w->set.disk[k].id))
                disk_job_fail(w->job, VI_EINVAL, "a disk is named twice");
    }
}

static void free_work(struct disk_set_work *w)
{
    close(w->fd);
    pthread_mutex_destroy(&w->plain);
    free(w->round);
    free(w->data);
    free(w);
}

struct disk_set_work *disk_set_begin(struct disks *s, const struct disk_set *set, int fd,
                                     hv_done *done, void *arg, int *err)
{
    struct disk_host *h = (struct disk_host *)s;
    struct disk_set_work *w = calloc(1, sizeof *w);
    *err = VI_ENOMEM;
    if (!w) {
        close(fd);
        return NULL;
    }

    w->set = *set;
    w->fd = fd;
    pthread_mutex_init(&w->plain, NULL);
    w->data = aligned_alloc(DISK_SECTOR_MAX, BACKUP_DATA_MAX);
    if (!w->data || !(w->job = disk_job_new(h, done, arg, err))) {
        free_work(w);
        return NULL;
    }

    w->job->set = w;
    judge(w);
    if (w->job->err) /* the disks are another job's */
        w->set.n = 0;
    w->next = h->sets;
    h->sets = w;
    return w;
}

void disk_set_end(struct disk_job *j)
{
    struct disk_set_work *w = j->set, **p = &j->host->sets;
    while (*p != w)
        p = &(*p)->next;
    *p = w->next;
    if (w->round)
        round_release(w->round);

    disk_job_done(j); /* first, so that the peer hears the reason before it sees the stream end */
    free_work(w);
}

/* ---- for the thread that has the job */

bool disk_set_agent_ends(const struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;
    pthread_mutex_lock(&h->lock);
    bool ends = h->end;
    pthread_mutex_unlock(&h->lock);
    return ends;
}

bool disk_set_agent_stays(struct disk_set_work *w)
{
    return !disk_set_agent_ends(w) ||
           disk_job_fail(w->job, VI_ECANCELED, "Violin is being stopped on the guest's host");
}

struct waiting {
    struct disk_set_work *w;
    bool (*go_on)(struct disk_set_work *w);
};

static bool may_wait(void *arg, vi_time silence)
{
    const struct waiting *x = arg;

    if (silence > SILENCE_MOST)
        return disk_job_fail(x->w->job, VI_ETIMEDOUT, "the command has stood still for %d minutes",
                             (int)(SILENCE_MOST / VI_MIN));
    return x->go_on(x->w);
}

bool disk_set_transfer(struct disk_set_work *w, bool sends, void *data, size_t len,
                       bool (*go_on)(struct disk_set_work *w))
{
    struct waiting x = {w, go_on};
    int err = disk_socket_pass(w->fd, sends, data, len, LOOK_MS, may_wait, &x);

    if (err == VI_EIO)
        return disk_job_fail(w->job, VI_ECANCELED, "the command has ended, or can't be reached");
    return !err;
}
