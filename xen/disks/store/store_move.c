/* Puts a volume of the pool in the place of a true copy's bytes. See store_pool.h.
 *
 * The device is suspended, and both are equal. Its next table is loaded, ID.moving gets the former
 * record, and then link and record change. Only then does the device go on. So after a crash the
 * record leads to all that the guest has written, and ID.moving says what is left to do. */
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/store_snaps.h"

#define WHY 200

/* Has a guest seen this device without a cache? */
static bool gets_no_flushes(struct disk_store *s, const struct disk_record *r)
{
    return disk_store_properties(s, r) & DISK_WRITE_THROUGH &&
           (disk_store_used(s, &r->id) || disk_store_is_saved(s, r));
}

int disk_store_begin_move(struct disk_store *s, struct pool_move *m, const struct vi_id *id,
                          unsigned may_lose, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);

    if (!r)
        return vi_fail(VI_ENOTFOUND, why, cap, "this host has no such disk");
    int err = pool_check(s, r, why, cap);
    if (err)
        return err;
    if (s->pooled->share(s, r))
        return store_said(why, cap, VI_EEXIST, r, "it is in the pool already");

    unsigned lost =
        disk_store_properties(s, r) & ~(s->pooled->properties(s) | may_lose | DISK_WRITE_THROUGH);
    if (lost)
        return vi_fail(VI_EREFUSED, why, cap,
                       "disk %s is %s, unlike `disk-pool`; `--force` accepts that", r->name,
                       PROPERTIES_TEXT_OF(lost));

    if (disk_snaps_named(s, id))
        return store_said(why, cap, VI_ESTATE, r,
                          "its snapshots can't follow it to another pool: remove them first");

    unsigned size = disk_store_sector_size(s, r);
    if (gets_no_flushes(s, r) && size != DISK_SECTOR)
        return store_said(why, cap, VI_EUNSUPPORTED, r, POOL_NOT_THROUGH);
    if (gets_no_flushes(s, r) && !(s->pooled->properties(s) & DISK_WRITE_THROUGH))
        return store_said(
            why, cap, VI_EUNSUPPORTED, r,
            "its guest sends no flushes, so the pool needs qemu-nbd: install qemu-utils");

    *m = (struct pool_move){
        .former = *r,
        .draft = {.sectors = r->sectors, .sector_size = size == DISK_SECTOR ? 0 : size}};
    memcpy(m->draft.name, r->name, sizeof r->name);
    randombytes_buf(&m->draft.id, sizeof m->draft.id);
    return s->pooled->allocate(s, &m->draft, why, cap);
}

/* ---- the switch */

static int load_table(const struct disk_store *s, const struct disk_record *draft, bool through,
                      const char *device, char below[DISK_PATH], char *why, size_t cap)
{
    char table[DM_TEXT];
    dev_t number;
    int held, err = store_open_volume(s, draft, through, below, &held, why, cap);

    if (!err && !(err = dm_number(below, &number, why, cap))) {
        snprintf(table, sizeof table, "%u:%u 0", major(number), minor(number));
        err = dm_load(device, "linear", draft->sectors, table, why, cap);
    }
    file_close(held);
    return err;
}

/* Former bytes in the folder become the draft's, and are removed as that. */
static bool switch_link(const struct disk_store *s, const struct disk_record *r,
                        const struct disk_record *draft)
{
    char text[DISK_RECORD_MAX];
    int n = disk_record_encode(r, text, sizeof text);

    return n > 0 &&
           !file_replace_at(s->fd, file_of(&r->id, MOVING).name, text, (size_t)n, FILE_DURABLE) &&
           !renameat2(s->fd, file_of(&draft->id, BYTES).name, s->fd, file_of(&r->id, BYTES).name,
                      r->below[0] ? 0 : RENAME_EXCHANGE);
}

static bool is_unchanged(const struct disk_store *s, const struct disk_record *r,
                         const struct pool_move *m)
{
    return r && r->kind == DISK_TRUE && r->sectors == m->draft.sectors &&
           store_device_state(s, r) == DEVICE_FITS &&
           foreign_writes(s->foreign, &r->id) != FOREIGN_SEEN &&
           !disk_store_is_missing(s, &m->draft) && store_identify(s, &m->draft) == COPY_SAME;
}

/* What the device has lain on. It is noted below /run, since it doesn't outlast a reboot. */
struct left {
    char below[DISK_PATH];
    struct stat bytes;
    bool had_file, had_server;
};

static struct disk_file left_path(const struct disk_record *r)
{
    struct disk_file f;

    snprintf(f.path, sizeof f.path, "/run/violin-%s", file_of(&r->id, MOVING).name);
    return f;
}

static void note_left(const struct disk_store *s, const struct pool_move *m)
{
    struct left left = {.had_file = m->had_file, .had_server = m->had_server};
    int fd = open(left_path(&m->former).path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    char bytes[DISK_PATH * 2];

    if (fd < 0)
        return;
    memcpy(left.below, m->below, sizeof left.below);
    disk_store_bytes(s, &m->former, bytes);
    if (!stat(bytes, &left.bytes))
        (void)file_write_all(fd, &left, sizeof left);
    close(fd);
}

/* Nothing has changed for the guest if it fails. */
static int begin_switch(struct disk_store *s, const struct pool_move *m, const char *device,
                        char *why, size_t cap)
{
    const struct disk_record *r = &m->former;
    bool through = gets_no_flushes(s, r);
    char below[DISK_PATH];

    note_left(s, m);
    if (!through)
        (void)store_apply_caching(s, r, false);
    int err = load_table(s, &m->draft, through, device, below, why, cap);
    if (!err && !(store_set_writes_through(s, &r->id, through) && switch_link(s, r, &m->draft)))
        err = vi_fail(VI_EIO, why, cap, "disk-folder can't be changed: %s", strerror(errno));

    if (err)
        (void)dm_clear(device, NULL, 0);
    if (err && through)
        (void)qcow2_close(below, disk_store_outside(s, &m->draft).path);
    return err;
}

static struct disk_record as_moved(const struct pool_move *m)
{
    struct disk_record r = m->former;

    r.below[0] = '\0';
    r.home = (struct disk_home){HOME_NONE};
    r.made = false;
    r.sector_size = m->draft.sector_size;
    return r;
}

int disk_store_switch(struct disk_store *s, struct pool_move *m, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, &m->former.id);
    char device[DISK_NAME];

    if (!is_unchanged(s, there, m))
        return vi_fail(VI_ESTATE, why, cap, "another program has changed it meanwhile");

    struct disk_record r = m->former = *there;
    disk_device_name(r.name, device);
    m->had_file = disk_store_in_file(s, &r);
    m->had_server = disk_is_qcow2(&r) || store_is_served(s, &r);
    int err = disk_below(device, m->below, why, cap);
    if (err || (err = begin_switch(s, m, device, why, cap)))
        return err;

    r = as_moved(m);
    /* After a failure nobody knows which bytes a reboot would find, so the guest may write to
     * neither. */
    while (fsync(s->fd) || store_put_record(s, &r, why, cap) || dm_resume(device, why, cap)) {
        vi_log(VI_LOG_ERROR, "disk", "%s waits until disk-folder can be written to", r.name);
        sleep(5);
    }
    foreign_track_writers(s->foreign, &r.id, NULL);
    foreign_watch(s->foreign, &r.id, disk_store_outside(s, &r).path);
    m->switched = m->proven = true;
    return 0;
}

int disk_store_move_plain(struct disk_store *s, struct pool_move *m, char *why, size_t cap)
{
    const struct disk_record *r = &m->former, moved = as_moved(m);

    if (!r->below[0]) {
        m->switched = simulated_take_in(s, r);
        return m->switched ? 0 : vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
    }

    if (disk_store_used(s, &r->id))
        return vi_fail(VI_EUNSUPPORTED, why, cap,
                       "a simulated guest keeps its adopted file open: stop the guest first");
    if (!simulated_fill(s, &m->draft, r->below) || !switch_link(s, r, &m->draft))
        return vi_fail(VI_EIO, why, cap, "its file can't be copied");

    int err = store_put_record(s, &moved, why, cap);
    if (err) {
        store_remove_file(s, r, BYTES);
        return err;
    }
    foreign_unwatch(s->foreign, &r->id);
    m->switched = m->proven = true;
    return 0;
}

/* ---- afterwards */

/* With another id no true copy supersedes it, so only an operator removes it. */
static void keep_former(struct disk_store *s, const struct disk_record *former, bool proven)
{
    struct disk_record r = *former;
    char why[WHY];

    for (unsigned i = 0; i < s->n; i++)
        if (!strcmp(s->disks[i].below, r.below))
            return;

    randombytes_buf(&r.id, sizeof r.id);
    r.by = r.id;
    r.kind = DISK_OLD;
    snprintf(r.name, sizeof r.name, "%.36s-old-%02x%02x%02x", former->name, r.id.b[0], r.id.b[1],
             r.id.b[2]);
    if (store_put_record(s, &r, why, sizeof why))
        vi_log(VI_LOG_ERROR, "disk", "%s is stale now, but has no record: %s", r.below, why);
    else if (proven && store_record_identity(s, &r))
        store_record_contents(s, &r);
}

static void end(struct disk_store *s, const struct pool_move *m)
{
    if (m->switched && m->had_server) {
        (void)qcow2_flush(m->below);
        (void)qcow2_close(m->below, m->former.below);
    } else if (m->switched && m->had_file) {
        (void)disk_loop_close(m->below);
    }

    if (m->switched && m->former.below[0])
        keep_former(s, &m->former, m->proven);
    store_remove_file(s, &m->former, MOVING);
    unlink(left_path(&m->former).path);
    (void)fsync(s->fd);
}

void disk_store_end_move(struct disk_store *s, const struct pool_move *m)
{
    end(s, m);
    if (m->switched)
        snaps_forget(s, &m->former.id);
    disk_store_abandon(s, &m->draft);
    disk_store_tidy(s);
}

static bool read_left(const struct disk_record *r, struct left *left)
{
    int fd = open(left_path(r).path, O_RDONLY | O_CLOEXEC);
    bool known = fd >= 0 && file_read_all(fd, left, sizeof *left);

    file_close(fd);
    return known;
}

/* A stray device is still suspended, and has its next table. The former loop device or server may
 * have been closed already, and its number be another's. */
static void finish_switch(const struct disk_store *s, const struct disk_record *r,
                          struct pool_move *m)
{
    enum device_state state = store_device_state(s, r);
    char device[DISK_NAME], why[WHY];
    struct left left;
    struct stat now;
    bool known = read_left(r, &left);

    if (state == DEVICE_NONE || (state == DEVICE_FITS && !known))
        return;
    disk_device_name(r->name, device);
    if ((state == DEVICE_STRAY && dm_resume(device, why, sizeof why)) ||
        disk_settle(device, r->sectors, why, sizeof why)) {
        vi_log(VI_LOG_ERROR, "disk", "%s can't go on in the pool: %s", r->name, why);
        return;
    }
    if (!known || disk_is_claimed(left.below))
        return;

    memcpy(m->below, left.below, sizeof m->below);
    m->had_file = left.had_file && loop_shows(left.below, &left.bytes);
    m->had_server = left.had_server;
    m->proven = !stat(m->former.below, &now) && disk_is_same(&now, &left.bytes);
}

void disk_store_recover_moves(struct disk_store *s)
{
    s->opens = true;
    for (unsigned i = 0; i < s->n; i++) {
        const struct disk_record r = s->disks[i];
        struct pool_move m = {.switched = disk_store_is_pooled(s, &r)};

        if (!store_read_record(s, file_of(&r.id, MOVING).name, &m.former) || fsync(s->fd))
            continue;
        if (r.below[0])
            pool_unlink(s, file_of(&r.id, BYTES).name);
        if (m.switched)
            finish_switch(s, &r, &m);
        end(s, &m);
    }
    s->opens = false;
}
