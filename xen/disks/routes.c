/* Makes, reads and ends the tables of a copy and of a hold. See routes.h.
 *
 * All that the next agent must know is in the kernel, and each function may be repeated. */
#include "xen/disks/routes.h"

#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/err.h"

/* Sectors. A mirror splits requests at its regions, and refuses one that is larger than the disk.
 */
#define MIRROR_REGION 1024
/* A new mirror may raise one event, to say that it is in sync. A failure that it has forgotten
 * again has raised two. */
#define EVENTS_OF_A_FAILURE 2

static const char *const route_names[ROUTES] = {[ROUTE_COPY] = "copy",
                                                [ROUTE_FLUSHES] = "flushes",
                                                [ROUTE_WRITES] = "writes",
                                                [ROUTE_READS] = "reads"};

struct inner {
    char name[DISK_NAME + 16]; /* dm.c refuses one that is too long; those of disks fit */
};

/* No disk's name has a plus. */
static struct inner inner_of(const char *name, enum route route)
{
    struct inner in;
    snprintf(in.name, sizeof in.name, "%.*s+%s", DISK_NAME, name, route_names[route]);
    return in;
}

/* ---- making them */

int route_remove(const char *name, enum route route, char *why, size_t cap)
{
    int err = dm_remove(inner_of(name, route).name, why, cap);
    return err == VI_ENOTFOUND ? 0 : err;
}

/* With `nosync` the kernel copies nothing, in either direction. With `handle_errors` and without
 * `keep_log`, it holds back a write or a flush that fails on one leg.
 *
 * A mirror that has had a failure must never be resumed: it would copy the failed region from the
 * leg that still works. So a suspension always ends with a new table. */
static int make_mirror(const struct routes *r, enum route route, const char *other, dev_t *number,
                       char *why, size_t cap)
{
    struct inner in = inner_of(r->name, route);
    unsigned region = MIRROR_REGION;
    struct dm_info info = {0};
    dev_t here = 0, there = 0;
    char params[DM_TEXT];
    int err = dm_number(r->below, &here, why, cap);
    if (!err)
        err = dm_number(other, &there, why, cap);

    while (region > r->sectors)
        region /= 2;
    snprintf(params, sizeof params, "core 2 %u nosync 2 %u:%u 0 %u:%u 0 1 handle_errors", region,
             major(here), minor(here), major(there), minor(there));

    if (!err)
        err = route_remove(r->name, route, why, cap);
    if (!err)
        err = dm_create(in.name, why, cap);
    if (!err)
        err = dm_table(in.name, "mirror", r->sectors, params, true, why, cap);
    if (!err)
        err = dm_info(in.name, &info, why, cap);
    *number = info.number;
    return err;
}

/* `delay` is the kernel's only target that tells reads, writes and flushes apart. It delays them by
 * 0 ms here. */
static int divide(const struct routes *r, dev_t reads, dev_t writes, dev_t flushes, char *why,
                  size_t cap)
{
    char params[DM_TEXT];
    int err;
    snprintf(params, sizeof params, "%u:%u 0 0 %u:%u 0 0 %u:%u 0 0", major(reads), minor(reads),
             major(writes), minor(writes), major(flushes), minor(flushes));
    err = dm_table(r->name, "delay", r->sectors, params, true, why, cap);
    if (err && access("/sys/module/dm_delay", F_OK))
        snprintf(why, cap, "the kernel module dm-delay is missing; load it with modprobe");
    return err;
}

int routes_copy(const struct routes *r, const char *other, char *why, size_t cap)
{
    dev_t own, writes;
    int err = dm_number(r->below, &own, why, cap);
    if (!err)
        err = make_mirror(r, ROUTE_COPY, other, &writes, why, cap);
    return err ? err : divide(r, own, writes, own, why, cap);
}

int routes_hold(const struct routes *r, const char *other, char *why, size_t cap)
{
    dev_t to[ROUTES] = {0};
    int err = 0;
    for (enum route route = ROUTE_FLUSHES; route < ROUTES && !err; route++)
        err = make_mirror(r, route, other, &to[route], why, cap);
    return err ? err : divide(r, to[ROUTE_READS], to[ROUTE_WRITES], to[ROUTE_FLUSHES], why, cap);
}

/* ---- reading them */

static int state_of(const char *device, struct route_state *s, char *why, size_t cap)
{
    char target[DM_TARGET], text[DM_TEXT];
    struct dm_info info;
    int err = dm_info(device, &info, why, cap);
    *s = (struct route_state){.suspended = info.suspended,
                              .marked = info.marked,
                              .had_failure = info.events >= EVENTS_OF_A_FAILURE};
    if (err || !info.live)
        return err;

    err = dm_target(device, false, target, text, why, cap);
    s->mirrors = !err && strcmp(target, "mirror") == 0;
    if (s->mirrors && (err = disk_mirror_status_parse(&s->legs, text)) != 0)
        snprintf(why, cap, "%s: the kernel's status of its mirror isn't understood", device);
    return err;
}

int route_state(const char *name, enum route route, struct route_state *s, char *why, size_t cap)
{
    return state_of(inner_of(name, route).name, s, why, cap);
}

enum layout {
    LINEAR_OR_COPYING,
    HOLDING,
    HOLDING_ALONE /* as an earlier release leaves it: the guest's device is the mirror itself */
};

/* *first is the device that the table names first. */
static int layout_of(const char *name, enum layout *layout, dev_t *first, char *why, size_t cap)
{
    char target[DM_TARGET], table[DM_TEXT];
    unsigned major_is, minor_is;
    struct dm_info reads;
    int err = dm_target(name, true, target, table, why, cap);
    *layout = LINEAR_OR_COPYING;
    if (err)
        return err;
    if (disk_table_below(target, table, &major_is, &minor_is)) {
        snprintf(why, cap, "%s has a table that isn't Violin's", name);
        return VI_EPROTO;
    }
    *first = makedev(major_is, minor_is);

    if (strstr(table, "handle_errors") && !strstr(table, "keep_log"))
        *layout = HOLDING_ALONE;
    if (strcmp(target, "delay") != 0)
        return 0;
    err = dm_info(inner_of(name, ROUTE_READS).name, &reads, why, cap);
    if (!err && reads.number == *first)
        *layout = HOLDING;
    return err == VI_ENOTFOUND ? 0 : err;
}

int disk_below(const char *name, char path[DISK_PATH], char *why, size_t cap)
{
    char link[64], to[DISK_PATH];
    enum layout layout;
    const char *last;
    dev_t below;
    ssize_t n;
    int err = layout_of(name, &layout, &below, why, cap);
    if (!err && layout == HOLDING)
        err = layout_of(inner_of(name, ROUTE_READS).name, &layout, &below, why, cap);
    if (err)
        return err;

    snprintf(link, sizeof link, "/sys/dev/block/%u:%u", major(below), minor(below));
    n = readlink(link, to, sizeof to - 1);
    if (n <= 0)
        return VI_EIO;
    to[n] = '\0';
    last = strrchr(to, '/');
    return last && (size_t)snprintf(path, DISK_PATH, "/dev%s", last) < DISK_PATH ? 0 : VI_EPROTO;
}

int disk_holds(const char *name, enum disk_hold *hold, char *why, size_t cap)
{
    struct route_state s = {0};
    enum layout layout;
    dev_t first;
    int err = layout_of(name, &layout, &first, why, cap);
    *hold = DISK_FREE;
    if (err || layout == LINEAR_OR_COPYING)
        return err == VI_ENOTFOUND || err == VI_EUNSUPPORTED ? 0 : err;

    *hold = DISK_HELD;
    for (enum route route = ROUTE_FLUSHES; route < ROUTES && !err; route++) {
        err = layout == HOLDING ? route_state(name, route, &s, why, cap)
                                : state_of(name, &s, why, cap);
        if (s.marked || s.legs.own_failed)
            *hold = DISK_OWN_FAILED;
    }
    return err;
}

/* ---- changing and ending them */

int route_bypass(const struct routes *r, enum route route, bool fail, char *why, size_t cap)
{
    return disk_linear(inner_of(r->name, route).name, r->below, r->sectors, !fail, why, cap);
}

int route_mark_failed(const char *name, enum route route, char *why, size_t cap)
{
    return dm_mark(inner_of(name, route).name, why, cap);
}

int route_stop(const char *name, enum route route, char *why, size_t cap)
{
    return dm_suspend(inner_of(name, route).name, false, why, cap);
}

int routes_lose_standby(const char *name, uint64_t sectors, char *why, size_t cap)
{
    char below[DISK_PATH];
    struct route_state s;
    int err = route_state(name, ROUTE_READS, &s, why, cap);
    if (err || !s.mirrors || s.suspended)
        return err == VI_ENOTFOUND ? 0 : err;

    if (s.legs.own_failed && !s.marked)
        err = route_mark_failed(name, ROUTE_READS, why, cap);
    if (!err)
        err = disk_below(name, below, why, cap);
    return err ? err
               : route_bypass(&(struct routes){name, below, sectors}, ROUTE_READS, false, why, cap);
}

/* A disk reports a failed flush only once, and so it does for a write with FUA. A second try would
 * succeed, and nobody would learn that earlier writes are lost. A route that was stopped holds
 * nothing back any more. */
static int settle_route(const struct routes *r, enum route route, char *why, size_t cap)
{
    struct route_state s;
    int err = route_state(r->name, route, &s, why, cap);
    if (err || (!s.mirrors && !s.suspended))
        return err == VI_ENOTFOUND ? 0 : err;
    return route_bypass(r, route, s.legs.own_write_failed || (s.marked && route == ROUTE_FLUSHES),
                        why, cap);
}

static int remove_routes(const char *name, char *why, size_t cap)
{
    int first_err = 0;
    for (enum route route = 0; route < ROUTES; route++) {
        int err = route_remove(name, route, why, cap);
        first_err = first_err ? first_err : err;
    }
    return first_err;
}

/* The inner devices come first, since the guest's can't be suspended while they hold anything
 * back. Of them the flushes come first: the guest is told of a loss before it can read the gap. */
int disk_settle(const char *name, uint64_t sectors, char *why, size_t cap)
{
    char below[DISK_PATH], target[DM_TARGET], table[DM_TEXT];
    const struct routes r = {.name = name, .below = below, .sectors = sectors};
    struct route_state s;
    int err = disk_below(name, below, why, cap);
    for (enum route route = 0; route < ROUTES && !err; route++)
        err = settle_route(&r, route, why, cap);

    if (!err)
        err = state_of(name, &s, why, cap);
    if (!err)
        err = dm_target(name, true, target, table, why, cap);
    if (!err && (s.suspended || strcmp(target, "linear") != 0))
        err = disk_linear(name, below, sectors, true, why, cap);
    if (err)
        return err;

    /* One that somebody has open is removed before the next copy, or with the guest's device. */
    (void)remove_routes(name, why, cap);
    return 0;
}

int disk_close(const char *name, char *why, size_t cap)
{
    int err = dm_remove(name, why, cap);
    if (!err)
        (void)remove_routes(name, why, cap);
    return err;
}
