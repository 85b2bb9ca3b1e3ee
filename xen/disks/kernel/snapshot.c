/* Snapshots by the kernel's device mapper. See snapshot.h.
 *
 * Only the route of the guest's writes changes. So the device still reads as resting or holding,
 * and disk_settle() takes a snapshot away like a copy: an agent that dies leaves nothing that the
 * next one doesn't end. */
#include "xen/disks/kernel/snapshot.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/kernel/gate.h"

#define WHY         160
#define NUMBER      24 /* bytes for "MAJOR:MINOR" */
#define TABLES_WAIT 1  /* seconds for which a suspended guest waits for `tables` */
#define TAKE_TRIES  5

/* Each comes before those that lie on it. No disk's name has a plus. */
enum layer { REAL, ORIGIN, GATE, FROZEN };
static const char *const layers[] = {
    [REAL] = "real", [ORIGIN] = "origin", [GATE] = "entry", [FROZEN] = "frozen"};

struct layer_name {
    char text[DISK_NAME + 16];
};

static struct layer_name name_of(const char *device, size_t layer)
{
    struct layer_name n;
    snprintf(n.text, sizeof n.text, "%.*s+%s", DISK_NAME, device, layers[layer]);
    return n;
}

int snapshot_remove(const char *device, char *why, size_t cap)
{
    for (size_t layer = ARRAY_SIZE(layers); layer-- > 0;) {
        int err = dm_remove(name_of(device, layer).text, why, cap);
        if (err && err != VI_ENOTFOUND)
            return err;
    }
    return 0;
}

/* ---- preparing */

static void format_number(dev_t n, char out[NUMBER])
{
    snprintf(out, NUMBER, "%u:%u", major(n), minor(n));
}

static int make_layer(const struct snapshot *s, enum layer layer, const char *target,
                      const char *params, dev_t *number, char *why, size_t cap)
{
    struct layer_name name = name_of(s->device, layer);
    struct dm_info info = {0};
    int err = dm_create(name.text, why, cap);
    if (!err)
        err = dm_table(name.text, target, s->sectors, params, true, why, cap);
    if (!err)
        err = dm_info(name.text, &info, why, cap);
    *number = info.number;
    return err;
}

/* Where the guest's requests go without the snapshot. */
struct ways {
    char reads[NUMBER], writes[NUMBER], flushes[NUMBER];
};

static int read_ways(struct snapshot *s, const char *own, struct ways *to, char *why, size_t cap)
{
    int err = dm_target(s->device, true, s->target, s->table, why, cap);
    if (err)
        return err;

    if (!strcmp(s->target, "linear")) {
        strcpy(to->reads, own);
        strcpy(to->writes, own);
        strcpy(to->flushes, own);
        return 0;
    }
    if (s->holds && !strcmp(s->target, "delay") &&
        sscanf(s->table, "%23s 0 0 %23s 0 0 %23s", to->reads, to->writes, to->flushes) == 3)
        return 0;
    return vi_fail(VI_EAGAIN, why, cap, "it is being copied");
}

/* The loop device goes when the snapshot does. */
static int make_frozen(struct snapshot *s, const char *real, char *why, size_t cap)
{
    char path[DISK_PATH], room[NUMBER], params[DM_TEXT];
    dev_t number;
    int loop, err = loop_open_held(s->room, 0, &loop, path, why, cap);
    if (err)
        return err;

    err = dm_number(path, &number, why, cap);
    if (!err) {
        format_number(number, room);
        snprintf(params, sizeof params, "%s %s N %d", real, room, SNAPSHOT_CHUNK);
        err = make_layer(s, FROZEN, "snapshot", params, &number, why, cap);
    }
    close(loop);
    if (err)
        return err;

    snprintf(path, sizeof path, "/dev/dm-%u", minor(number));
    s->fd = disk_open_direct(path);
    s->room_fd = open(s->room, O_RDONLY | O_CLOEXEC);
    snprintf(why, cap, "its snapshot can't be opened");
    return s->fd < 0 || s->room_fd < 0 ? VI_EIO : 0;
}

/* *writes is the device that takes the guest's writes. Under a hold it has no discards anyway. */
static int make_origin(const struct snapshot *s, dev_t own, const char *real, dev_t *writes,
                       char *why, size_t cap)
{
    const struct layer_name origin = name_of(s->device, ORIGIN);

    if (s->holds || !gate_is_needed(own))
        return make_layer(s, ORIGIN, "snapshot-origin", real, writes, why, cap);

    int err =
        gate_make(name_of(s->device, GATE).text, origin.text, own, s->sectors, writes, why, cap);
    return err ? err : dm_table(origin.text, "snapshot-origin", s->sectors, real, true, why, cap);
}

/* Nothing is read through a hold's mirror: a bad sector would count as a failure of the disk. */
int snapshot_prepare(struct snapshot *s, char *why, size_t cap)
{
    char own[NUMBER], real[NUMBER], origin[NUMBER], params[DM_TEXT];
    struct ways to;
    dev_t disk = 0, number = 0;
    int err = dm_number(s->below, &disk, why, cap);

    format_number(disk, own);
    if (!err)
        err = read_ways(s, own, &to, why, cap);
    if (!err)
        err = snapshot_remove(s->device, why, cap);
    if (err)
        return err;

    snprintf(params, sizeof params, "%s 0 0 %s 0 0 %s 0 0", own, to.writes, own);
    err = make_layer(s, REAL, "delay", params, &number, why, cap);
    format_number(number, real);
    if (!err)
        err = make_origin(s, disk, real, &number, why, cap);
    if (err && (access("/sys/module/dm_snapshot", F_OK) || access("/sys/module/dm_delay", F_OK)))
        snprintf(why, cap, "a kernel module is missing: use `modprobe -a dm-snapshot dm-delay`");
    if (err)
        return err;

    format_number(number, origin);
    snprintf(s->diverted, sizeof s->diverted, "%s 0 0 %s 0 0 %s 0 0", to.reads, origin, to.flushes);
    return make_frozen(s, real, why, cap);
}

/* ---- changing the guest's tables */

static bool has_table(const struct snapshot *s, const char *table)
{
    char is[DM_TEXT];
    return !dm_status(s->device, true, is, sizeof is, NULL, 0) && !strcmp(is, table);
}

static void resume_all(struct snapshot *const *all, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        (void)dm_resume(all[i]->device, NULL, 0);
}

/* Returns 0 with `tables` held, or an error with nothing suspended. VI_EAGAIN: try again.
 *
 * A device that holds is suspended only when its standby has answered or it is released, and the
 * release needs `tables`. So that is taken last. */
static int suspend_all(struct snapshot *const *all, unsigned n, pthread_mutex_t *tables, char *why,
                       size_t cap)
{
    struct timespec until;
    int err = 0;

    pthread_mutex_lock(tables); /* the guest need not wait for what is under way now */
    pthread_mutex_unlock(tables);
    for (unsigned i = 0; i < n && !err; i++)
        err = dm_suspend(all[i]->device, true, why, cap);

    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += TABLES_WAIT;
    if (!err && pthread_mutex_timedlock(tables, &until)) {
        err = vi_fail(VI_EAGAIN, why, cap, "this host is busy with other disks: try again");
    }
    if (err)
        resume_all(all, n);
    return err;
}

/* No write that was answered may be missing while a later one is there. So no device goes on before
 * all have stopped. */
int snapshots_take(struct snapshot *const *all, unsigned n, pthread_mutex_t *tables, char *why,
                   size_t cap)
{
    int err = VI_EAGAIN;
    for (unsigned i = 0; i < TAKE_TRIES && err == VI_EAGAIN; i++)
        err = suspend_all(all, n, tables, why, cap);
    if (err)
        return err;

    for (unsigned i = 0; i < n && !err; i++) {
        struct dm_info info;
        err = dm_info(all[i]->device, &info, why, cap);
        if (!err && (!info.suspended || !has_table(all[i], all[i]->table))) {
            err = vi_fail(VI_ESTATE, why, cap, "a disk's device was changed just now: try again");
        }
    }
    for (unsigned i = 0; i < n && !err; i++)
        err = dm_table(all[i]->device, "delay", all[i]->sectors, all[i]->diverted, true, why, cap);

    resume_all(all, n);
    pthread_mutex_unlock(tables);
    return err;
}

/* Nobody else gives the device this table, so it has had it all the time. */
int snapshot_check(struct snapshot *s, char *why, size_t cap)
{
    char status[DM_TEXT];
    unsigned long long used, size;
    int err = dm_status(name_of(s->device, FROZEN).text, false, status, sizeof status, why, cap);
    if (err)
        return err;

    s->lost |= sscanf(status, "%llu/%llu", &used, &size) != 2 || loop_file_lost_writes(s->room_fd);
    if (s->lost)
        return vi_fail(VI_EFULL, why, cap, SNAPSHOT_FULL);
    if (has_table(s, s->diverted))
        return 0;
    return vi_fail(VI_ESTATE, why, cap, "%s: try again",
                   s->holds ? "its standby was lost or given up meanwhile"
                            : "its device was changed meanwhile");
}

static int restore_table(struct snapshot *s, pthread_mutex_t *tables, char *why, size_t cap)
{
    int err = VI_EAGAIN;
    while (err == VI_EAGAIN) {
        if (!has_table(s, s->diverted))
            return 0;
        err = suspend_all(&s, 1, tables, why, cap);
    }
    if (err)
        return err;

    if (has_table(s, s->diverted))
        err = dm_table(s->device, s->target, s->sectors, s->table, true, why, cap);
    resume_all(&s, 1);
    pthread_mutex_unlock(tables);
    return err;
}

void snapshot_end(struct snapshot *s, pthread_mutex_t *tables, bool hurry)
{
    char why[WHY];
    int err = 0;

    file_close(s->fd);
    file_close(s->room_fd);
    s->fd = s->room_fd = -1;

    if (s->diverted[0] && !(hurry && s->holds))
        err = restore_table(s, tables, why, sizeof why);
    if (err || snapshot_remove(s->device, why, sizeof why))
        vi_log(VI_LOG_WARN, "disk", "%s: its snapshot can't be removed yet: %s", s->device, why);
}
