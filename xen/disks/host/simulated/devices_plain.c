/* The plain files of simulated guests. See devices.h. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/kernel/written.h"

static void prepare(struct disk_host *h)
{
    disk_store_plain_files(h->store);
}

/* Their guests haven't opened them yet. */
static void inherit(struct disk_host *h)
{
    (void)h;
}

static bool exists(const struct disk_record *r)
{
    (void)r;
    return true;
}

static void path(const struct disk_seen *d, char out[DISK_PATH])
{
    memcpy(out, d->device, DISK_PATH);
}

/* ---- copies */

static void source(const struct disk_way *w, struct disk_source *from)
{
    from->below = w->bytes;
}

static bool begin_standby(const struct disk_way *w)
{
    written_plain_count(w->writes.path);
    return true;
}

static bool will_switch(const struct disk_way *w)
{
    return written_plain_name_hold(w->writes.path, w->sectors, w->token);
}

static int will_hold(const struct disk_way *w, char *why, size_t cap)
{
    if (w->beside && disk_store_file_hold(w->host->store, &w->id) != DISK_HELD)
        return vi_fail(VI_EIO, why, cap, DISK_OWN_FAILED_TEXT);
    if (!w->beside &&
        (!will_switch(w) || disk_store_set_file_hold(w->host->store, &w->id, DISK_HELD)))
        return vi_fail(VI_EIO, why, cap, "disk-folder can't be written to");
    return 0;
}

/* disk_host_waits() restarts their counts. */
static void will_release(struct disk_job *j)
{
    (void)j;
}

static void forget_writes(const struct disk_way *w)
{
    unlink(w->writes.path);
}

static int move(struct disk_way *w, struct pool_move *m, char *why, size_t cap)
{
    return disk_store_move_plain(w->host->store, m, why, cap);
}

/* ---- verification */

/* A flush takes a round trip, and fails once the standby is lost. */
static bool is_drained(const struct disk_way *w)
{
    while (!disk_copy_answered(w->copy))
        if (!disk_copy_flush(w->copy))
            return false;
    return disk_store_file_hold(w->host->store, &w->id) == DISK_HELD;
}

static bool rewrite(const struct disk_way *w, const uint8_t *data, size_t length, uint64_t at)
{
    int fd = open(w->bytes, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);

    if (fd < 0)
        return false;
    bool is_stored = file_write_all_at(fd, data, length, at) && !fdatasync(fd);
    disk_host_close_file(&w->host->disks, &w->id, fd);
    return is_stored;
}

/* ---- backups */

static int find_origin(struct disk_host *h, const struct disk_record *r, struct disk_saving *k,
                       char *why, size_t cap)
{
    (void)why, (void)cap;
    disk_store_bytes(h->store, r, k->snapshot.below);
    return 0;
}

/* Their guests write in this thread, so this is one instant for them. */
static void take_in_loop(struct disk_set_work *w)
{
    for (unsigned i = 0; i < w->set.n; i++)
        snapshot_plain_take(&w->saving[i].snapshot);
}

static bool take_apart(struct disk_set_work *w)
{
    (void)w;
    return true;
}

static int check_snapshot(struct disk_set_work *w, struct snapshot *s, char *why, size_t cap)
{
    pthread_mutex_lock(&w->plain);
    bool lost = s->lost;
    pthread_mutex_unlock(&w->plain);
    return lost ? vi_fail(VI_EFULL, why, cap, SNAPSHOT_FULL) : 0;
}

static bool read_snapshot(struct disk_set_work *w, const struct snapshot *s, size_t len,
                          uint64_t at)
{
    pthread_mutex_lock(&w->plain);
    bool well = snapshot_plain_read(s, w->data, len, at);
    pthread_mutex_unlock(&w->plain);
    return well;
}

static void end_snapshot(struct disk_set_work *w, struct snapshot *s)
{
    pthread_mutex_lock(&w->plain);
    snapshot_plain_close(s);
    pthread_mutex_unlock(&w->plain);
}

const struct disk_devices disk_devices_plain = {
    .open_snapshot = snapshot_plain_open,
    .prepare = prepare,
    .inherit = inherit,
    .exists = exists,
    .path = path,
    .source = source,
    .begin_standby = begin_standby,
    .will_hold = will_hold,
    .will_switch = will_switch,
    .will_release = will_release,
    .forget_writes = forget_writes,
    .move = move,
    .is_drained = is_drained,
    .rewrite = rewrite,
    .find_origin = find_origin,
    .take_in_loop = take_in_loop,
    .take_apart = take_apart,
    .check_snapshot = check_snapshot,
    .read_snapshot = read_snapshot,
    .end_snapshot = end_snapshot,
};

/* ---- host.h: what their guests call */

bool disk_host_waits(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;
    struct disk_way *w = disk_way_of_standby(h, id, false);
    enum disk_hold hold = disk_store_file_hold(h->store, id);
    bool answered = hold == DISK_HELD && w && w->copy && !w->succeeds && !w->stands &&
                    disk_copy_answered(w->copy);

    if (answered)
        written_plain_restart(w->writes.path);
    return hold != DISK_FREE && !answered;
}

bool disk_host_write_failed(struct disks *s, const struct vi_id *id)
{
    const struct disk_store *store = ((struct disk_host *)s)->store;
    return disk_store_file_hold(store, id) != DISK_FREE &&
           !disk_store_set_file_hold(store, id, DISK_OWN_FAILED);
}
