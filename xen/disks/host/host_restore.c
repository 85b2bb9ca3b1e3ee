/* Makes a guest's disks from a backup. See disks.h and host_set.h.
 *
 * Their records are written last, when the whole stream has come and is on the disk. Without a
 * record there is no disk, so a failure or a crash before that leaves nothing. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "xen/disks/host/host_set.h"

/* An old copy has the id that the disk gets again. */
static void allocate(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    struct disk_store *store = j->host->store;

    for (unsigned i = 0; i < w->set.n && !j->err; i++) {
        const struct disk_of_set *k = &w->set.disk[i];
        const struct disk_record *there = disk_store_find(store, &k->id);
        if (there && there->kind == DISK_OLD)
            j->err = disk_store_remove(store, &k->id, j->why, sizeof j->why);
        if (!j->err)
            j->err = disk_store_begin(store, &w->made[i], &k->id, k->name, k->sectors, j->why,
                                      sizeof j->why);
        w->n_made += !j->err;
    }
}

static bool cannot_write(struct disk_set_work *w, unsigned i)
{
    return disk_set_fail(w, VI_EIO, "disk %s can't be written: %s", w->made[i].name,
                         strerror(errno));
}

static bool receive(struct disk_set_work *w, const int *files)
{
    uint64_t sectors[BACKUP_DISKS_MAX];
    uint8_t head[BACKUP_HEAD];
    struct backup_record r;

    for (unsigned i = 0; i < w->set.n; i++)
        sectors[i] = w->made[i].sectors;
    while (disk_set_agent_stays(w) &&
           disk_set_transfer(w, false, head, sizeof head, disk_set_agent_stays)) {
        if (backup_record_decode(&r, head, sectors, w->set.n) || r.kind == BACKUP_FAILED)
            return disk_set_fail(w, VI_EPROTO, "the command has sent something that isn't valid");
        if (r.kind == BACKUP_DONE)
            return true;
        if (r.kind == BACKUP_DISK)
            w->made[r.disk].sector_size = r.length == DISK_SECTOR ? 0 : r.length;
        if (r.kind != BACKUP_DATA)
            continue;

        if (!disk_set_transfer(w, false, w->data, r.length, disk_set_agent_stays))
            return false;
        if (!file_write_all_at(files[r.disk], w->data, r.length, r.offset))
            return cannot_write(w, r.disk);
    }
    return false;
}

static void fill(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    int files[BACKUP_DISKS_MAX];
    char path[DISK_PATH * 2];
    unsigned n = w->n_made;

    for (unsigned i = 0; i < n; i++) {
        disk_store_bytes(j->host->store, &w->made[i], path); /* uses only what never changes */
        files[i] = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
        if (files[i] < 0)
            cannot_write(w, i);
    }

    bool whole = !j->err && receive(w, files);
    for (unsigned i = 0; i < n; i++) {
        if (whole && fsync(files[i]))
            cannot_write(w, i);
        if (files[i] >= 0)
            close(files[i]);
    }
}

/* All disks or none. */
static void commit(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    struct disk_store *store = j->host->store;
    char why[DISK_WHY];
    unsigned done = 0;

    while (!j->err && done < w->n_made) {
        j->err = disk_store_commit(store, &w->made[done], j->why, sizeof j->why);
        done += !j->err;
    }
    for (unsigned i = 0; j->err && i < w->n_made; i++)
        if (i < done)
            (void)disk_store_remove(store, &w->made[i].id, why, sizeof why);
        else
            disk_store_abandon(store, &w->made[i]);
}

static void filled(struct disk_job *j)
{
    disk_job_submit(j, commit, disk_set_end);
}

static void allocated(struct disk_job *j)
{
    disk_job_apart(j, fill, filled);
}

int disk_restore(struct disks *s, const struct disk_set *set, int fd, hv_done *done, void *arg)
{
    int err;
    struct disk_set_work *w = disk_set_begin(s, set, fd, done, arg, &err);
    if (!w)
        return err;

    w->restores = true;
    disk_job_submit(w->job, allocate, allocated);
    return 0;
}
