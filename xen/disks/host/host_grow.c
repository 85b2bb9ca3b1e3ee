/* Enlarges a true copy. See disks.h.
 *
 * An LVM volume of the operator's is extended first. A thick one's new extents have what other
 * guests have left there. Clearing them takes long, so a thread of its own does that, while the
 * guest goes on with its former size. */
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/host/host_internal.h"

#define CLEARED_AT_ONCE ((64 << 20) / DISK_SECTOR)
#define COPIED          "it is being copied"

static void grow(struct disk_job *j)
{
    const struct disk_record *r = disk_store_find(j->host->store, &j->id);

    /* LVM rounds up. The daemon would follow that by a second growth. */
    if (r && !r->made)
        j->sectors = j->extension.sectors;
    if (!j->err)
        j->err = disk_store_grow(j->host->store, &j->id, j->sectors, j->why, sizeof j->why);
}

static void extend_work(struct disk_job *j)
{
    struct disk_store *s = j->host->store;
    struct disk_record found;

    if (disk_found_get(j->host, &j->id, &found)) {
        j->err = vi_fail(VI_EUNSUPPORTED, j->why, sizeof j->why, "its guest uses %s directly",
                         found.below);
        return;
    }

    j->err = disk_store_extend_volume(s, &j->id, j->sectors, &j->extension, j->why, sizeof j->why);
    if (!j->extension.must_clear)
        grow(j);
}

/* A guest that `xl` starts on the volume itself has the new sectors at once. */
static bool may_go_on(const struct disk_job *j)
{
    struct disk_host *h = j->host;
    struct disk_user user;
    char why[DISK_WHY];

    pthread_mutex_lock(&h->lock);
    bool agent_ends = h->end;
    pthread_mutex_unlock(&h->lock);
    return !agent_ends &&
           (!h->users || h->users->find(j->extension.path, &user, why, sizeof why) == VI_ENOTFOUND);
}

/* BLKZEROOUT passes the cache by, so it touches no sector of the guest's. */
static void clear_work(struct disk_job *j)
{
    struct disk_extension *x = &j->extension;
    const uint64_t end = x->added.first + x->added.sectors;
    int fd = open(x->path, O_WRONLY | O_CLOEXEC);
    bool well = fd >= 0;

    for (uint64_t at = x->added.first; well && at < end; at += CLEARED_AT_ONCE) {
        const uint64_t range[2] = {at * DISK_SECTOR, MIN(end - at, CLEARED_AT_ONCE) * DISK_SECTOR};
        well = may_go_on(j) && !ioctl(fd, BLKZEROOUT, range);
    }

    x->must_clear = !well || fsync(fd);
    if (x->must_clear)
        j->err = vi_fail(VI_EIO, j->why, sizeof j->why,
                         "the new space in %s wasn't cleared: the disk keeps its size until you "
                         "repeat this command",
                         x->path);
    if (x->is_set_aside)
        file_close(fd);
    else if (fd >= 0)
        disk_host_close_file(&j->host->disks, &j->id, fd);
}

static void end_work(struct disk_job *j)
{
    j->err = disk_store_cleared(j->host->store, &j->extension, j->err, j->why, sizeof j->why);
    grow(j);
}

static void cleared(struct disk_job *j)
{
    if (!j->err && disk_way_running(j->host, &j->id))
        j->err = vi_fail(VI_EAGAIN, j->why, sizeof j->why, COPIED);
    disk_job_submit(j, end_work, NULL);
}

static void extended(struct disk_job *j)
{
    if (j->extension.must_clear)
        disk_job_apart(j, clear_work, cleared);
    else
        disk_job_done(j);
}

/* A copy that is asked for later looks the disk up in the store's thread, so after this. */
int disk_grow(struct disks *s, const struct vi_id *id, uint64_t sectors, hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_new((struct disk_host *)s, done, arg, &err);

    if (!j)
        return err;
    j->id = *id;
    j->sectors = sectors;
    if (disk_way_running(j->host, id))
        disk_job_later(j, VI_EAGAIN, COPIED);
    else
        disk_job_submit(j, extend_work, extended);
    return 0;
}
