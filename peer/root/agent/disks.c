/* Carries out the peer's requests about disks. request.c has checked their bounds. disk_host knows
 * which disks exist and which handover made them, and refuses what isn't allowed.
 *
 * A copy has one or two descriptors. The second one comes first, in a request of its own
 * (`disk.hashes`), and waits here for the next `disk.mirror` or `disk.serve` of the same handover
 * and disk. A list is sent in pages before its answer. Progress is sent in notifications
 * (`disk.progress`) that name the request. */
#include "peer/root/agent/internal.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/common/link/wire.h"
#include "xen/libxl/backend.h"

/* Is it a local stream socket, as the peer makes them? The kernel's nbd client gets it, and the
 * peer must not reach the kernel's code for other families that way. */
static bool is_stream(int fd)
{
    int type = 0, family = 0;
    socklen_t size = sizeof type, also = sizeof family;
    return fd >= 0 && getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 &&
           type == SOCK_STREAM && getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &also) == 0 &&
           family == AF_UNIX;
}

/* ---- second descriptors */

/* Returns the descriptor that has come for this copy, or -1. */
static int take_hashes(struct agent *a, const struct agent_request *q)
{
    for (unsigned i = 0; i < AGENT_HASHES_MAX; i++) {
        struct agent_hashes *h = &a->hashes[i];
        if (h->fd >= 0 && vi_id_equal(&h->handover, &q->handover) &&
            vi_id_equal(&h->disk, &q->disk)) {
            int fd = h->fd;
            h->fd = -1;
            return fd;
        }
    }
    return -1;
}

static void keep_hashes(struct agent_job *j)
{
    struct agent_hashes *there = NULL;
    int err = is_stream(j->fd) ? 0 : VI_EINVAL;
    int old = err ? -1 : take_hashes(j->a, &j->q);
    file_close(old); /* from an earlier attempt */
    for (unsigned i = 0; i < AGENT_HASHES_MAX && !there; i++)
        if (j->a->hashes[i].fd < 0)
            there = &j->a->hashes[i];
    if (!err &&
        !there) { /* a copy's request follows at once, so an older descriptor is no longer needed */
        there = &j->a->hashes[j->a->next_hashes++ % AGENT_HASHES_MAX];
        close(there->fd);
    }
    if (!err) {
        *there = (struct agent_hashes){.fd = j->fd, .handover = j->q.handover, .disk = j->q.disk};
        j->fd = -1;
    }
    agent_answer(j, err, "");
}

void agent_disk_forget(struct agent *a)
{
    for (unsigned i = 0; i < AGENT_HASHES_MAX; i++) {
        file_close_once(&a->hashes[i].fd);
    }
}

/* ---- answers */

static void on_progress(void *arg, uint64_t in_sync, uint64_t sectors, uint64_t to_copy)
{
    struct agent_job *j = arg;
    agent_notify(j, "disk.progress", &link_progress,
                 &(struct link_progress){j->q.id, in_sync, sectors, to_copy});
}

static void on_lost(void *arg, const struct disk_damage *damage)
{
    struct agent_job *j = arg;
    agent_notify(j, "disk.lost", &link_lost, &(struct link_lost){j->q.id, *damage});
}

static void on_list(void *arg, int err, const char *detail, const struct disk_info *disks,
                    unsigned n, const struct disk_space *space)
{
    struct agent_job *j = arg;
    if (err) {
        agent_answer(j, err, detail);
        return;
    }
    if (j->a->witness_only) { /* its pool is only for restore points */
        agent_result(j, &link_disks_listed, &(struct link_disks_listed){0, {.pool = space->pool}},
                     -1);
        return;
    }
    agent_send_pages(j, "disk.page", &link_disk, disks, n);
    agent_result(j, &link_disks_listed, &(struct link_disks_listed){n, *space}, -1);
}

static void answer_list(struct agent_job *j, int err, const char *detail, const char *method,
                        const struct codec *item, const void *items, unsigned n)
{
    if (err) {
        agent_answer(j, err, detail);
        return;
    }
    agent_send_pages(j, method, item, items, n);
    agent_result(j, &link_listed, &(struct link_listed){n}, -1);
}

static void on_snapshots(void *arg, int err, const char *detail, const struct disk_snap *snaps,
                         unsigned n)
{
    answer_list(arg, err, detail, "snapshot.page", &link_snap, snaps, n);
}

static void on_verified(void *arg, int err, const char *detail, const struct verify_result *r)
{
    if (err)
        agent_answer(arg, err, detail);
    else
        agent_result(arg, &link_verified, r, -1);
}

static void on_points(void *arg, int err, const char *detail, const struct disk_point *points,
                      unsigned n)
{
    answer_list(arg, err, detail, "point.page", &disk_point_codec, points, n);
}

static void on_note(void *arg, int err, const char *detail, const struct point_note *note)
{
    answer_list(arg, err, detail, "note.page", &point_note_codec, note, note != NULL);
}

static void on_rebound(void *arg, int err, const char *detail)
{
    struct agent_job *j = arg;

    if (!err && j->a->hv && !strcmp(j->a->options->hypervisor, "libxl") &&
        !hypervisor_libxl_follow_rebinds(j->a->hv))
        agent_answer(j, VI_EIO, "libxl can't store the guest's configuration: is /var full?");
    else
        agent_answer(j, err, detail);
}

/* ---- carrying out */

static int copy(struct agent_job *j, struct disks *d, const char **why)
{
    const struct agent_request *q = &j->q;
    int fd = j->fd, hashes = q->hashes ? take_hashes(j->a, q) : -1;
    bool standby = q->method == AGENT_DISK_STANDBY_MIRROR || q->method == AGENT_DISK_STANDBY_SERVE;
    if (!is_stream(fd) || ((q->hashes || standby) && hashes < 0)) {
        file_close(hashes);
        *why = "the copy's descriptors are missing, or aren't stream sockets";
        return VI_EINVAL;
    }
    j->fd = -1; /* disks.h: the operation owns it in every case */
    if (q->method == AGENT_DISK_BACKUP)
        return d->ops->backup(d, &q->set, fd, on_progress, agent_done, j);
    if (q->method == AGENT_DISK_RESTORE)
        return d->ops->restore(d, &q->set, fd, agent_done, j);
    if (q->method == AGENT_DISK_ROUND)
        return d->ops->point(d, &q->point, &q->set, fd, on_progress, agent_done, j);
    if (q->method == AGENT_DISK_MIRROR)
        return d->ops->mirror(d, &q->handover, &q->disk, fd, hashes, on_progress, agent_done, j);
    if (q->method == AGENT_DISK_SALVAGE)
        return d->ops->salvage(d, &q->handover, &q->disk, fd, hashes, on_progress, on_lost,
                               agent_done, j);
    if (q->method == AGENT_DISK_STANDBY_MIRROR)
        return d->ops->standby_mirror(d, &q->handover, &q->disk, fd, hashes, on_progress,
                                      agent_done, j);
    if (q->method == AGENT_DISK_STANDBY_SERVE)
        return d->ops->standby_serve(d, &q->handover, &q->disk, fd, hashes, agent_done, j);
    return d->ops->serve(d, &q->handover, &q->disk, fd, hashes, agent_done, j);
}

static int lend(struct agent_job *j, struct disks *d)
{
    int fd = j->fd;
    if (!is_stream(fd) || !d->ops->lend)
        return VI_EINVAL;
    j->fd = -1;
    return d->ops->lend(d, fd, agent_done, j);
}

static int write_note(struct agent_job *j, struct disks *d)
{
    struct point_note note = {j->q.point.id, j->q.note_revision, .len = (unsigned)j->q.note_len};

    if (!note.len)
        return VI_EINVAL;
    memcpy(note.bytes, j->q.note, note.len);
    return d->ops->write_note(d, &note, agent_done, j);
}

static int carry_out(struct agent_job *j, struct disks *d, const char **why)
{
    const struct disks_ops *o = d->ops;
    const struct agent_request *q = &j->q;
    switch (q->method) {
    case AGENT_DISK_LIST: return o->list(d, on_list, j);
    case AGENT_DISK_CREATE:
        return (q->converts ? o->convert : o->create)(d, &q->disk, q->name, q->sectors,
                                                      q->has_image ? q->hash : NULL, on_progress,
                                                      agent_done, j);
    case AGENT_DISK_ADOPT: return o->adopt(d, &q->disk, q->name, q->path, agent_done, j);
    case AGENT_DISK_REMOVE: return o->remove(d, &q->disk, agent_done, j);
    case AGENT_DISK_GROW: return o->grow(d, &q->disk, q->sectors, agent_done, j);
    case AGENT_DISK_MOVE:
        return o->move(d, &q->handover, &q->disk, q->forced, on_progress, agent_done, j);
    case AGENT_DISK_SNAPSHOT: return o->snapshot(d, &q->snap, agent_done, j);
    case AGENT_DISK_SNAPSHOTS: return o->snapshots(d, on_snapshots, j);
    case AGENT_DISK_POINT: return o->point(d, &q->point, NULL, -1, NULL, agent_done, j);
    case AGENT_DISK_POINTS: return o->points(d, on_points, j);
    case AGENT_DISK_POINTS_OF: return o->points_of(d, &q->point.replica, on_points, j);
    case AGENT_DISK_NOTE_WRITE: return write_note(j, d);
    case AGENT_DISK_NOTE_READ: return o->read_note(d, &q->point.id, on_note, j);
    case AGENT_DISK_REBIND: return o->rebind(d, &q->disk, on_rebound, j);
    case AGENT_DISK_REVIVE: return o->revive(d, &q->disk, agent_done, j);
    case AGENT_DISK_WORTH: return o->set_worth(d, &q->disk, q->worth, agent_done, j);
    case AGENT_DISK_STANDBY_MAKE:
        return o->standby_place(d, &q->handover, &q->disk, q->name, q->sectors, q->generation,
                                q->wish, agent_done, j);
    case AGENT_DISK_STANDBY_STEP:
        return o->standby_step(d, &q->handover, &q->disk, q->step, agent_done, j);
    case AGENT_DISK_VERIFY: return o->verify(d, &q->disk, &q->verify, on_verified, j);
    case AGENT_DISK_BACKUP:
    case AGENT_DISK_RESTORE:
    case AGENT_DISK_ROUND:
    case AGENT_DISK_STANDBY_MIRROR:
    case AGENT_DISK_STANDBY_SERVE:
    case AGENT_DISK_MIRROR:
    case AGENT_DISK_SALVAGE:
    case AGENT_DISK_SERVE: return copy(j, d, why);
    case AGENT_DISK_LEND: return lend(j, d);
    case AGENT_DISK_FINISH: return o->finish(d, &q->handover, &q->disk, agent_done, j);
    case AGENT_DISK_UNMIRROR: return o->unmirror(d, &q->handover, &q->disk, agent_done, j);
    case AGENT_DISK_RETIRE:
        return o->retire(d, &q->handover, &q->disk, q->generation, agent_done, j);
    case AGENT_DISK_MAKE:
        return o->place(d, &q->handover, &q->disk, q->name, q->sectors, q->base, q->wish,
                        agent_done, j);
    case AGENT_DISK_COMPLETE: return o->complete(d, &q->handover, &q->disk, agent_done, j);
    case AGENT_DISK_OWN: return o->own(d, &q->handover, &q->disk, q->generation, agent_done, j);
    case AGENT_DISK_DISCARD: return o->discard(d, &q->handover, &q->disk, agent_done, j);
    default: return VI_EUNSUPPORTED;
    }
}

void agent_disk(struct agent_job *j)
{
    const char *why = "";
    int err;
    if (!j->a->disks) {
        agent_answer(j, VI_EUNSUPPORTED, j->a->no_disks);
    } else if (j->q.method == AGENT_DISK_HASHES) {
        keep_hashes(j);
    } else {
        err = carry_out(j, j->a->disks, &why);
        if (err)
            agent_answer(j, err, why);
    }
}
