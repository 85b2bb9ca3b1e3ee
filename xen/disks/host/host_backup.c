/* Sends a guest's disks as they were at one instant. See disks.h and host_set.h.
 *
 * Each disk gets a room and a snapshot, and then all snapshots are taken together. Each is read
 * twice, because an archive names a file's holes before its data. The snapshots are removed before
 * the last record is sent.
 *
 * A room is a disk that is never committed, so the next agent removes one that this one leaves.
 * Disks in the pool need none, if that has space for thin snapshots and LVM makes them. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/amount.h"
#include "peer/base/log.h"
#include "peer/base/file.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/stalled.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/pool/delta.h"
#include "xen/disks/store/store_history.h"

#define ROOM_LEAST  ((uint64_t)(1 << 30) / DISK_SECTOR)
#define ROOM_PART   5  /* by default a snapshot has room for a fifth of its disk */
#define MEMORY_PART 32 /* of this host's memory, for the snapshots of one backup */
#define LOOK_EVERY  VI_SEC

static bool fail_disk(struct disk_set_work *w, unsigned i, int err, const char *why)
{
    return disk_job_fail(w->job, err, "disk %s: %s", w->saving[i].name, why);
}

/* ---- preparing, in the store's thread */

static uint64_t room_for(const struct disk_set_work *w, unsigned i, uint64_t available)
{
    uint64_t sectors = w->set.disk[i].sectors, room = w->set.room;
    if (!room) {
        room = sectors / ROOM_PART > ROOM_LEAST ? sectors / ROOM_PART : ROOM_LEAST;
        room = vi_lesser(room, available / w->set.n);
    }
    return (vi_lesser(room, sectors - 1) / SNAPSHOT_CHUNK + 1) * SNAPSHOT_CHUNK;
}

/* A host whose storage is full needs its backups most. Pages are taken only as the guest writes. */
static bool make_room_in_memory(struct disk_saving *k, uint64_t sectors)
{
    k->memory = memfd_create("snapshot", MFD_CLOEXEC);
    if (k->memory < 0 || ftruncate(k->memory, (off_t)(sectors * DISK_SECTOR)))
        return false;

    k->snapshot.room_sectors = sectors;
    snprintf(k->snapshot.room, sizeof k->snapshot.room, "/proc/self/fd/%d", k->memory);
    return true;
}

/* Unless the operator says how much, half of the host's room stays free. */
static bool make_room(struct disk_set_work *w, unsigned i, uint64_t available)
{
    struct disk_store *store = w->job->host->store;
    struct snapshot *s = &w->saving[i].snapshot;
    char why[DISK_WHY];

    uint64_t memory = (uint64_t)(sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE)) / DISK_SECTOR;
    uint64_t in_memory = room_for(w, i, memory / MEMORY_PART);
    s->room_sectors = room_for(w, i, available / 2);
    if (in_memory > s->room_sectors && make_room_in_memory(&w->saving[i], in_memory))
        return true;

    int err = disk_store_begin_beside(store, &w->set.disk[i].id, &w->made[w->n_made],
                                      s->room_sectors, why, sizeof why);
    if (err && !w->set.room && w->saving[i].memory < 0 &&
        make_room_in_memory(&w->saving[i], in_memory))
        return true;
    if (err == VI_EFULL)
        return fail_disk(w, i, err,
                         "this host has no room for its snapshot: try a smaller `--room`, or none");
    if (err)
        return fail_disk(w, i, err, why);

    disk_store_bytes(store, &w->made[w->n_made++], s->room);
    return true;
}

/* Such a guest's writes pass by the snapshot. */
static bool has_no_direct_user(struct disk_set_work *w, unsigned i, const struct disk_record *r)
{
    const struct disk_users *users = w->job->host->users;
    struct disk_user user;
    char why[DISK_WHY];

    const struct disk_place at = disk_store_outside(w->job->host->store, r);
    if (!users || !at.path[0] || users->find(at.path, &user, why, sizeof why) == VI_ENOTFOUND)
        return true;
    snprintf(why, sizeof why, "a guest uses %s directly", at.path);
    return fail_disk(w, i, VI_EUNSUPPORTED, why);
}

static bool look_up(struct disk_set_work *w, unsigned i)
{
    struct disk_host *h = w->job->host;
    const struct disk_record *r = disk_store_find(h->store, &w->set.disk[i].id);
    struct disk_saving *k = &w->saving[i];
    char why[DISK_WHY], bytes[DISK_PATH * 2];
    enum disk_hold hold;

    if (!r || r->kind != DISK_TRUE)
        return disk_job_fail(w->job, VI_ENOTFOUND,
                             "this host hasn't the primary copy of one of its disks");
    memcpy(k->name, r->name, sizeof k->name);
    if (r->sectors != w->set.disk[i].sectors)
        return fail_disk(w, i, VI_EAGAIN, "it has just grown: try again");
    if (disk_store_holds(h->store, &r->id, &hold, why, sizeof why) ||
        hold != (k->mirrored ? DISK_HELD : DISK_FREE))
        return fail_disk(w, i, VI_EAGAIN, "its standby copy is being made or given up: try again");
    if (!has_no_direct_user(w, i, r))
        return false;

    int err = disk_host_check_source(h, r, k->mirrored, why, sizeof why);
    if (err)
        return fail_disk(w, i, err, why);

    k->at = disk_store_outside(h->store, r);
    k->sector_size = disk_store_sector_size(h->store, r);
    k->snapshot.sectors = r->sectors;
    k->snapshot.holds = k->mirrored;
    disk_store_bytes(h->store, r, bytes);
    if (disk_store_in_file(h->store, r))
        k->file = zeros_open_holes(bytes, NULL);
    err = h->devices->find_origin(h, r, k, why, sizeof why);
    return !err || fail_disk(w, i, err, why);
}

static void open_snapshots(struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;
    uint64_t available = disk_store_room(h->store);
    char why[DISK_WHY] = "";

    for (unsigned i = 0; i < w->set.n && !w->job->err && make_room(w, i, available); i++) {
        w->saving[i].begun = true;
        int err = h->devices->open_snapshot(&w->saving[i].snapshot, why, sizeof why);
        if (err)
            fail_disk(w, i, err, why);
    }
}

static void prepare(struct disk_job *j)
{
    struct disk_set_work *w = j->set;

    if (!vi_id_is_zero(&w->set.point)) {
        point_backup_begin(w);
        return;
    }

    w->thin = backup_thin_fits(w);
    for (unsigned i = 0; i < w->set.n && !j->err; i++)
        (void)look_up(w, i);
    if (!w->thin)
        open_snapshots(w);
}

/* ---- taking the snapshots */

/* The device mapper's snapshots need nothing of LVM. The disks may have changed since prepare(). */
static bool do_without_lvm(struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;

    disk_turn_begin(h, w->job);
    backup_thin_end(w);
    w->thin = false;
    for (unsigned i = 0; i < w->set.n && !w->job->err; i++)
        (void)look_up(w, i);
    open_snapshots(w);
    disk_host_look(h);
    disk_turn_end(h);
    return !w->job->err;
}

static bool take_snapshots(struct disk_set_work *w)
{
    char why[DISK_WHY];
    int err = w->thin && !w->point ? backup_thin_take(w, why, sizeof why) : 0;

    /* LVM may have suspended this volume. Other snapshots of plain files are taken in the loop. */
    if (err && (stalled_in(w->saving[0].at.path, NULL, 0) || !w->job->host->devices->are_blocks))
        return disk_job_fail(w->job, err, "%s", why);
    if (err) {
        vi_log(VI_LOG_WARN, "disk", "a backup does without thin snapshots: %s", why);
        if (!do_without_lvm(w))
            return false;
    }
    return w->thin || w->job->host->devices->take_apart(w);
}

/* ---- reading */

static bool check_snapshots(struct disk_set_work *w)
{
    char why[DISK_WHY] = SNAPSHOT_FULL;
    w->checked_at = vi_clock_boottime();

    for (unsigned i = 0; i < w->set.n; i++) {
        struct snapshot *s = &w->saving[i].snapshot;
        int err;
        if (!w->point && pool_is_exhausted(s->room, w->thin ? s->fd : s->room_fd))
            return fail_disk(w, i, VI_EFULL,
                             "`disk-pool` is nearly full, so its snapshot gives way");
        err = w->thin ? 0 : w->job->host->devices->check_snapshot(w, s, why, sizeof why);
        if (err)
            return fail_disk(w, i, err, why);
    }
    return true;
}

bool backup_may_go_on(struct disk_set_work *w)
{
    if (w->gives_way && w->round && !w->is_detached)
        return disk_job_fail(w->job, VI_EAGAIN,
                             "its round has given way to a migration or a standby");
    if (w->gives_way && !w->round)
        return disk_job_fail(w->job, VI_ECANCELED,
                             "the guest needs a new standby copy, which comes first: try again");
    return disk_set_agent_stays(w) &&
           (vi_clock_boottime() - w->checked_at < LOOK_EVERY || check_snapshots(w));
}

bool backup_read(struct disk_set_work *w, unsigned i, size_t len, uint64_t at)
{
    const struct snapshot *s = &w->saving[i].snapshot;
    bool well;
    if (!backup_may_go_on(w))
        return false;

    well = w->thin ? file_read_all_at(s->fd, w->data, len, at)
                   : w->job->host->devices->read_snapshot(w, s, len, at);
    if (!well && check_snapshots(w)) {
        disk_history_note_failure(w->job->host->store);
        disk_job_fail(w->job, VI_EIO, "disk %s can't be read at %llu MiB", w->saving[i].name,
                      (unsigned long long)(at >> 20));
    }
    return well;
}

/* ---- ending the snapshots */

void backup_end_snapshots(struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;
    char why[DISK_WHY];

    if (w->let_go)
        return;
    for (unsigned i = 0; i < w->set.n; i++) {
        struct disk_saving *k = &w->saving[i];
        if (k->begun)
            h->devices->end_snapshot(w, &k->snapshot);
        file_close(k->file);
        file_close(k->memory);
    }

    disk_turn_begin(h, w->is_detached ? NULL : w->job);
    if (w->thin)
        backup_thin_end(w);
    for (; w->n_made; w->n_made--)
        disk_store_abandon(h->store, &w->made[w->n_made - 1]);
    for (unsigned i = 0; i < w->set.n; i++) {
        const struct vi_id *id = &w->set.disk[i].id;
        if (w->saving[i].own_device && !disk_store_release(h->store, id, why, sizeof why))
            disk_host_lost_device(h, id);
    }
    disk_turn_end(h);
    w->let_go = true;
}

/* ---- sending */

/* After a failure the guest gets rid of its snapshots at once. The record is still finished, so
 * that the command can be told the reason when it reads on. */
static bool waits_for_command(struct disk_set_work *w)
{
    if (!w->let_go && !backup_may_go_on(w))
        backup_end_snapshots(w);
    return disk_set_agent_stays(w);
}

static bool send_record(struct disk_set_work *w, struct backup_record r, void *bytes)
{
    uint8_t head[BACKUP_HEAD];
    backup_record_encode(head, &r);
    w->sent_at = vi_clock_boottime();
    w->torn = !disk_set_transfer(w, true, head, sizeof head, waits_for_command) ||
              !disk_set_transfer(w, true, bytes, backup_record_bytes(&r), waits_for_command);
    return !w->job->err;
}

/* Which grains of a disk have data. */
struct map {
    unsigned disk;
    uint64_t size, grain; /* bytes */
    uint8_t *bits;
    uint8_t *mapped; /* which of them a thin volume has at all; NULL: not known */
};

static bool has_data(const struct map *m, uint64_t at)
{
    return m->bits[at / m->grain / 8] & 1U << at / m->grain % 8;
}

static uint64_t step_of(const struct map *m)
{
    return vi_lesser(m->grain, BACKUP_DATA_MAX);
}

static void note_mapped(void *map, struct disk_range r)
{
    const struct map *m = map;
    uint64_t end = vi_lesser((r.first + r.sectors) * DISK_SECTOR, m->size);

    for (uint64_t grain = r.first * DISK_SECTOR / m->grain; grain * m->grain < end; grain++)
        m->mapped[grain / 8] |= (uint8_t)(1U << grain % 8);
}

/* A thin disk itself maps at least what it did at the instant: see skip_hole(). */
static void find_mapped(const struct disk_set_work *w, struct map *m)
{
    const struct disk_saving *k = &w->saving[m->disk];
    const struct delta d = {.volume = w->thin ? k->snapshot.room : k->at.path,
                            .folder = w->job->host->folder,
                            .socket = w->fd,
                            .visit = note_mapped,
                            .arg = m};
    char why[DISK_WHY];
    uint64_t sectors;

    bool can_tell =
        !stalled_in(d.volume, NULL, 0) && pool_mapped(d.volume, &sectors) && delta_is_installed();
    m->mapped = can_tell ? calloc(BACKUP_GRAINS_MAX / 8, 1) : NULL;
    if (m->mapped && delta_find(&d, why, sizeof why))
        note_mapped(m, (struct disk_range){0, m->size / DISK_SECTOR});
}

/* What is a hole now was one at the instant, because nothing is discarded under a snapshot. */
static uint64_t skip_hole(int file, const struct map *m, uint64_t at)
{
    uint64_t data = at + zeros_hole_at(file, at);

    while (m->mapped && data < m->size &&
           !(m->mapped[data / m->grain / 8] & 1U << data / m->grain % 8))
        data += m->grain - data % m->grain;
    return data < m->size ? data - data % step_of(m) : m->size;
}

static bool search(struct disk_set_work *w, struct map *m)
{
    for (uint64_t at = 0; (at = skip_hole(w->saving[m->disk].file, m, at)) < m->size;) {
        size_t len = vi_lesser(m->size - at, BACKUP_DATA_MAX);
        if (!backup_read(w, m->disk, len, at))
            return false;

        for (size_t in = 0; in < len; in += m->grain) {
            uint64_t grain = (at + in) / m->grain;
            if (!vi_all_zeros(w->data + in, vi_lesser(len - in, m->grain)))
                m->bits[grain / 8] |= (uint8_t)(1U << grain % 8);
        }
        at += len;
        if (vi_clock_boottime() - w->sent_at >= LOOK_EVERY &&
            !send_record(w, (struct backup_record){BACKUP_SEARCHED, m->disk, 0, at}, NULL))
            return false;
        if (at == m->size)
            break;
    }
    return true;
}

/* Sends a record of this kind for each run of grains with data. */
static bool send_runs(struct disk_set_work *w, const struct map *m, enum backup_kind kind)
{
    for (uint64_t at = 0, end; at < m->size; at = end) {
        end = at + (has_data(m, at) ? step_of(m) : m->grain);
        if (!has_data(m, at))
            continue;
        while (end < m->size && end - at < BACKUP_DATA_MAX && has_data(m, end))
            end += m->grain;

        struct backup_record r = {kind, m->disk, (uint32_t)(vi_lesser(end, m->size) - at), at};
        if ((kind == BACKUP_DATA && !backup_read(w, m->disk, r.length, at)) ||
            !send_record(w, r, w->data))
            return false;
    }
    return true;
}

static bool send_disk(struct disk_set_work *w, unsigned i)
{
    uint64_t sectors = w->set.disk[i].sectors;
    struct map m = {i, sectors * DISK_SECTOR, backup_grain(sectors),
                    calloc(BACKUP_GRAINS_MAX / 8, 1), NULL};
    struct backup_record disk = {BACKUP_DISK, i, w->saving[i].sector_size, m.size};
    if (!m.bits)
        return disk_job_fail(w->job, VI_ENOMEM, "out of memory");

    find_mapped(w, &m);
    bool well = search(w, &m) && send_runs(w, &m, BACKUP_EXTENT) && send_record(w, disk, NULL) &&
                send_runs(w, &m, BACKUP_DATA);
    free(m.bits);
    free(m.mapped);
    return well;
}

/* A stopped guest may have been started with `xl` meanwhile. */
static void check_users(struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;
    pthread_mutex_lock(&h->store_lock);
    for (unsigned i = 0; i < w->set.n; i++) {
        const struct disk_record *r = disk_store_find(h->store, &w->set.disk[i].id);
        if (r)
            (void)has_no_direct_user(w, i, r);
    }
    pthread_mutex_unlock(&h->store_lock);
}

bool backup_was_of_one_instant(struct disk_set_work *w)
{
    if (check_snapshots(w) && !w->is_detached)
        check_users(w);
    return !w->job->err;
}

static void take(struct disk_job *j)
{
    for (unsigned i = 0; i < j->set->set.n; i++)
        disk_verify_await(j->host, &j->set->set.disk[i].id);

    if (!j->err)
        (void)take_snapshots(j->set);
}

static void run(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    bool well = !j->err;

    for (unsigned i = 0; i < w->set.n && well; i++)
        well = send_disk(w, i);
    if (well)
        (void)backup_was_of_one_instant(w);
    backup_end_snapshots(w);

    struct backup_record last = {.kind = j->err ? BACKUP_FAILED : BACKUP_DONE};
    last.length = j->err ? (uint32_t)strnlen(j->why, BACKUP_TEXT_MAX) : 0;
    if (!w->torn)
        (void)send_record(w, last, j->why);
}

/* ---- in the loop's thread */

static void on_taken(struct disk_job *j)
{
    if (j->progress)
        j->progress(j->arg, 0, 0, 0);
    disk_job_apart(j, j->set->round ? round_send : run, disk_set_end);
}

static void prepared(struct disk_job *j)
{
    struct disk_set_work *w = j->set;

    if (w->round)
        w->round->stops_guest = w->thin && !j->host->devices->are_blocks;
    if (!j->err && !w->thin)
        j->host->devices->take_in_loop(w);
    disk_job_apart(j, take, on_taken);
}

/* The work takes `round`, unless this fails. */
static int begin(struct disks *s, struct round_source *round, const struct disk_set *set, int fd,
                 disks_progress *taken, hv_done *done, void *arg)
{
    struct disk_host *h = (struct disk_host *)s;
    bool copied = false;
    int err;

    for (unsigned i = 0; i < set->n; i++)
        copied |= disk_way_of_successor(h, &set->disk[i].id) ||
                  (disk_way_running(h, &set->disk[i].id) &&
                   !disk_way_of_standby(h, &set->disk[i].id, false));
    struct disk_set_work *w = disk_set_begin(s, set, fd, done, arg, &err);
    if (!w)
        return err;

    w->job->progress = taken;
    w->round = round;
    if (copied)
        disk_job_fail(w->job, VI_EAGAIN, "a disk of it is being copied: try again");
    for (unsigned i = 0; i < w->set.n; i++) {
        struct disk_saving *k = &w->saving[i];
        k->file = k->memory = k->snapshot.fd = k->snapshot.room_fd = -1;
        k->mirrored = disk_way_of_standby(h, &set->disk[i].id, false) != NULL;
    }
    disk_job_submit(w->job, prepare, prepared);
    return 0;
}

int disk_backup(struct disks *s, const struct disk_set *set, int fd, disks_progress *taken,
                hv_done *done, void *arg)
{
    return begin(s, NULL, set, fd, taken, done, arg);
}

int backup_begin_round(struct disks *s, const struct vi_id *receiver, const struct disk_set *set,
                       int fd, disks_progress *progress, hv_done *done, void *arg)
{
    struct round_source *round = calloc(1, sizeof *round);

    if (!round) {
        close(fd);
        return VI_ENOMEM;
    }

    round->receiver = *receiver;
    int err = begin(s, round, set, fd, progress, done, arg);
    if (err)
        free(round);
    return err;
}
