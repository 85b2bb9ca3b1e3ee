/* Makes a guest's disks from a backup. See disks.h, host_set.h and store_restore.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/host/host_set.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/chunks.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/store/store_restore.h"

#define CREDIT_PART   16 /* of a pool's free space is taken between two looks at it */
#define ZEROS_AT_ONCE (64U << 20)

/* A draft that is being written. */
struct target {
    int fd;
    bool thin;
    struct disk_place at;
    struct pool pool; /* `free`: what may be taken before the next look */
    uint64_t clean;   /* bytes; from here on it may show what a removed volume had */
};

static void allocate(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    struct home_entries entries;

    disk_host_entries(j->host, &entries);
    for (unsigned i = 0; i < w->set.n && !j->err; i++) {
        j->err = disk_store_draft(j->host->store, &w->set, i, &entries, &w->made[i], j->why,
                                  sizeof j->why);
        w->n_made += !j->err;
    }
}

static bool cannot_write(struct disk_set_work *w, unsigned i)
{
    return disk_job_fail(w->job, VI_EIO, "disk %s can't be written: %s", w->set.disk[i].name,
                         strerror(errno));
}

static bool clean_up_to(struct disk_set_work *w, struct target *t, uint64_t end)
{
    if (t->clean >= end)
        return true;

    uint8_t *scratch = malloc(DISK_IO_MAX);
    while (scratch && t->clean < end && disk_set_agent_stays(w)) {
        uint64_t n = end - t->clean < ZEROS_AT_ONCE ? end - t->clean : ZEROS_AT_ONCE;
        if (!zeros_write(t->fd, false, t->clean, n, scratch))
            break;
        t->clean += n;
    }
    free(scratch);
    return t->clean == end;
}

/* Other guests need the pool's reserve. It counts a write only when that has left the cache. */
static bool pool_allows(struct target *t, const char *path, size_t len)
{
    uint64_t sectors = len / DISK_SECTOR + 1 + 2 * t->pool.chunk;

    if (t->pool.free < sectors) {
        if (fsync(t->fd) || !pool_of_path(&t->pool, path) || t->pool.free < sectors)
            return false;
        t->pool.free = t->pool.free / CREDIT_PART + sectors;
    }
    t->pool.free -= sectors;
    return true;
}

static bool write_data(struct disk_set_work *w, struct target *t, const struct backup_record *r)
{
    if (t->thin && !pool_allows(t, t->at.path, r->length))
        return disk_job_fail(
            w->job, VI_EFULL,
            "the storage for disk %s is nearly full, or fails: name another with `--storage`",
            w->set.disk[r->disk].name);
    w->is_changed = true;
    if (t->thin && t->clean == UINT64_MAX && vi_id_is_zero(&w->set.point))
        return chunks_fill(t->fd, w->data, r->length, r->offset);

    if (!clean_up_to(w, t, r->offset))
        return false;
    if (t->clean < r->offset + r->length)
        t->clean = r->offset + r->length;
    return file_write_all_at(t->fd, w->data, r->length, r->offset);
}

static bool receive(struct disk_set_work *w, struct target *targets)
{
    uint64_t sectors[BACKUP_DISKS_MAX];
    uint8_t head[BACKUP_HEAD];
    struct backup_record r;

    for (unsigned i = 0; i < w->set.n; i++)
        sectors[i] = w->set.disk[i].sectors;
    while (disk_set_agent_stays(w) &&
           disk_set_transfer(w, false, head, sizeof head, disk_set_agent_stays)) {
        if (backup_record_decode(&r, head, sectors, w->set.n) || r.kind == BACKUP_FAILED)
            return disk_job_fail(w->job, VI_EPROTO,
                                 "the command has sent something that isn't valid");
        if (r.kind == BACKUP_DONE)
            return true;
        if (r.kind == BACKUP_DISK)
            w->made[r.disk].sector_size = r.length == DISK_SECTOR ? 0 : r.length;
        if (r.kind != BACKUP_DATA)
            continue;

        if (!disk_set_transfer(w, false, w->data, r.length, disk_set_agent_stays))
            return false;
        if (!write_data(w, &targets[r.disk], &r))
            return cannot_write(w, r.disk);
    }
    return false;
}

static void fill(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    struct target targets[BACKUP_DISKS_MAX] = {0};
    char path[DISK_PATH * 2];
    unsigned n = w->n_made;

    clones_make(w);
    for (unsigned i = 0; i < n; i++) {
        enum home_kind kind =
            disk_store_in_pool(j->host->store, &w->made[i]) ? HOME_THIN : w->made[i].home.kind;
        bool volume = kind != HOME_NONE && kind != HOME_FILE;

        disk_store_bytes(j->host->store, &w->made[i], path); /* uses only what never changes */
        targets[i].clean = volume && (kind == HOME_LVM || !home_keeps_zeros(path)) ? 0 : UINT64_MAX;
        if (!vi_id_is_zero(&w->set.disk[i].origin) || !vi_id_is_zero(&w->set.point))
            targets[i].clean = UINT64_MAX; /* a clone has its bytes */
        targets[i].at = disk_store_outside(j->host->store, &w->made[i]);
        targets[i].thin = kind == HOME_THIN || (kind == HOME_FILE && zeros_is_sparse(path));
        targets[i].fd = open(path, O_RDWR | O_CLOEXEC | (volume ? O_EXCL : O_NOFOLLOW));
        if (targets[i].fd < 0)
            cannot_write(w, i);
    }

    bool whole = !j->err && receive(w, targets);
    for (unsigned i = 0; i < n; i++) {
        struct target *t = &targets[i];
        /* A volume may be rounded up, and its disk then grows. */
        if (whole && !(clean_up_to(w, t, (uint64_t)lseek(t->fd, 0, SEEK_END)) && !fsync(t->fd)))
            cannot_write(w, i);
        file_close(t->fd);
    }
}

static void commit(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    struct home_entries entries;
    bool settles = !j->err;

    disk_host_entries(j->host, &entries);
    if (settles)
        j->err = disk_store_settle_drafts(j->host->store, &w->set, &entries, w->made, j->why,
                                          sizeof j->why);
    for (unsigned i = 0; i < w->n_made; i++)
        disk_store_drop_draft(j->host->store, &w->made[i]);
    if (!j->err && !vi_id_is_zero(&w->set.point))
        point_restored(w);
    for (unsigned i = 0; settles && i < w->set.n; i++)
        disk_host_lost_device(j->host, &w->set.disk[i].id);
}

/* What was known of the former copies doesn't hold for the new ones. */
static void committed(struct disk_job *j)
{
    for (unsigned i = 0; i < j->set->set.n && !j->err; i++) {
        const struct vi_id *id = &j->set->set.disk[i].id;
        disk_way_forget(j->host, id);
        disk_ailing_forget(j->host, id);
        disk_found_forget(j->host, id);
    }
    disk_set_end(j);
}

static void filled(struct disk_job *j)
{
    for (unsigned i = 0; i < j->set->set.n; i++)
        if (disk_way_running(j->host, &j->set->set.disk[i].id))
            disk_job_fail(j, VI_ESTATE, "disk %s is being copied", j->set->set.disk[i].name);
    disk_job_submit(j, commit, committed);
}

static void allocated(struct disk_job *j)
{
    disk_job_apart(j, fill, filled);
}

static void admit(struct disk_job *j)
{
    if (clones_await_round(j->set, admit))
        return;

    clones_admit(j->set);
    disk_job_submit(j, allocate, allocated);
}

int disk_restore(struct disks *s, const struct disk_set *set, int fd, hv_done *done, void *arg)
{
    int err;
    struct disk_set_work *w = disk_set_begin(s, set, fd, done, arg, &err);
    if (!w)
        return err;

    w->restores = true;
    admit(w->job);
    return 0;
}
