/* Makes, reads and ends the tables of a copy and of a hold. See routes.h.
 *
 * All that the next agent must know is in the kernel, and each function may be repeated. */
#include "xen/disks/kernel/routes.h"

#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/kernel/gate.h"
#include "xen/disks/kernel/snapshot.h"

/* Sectors. A mirror splits requests at its regions, and refuses one that is larger than the disk.
 */
#define MIRROR_REGION       1024
#define MIRROR_REGIONS_MOST (1 << 22) /* the kernel keeps three bits for each */
/* A new mirror may raise one event, to say that it is in sync. A failure that it has forgotten
 * again has raised two. */
#define EVENTS_OF_A_FAILURE 2

static const char *const route_names[ROUTES] = {
    [ROUTE_COPY] = "copy",       [ROUTE_GATE] = "gate",       [ROUTE_TAP] = "tap",
    [ROUTE_NOWHERE] = "nowhere", [ROUTE_OWN_FLUSHES] = "own", [ROUTE_FLUSHES] = "flushes",
    [ROUTE_WRITES] = "writes",   [ROUTE_READS] = "reads"};

/* No disk's name has a plus. */
struct route_name route_name(const char *name, enum route route)
{
    struct route_name in;
    snprintf(in.name, sizeof in.name, "%.*s+%s", DISK_NAME, name, route_names[route]);
    return in;
}

/* ---- making them */

int route_remove(const char *name, enum route route, char *why, size_t cap)
{
    if (route == ROUTE_COPY)
        (void)dm_remove(route_name(name, ROUTE_GATE).name, why, cap);

    int err = dm_remove(route_name(name, route).name, why, cap);
    return err == VI_ENOTFOUND ? 0 : err;
}

static int remove_routes(const char *name, char *why, size_t cap)
{
    int first_err = snapshot_remove(name, why, cap); /* it may lie on them */
    for (enum route route = ROUTES; route-- > 0;) {
        int err = route_remove(name, route, why, cap);
        first_err = first_err ? first_err : err;
    }
    return first_err;
}

/* With `nosync` the kernel copies nothing, in either direction. With `handle_errors` and without
 * `keep_log`, it holds back a write or a flush that fails on one leg.
 *
 * A mirror that has had a failure must never be resumed: it would copy the failed region from the
 * leg that still works. So a suspension always ends with a new table. */
static int load_mirror(const struct routes *r, enum route route, dev_t first, dev_t second,
                       char *why, size_t cap)
{
    unsigned region = MIRROR_REGION;
    char params[DM_TEXT];
    while (region > r->sectors)
        region /= 2;
    while (r->sectors / region > MIRROR_REGIONS_MOST)
        region *= 2;
    snprintf(params, sizeof params, "core 2 %u nosync 2 %u:%u 0 %u:%u 0 1 handle_errors", region,
             major(first), minor(first), major(second), minor(second));
    return dm_table(route_name(r->name, route).name, "mirror", r->sectors, params, true, why, cap);
}

/* The target `error` has no cache, so a flush of it succeeds. */
static int make_route(const struct routes *r, enum route route, dev_t first, dev_t second,
                      dev_t *number, char *why, size_t cap)
{
    struct route_name in = route_name(r->name, route);
    struct dm_info info = {0};
    int err = dm_create(in.name, why, cap);
    if (!err && route == ROUTE_NOWHERE)
        err = dm_table(in.name, "error", r->sectors, "", true, why, cap);
    else if (!err && route == ROUTE_TAP)
        err = route_bypass(r, route, false, why, cap);
    else if (!err)
        err = load_mirror(r, route, first, second, why, cap);
    if (!err)
        err = dm_info(in.name, &info, why, cap);
    *number = info.number;
    return err;
}

static int legs_of(const struct routes *r, const char *other, dev_t *own, dev_t *there, char *why,
                   size_t cap)
{
    int err = dm_number(r->below, own, why, cap);
    return err ? err : dm_number(other, there, why, cap);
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

/* *writes is the device that takes the guest's writes. */
static int make_copy(const struct routes *r, dev_t own, dev_t there, dev_t *writes, char *why,
                     size_t cap)
{
    if (!gate_is_needed(own))
        return make_route(r, ROUTE_COPY, own, there, writes, why, cap);

    int err = gate_make(route_name(r->name, ROUTE_GATE).name, route_name(r->name, ROUTE_COPY).name,
                        own, r->sectors, writes, why, cap);
    return err ? err : load_mirror(r, ROUTE_COPY, own, there, why, cap);
}

int routes_copy(const struct routes *r, const char *other, char *why, size_t cap)
{
    dev_t own, there, writes;
    int err = legs_of(r, other, &own, &there, why, cap);
    if (!err)
        err = remove_routes(r->name, why, cap);
    if (!err)
        err = make_copy(r, own, there, &writes, why, cap);
    return err ? err : divide(r, own, writes, own, why, cap);
}

int routes_renew_copy(const struct routes *r, const char *other, char *why, size_t cap)
{
    dev_t own, there;
    int err = legs_of(r, other, &own, &there, why, cap);
    return err ? err : load_mirror(r, ROUTE_COPY, own, there, why, cap);
}

static dev_t first_leg(enum route route, dev_t own, const dev_t inner[ROUTES])
{
    if (route == ROUTE_FLUSHES)
        return inner[ROUTE_OWN_FLUSHES];
    return route == ROUTE_WRITES ? inner[ROUTE_TAP] : own;
}

/* A mirror forgets which leg has failed a flush as soon as the next one comes (reset_ms_flags() in
 * Linux's dm-raid1.c), and only its events remain. So the flushes of this host's disk pass a mirror
 * in which nothing else can fail. */
int routes_hold(const struct routes *r, const char *other, char *why, size_t cap)
{
    dev_t own, there, to[ROUTES] = {0};
    int err = legs_of(r, other, &own, &there, why, cap);
    for (enum route route = ROUTE_TAP; route < ROUTES && !err; route++)
        err = make_route(r, route, first_leg(route, own, to),
                         route == ROUTE_OWN_FLUSHES ? to[ROUTE_NOWHERE] : there, &to[route], why,
                         cap);
    return err ? err : divide(r, to[ROUTE_READS], to[ROUTE_WRITES], to[ROUTE_FLUSHES], why, cap);
}

/* The copy lies below the hold, so nothing that it waits for depends on the standby. */
int routes_tap(const struct routes *r, const char *other, char *why, size_t cap)
{
    char params[DM_TEXT];
    dev_t own, there, copy;
    int err = legs_of(r, other, &own, &there, why, cap);

    if (!err)
        err = routes_untap(r, why, cap);
    if (!err)
        err = make_route(r, ROUTE_COPY, own, there, &copy, why, cap);
    if (err)
        return err;

    snprintf(params, sizeof params, "%u:%u 0", major(copy), minor(copy));
    return dm_table(route_name(r->name, ROUTE_TAP).name, "linear", r->sectors, params, true, why,
                    cap);
}

/* The writes come last, so that none is done before its flush would reach the new standby. */
int routes_switch(const struct routes *r, const char *other, char *why, size_t cap)
{
    static const enum route mirrors[] = {ROUTE_READS, ROUTE_FLUSHES, ROUTE_WRITES};
    dev_t own, there, inner[ROUTES] = {0};
    int err = legs_of(r, other, &own, &there, why, cap);

    for (enum route route = ROUTE_TAP; route <= ROUTE_OWN_FLUSHES && !err; route++) {
        struct dm_info info;
        err = dm_info(route_name(r->name, route).name, &info, why, cap);
        inner[route] = info.number;
    }
    for (size_t i = 0; i < ARRAY_SIZE(mirrors) && !err; i++)
        err = load_mirror(r, mirrors[i], first_leg(mirrors[i], own, inner), there, why, cap);
    return err;
}

int routes_seal(const struct routes *r, char *why, size_t cap)
{
    dev_t own, nowhere;
    int err = dm_number(r->below, &own, why, cap);
    if (!err)
        err = make_route(r, ROUTE_NOWHERE, own, own, &nowhere, why, cap);
    return err ? err : divide(r, own, nowhere, own, why, cap);
}

/* ---- reading them */

static int state_of(const char *device, struct route_state *s, char *why, size_t cap)
{
    char target[DM_TARGET], text[DM_TEXT];
    struct dm_info info;
    int err = dm_info(device, &info, why, cap);
    *s = (struct route_state){.suspended = info.suspended, .marked = info.marked};
    if (err || !info.live)
        return err;

    err = dm_target(device, false, target, text, why, cap);
    s->mirrors = !err && strcmp(target, "mirror") == 0;
    if (s->mirrors && (err = disk_mirror_status_parse(&s->legs, text)) != 0)
        snprintf(why, cap, "%s: the kernel's status of its mirror isn't understood", device);
    s->own_failed = s->marked || s->legs.own_failed;
    return err;
}

/* The events are read after the legs, since a mirror raises one before it forgets. */
int route_state(const char *name, enum route route, struct route_state *s, char *why, size_t cap)
{
    struct route_name in = route_name(name, route);
    struct dm_info info;
    int err = state_of(in.name, s, why, cap);
    if (err || route != ROUTE_OWN_FLUSHES)
        return err;
    err = dm_info(in.name, &info, why, cap);
    s->own_failed |= info.events >= EVENTS_OF_A_FAILURE;
    return err;
}

enum layout {
    LINEAR_OR_COPYING,
    HOLDING,
    HOLDING_ALONE /* only found, never made: the guest's device is the mirror itself */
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
    if (disk_table_below(target, table, &major_is, &minor_is))
        return vi_fail(VI_EPROTO, why, cap, "%s has a table that isn't Violin's", name);
    *first = makedev(major_is, minor_is);

    if (strstr(table, "handle_errors") && !strstr(table, "keep_log"))
        *layout = HOLDING_ALONE;
    if (strcmp(target, "delay") != 0)
        return 0;
    err = dm_info(route_name(name, ROUTE_READS).name, &reads, why, cap);
    if (!err && reads.number == *first)
        *layout = HOLDING;
    return err == VI_ENOTFOUND ? 0 : err;
}

int disk_below(const char *name, char path[DISK_PATH], char *why, size_t cap)
{
    char to[DISK_PATH];
    enum layout layout;
    const char *last;
    dev_t below;
    ssize_t n;
    int err = layout_of(name, &layout, &below, why, cap);
    if (!err && layout == HOLDING)
        err = layout_of(route_name(name, ROUTE_READS).name, &layout, &below, why, cap);
    if (err)
        return err;

    n = readlink(PATH_OF("/sys/dev/block/%u:%u", major(below), minor(below)), to, sizeof to - 1);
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
    for (enum route route = ROUTE_OWN_FLUSHES; route < ROUTES && !err; route++) {
        err = layout == HOLDING ? route_state(name, route, &s, why, cap)
                                : state_of(name, &s, why, cap);
        if (s.own_failed)
            *hold = DISK_OWN_FAILED;
    }
    return err;
}

/* ---- changing and ending them */

int route_bypass(const struct routes *r, enum route route, bool fail, char *why, size_t cap)
{
    return disk_linear(route_name(r->name, route).name, r->below, r->sectors, !fail, why, cap);
}

int route_mark_failed(const char *name, enum route route, char *why, size_t cap)
{
    return dm_mark(route_name(name, route).name, why, cap);
}

int route_stop(const char *name, enum route route, char *why, size_t cap)
{
    return dm_suspend(route_name(name, route).name, false, why, cap);
}

int routes_lose_standby(const char *name, uint64_t sectors, char *why, size_t cap)
{
    char below[DISK_PATH];
    struct route_state s;
    int err = route_state(name, ROUTE_WRITES, &s, why, cap);
    if (!err && s.mirrors && !s.suspended && !s.own_failed)
        err = route_stop(name, ROUTE_WRITES, why, cap);

    if (!err)
        err = route_state(name, ROUTE_READS, &s, why, cap);
    if (err || !s.mirrors || s.suspended)
        return err == VI_ENOTFOUND ? 0 : err;
    if (s.own_failed && !s.marked)
        err = route_mark_failed(name, ROUTE_READS, why, cap);
    if (!err)
        err = disk_below(name, below, why, cap);
    return err ? err
               : route_bypass(&(struct routes){name, below, sectors}, ROUTE_READS, false, why, cap);
}

/* A disk reports a failed flush only once, and so it does for a write with FUA. A second try would
 * succeed, and nobody would learn that earlier writes are lost. So they get their error, unless
 * their route was stopped. *flush_failed is carried from the inner route of flushes to the outer.
 */
static int settle_route(const struct routes *r, enum route route, bool *flush_failed, char *why,
                        size_t cap)
{
    struct route_state s;
    bool fail;
    int err = route_state(r->name, route, &s, why, cap);
    if (err)
        return err == VI_ENOTFOUND ? 0 : err;

    if (route == ROUTE_OWN_FLUSHES) {
        *flush_failed = s.own_failed;
        if (s.own_failed && !s.marked) /* for the next agent, if this one ends here */
            (void)route_mark_failed(r->name, route, why, cap);
    }
    fail = route == ROUTE_OWN_FLUSHES || s.legs.own_write_failed ||
           (route == ROUTE_FLUSHES && *flush_failed);
    return s.mirrors || s.suspended ? route_bypass(r, route, fail, why, cap) : 0;
}

int routes_untap(const struct routes *r, char *why, size_t cap)
{
    struct dm_info copy;
    bool flush_failed = false;
    int err = dm_info(route_name(r->name, ROUTE_COPY).name, &copy, why, cap);

    if (!err)
        err = settle_route(r, ROUTE_COPY, &flush_failed, why, cap);
    if (!err)
        err = route_bypass(r, ROUTE_TAP, false, why, cap);
    if (!err)
        (void)route_remove(r->name, ROUTE_COPY, why, cap); /* somebody may have it open */
    return err == VI_ENOTFOUND ? 0 : err;
}

/* The writes can't be stopped while the copy below them holds one back. */
int routes_inherit_hold(const char *name, uint64_t sectors, char *why, size_t cap)
{
    char below[DISK_PATH];
    int err = disk_below(name, below, why, cap);

    if (!err)
        err = routes_untap(&(struct routes){name, below, sectors}, why, cap);
    return err ? err : routes_lose_standby(name, sectors, why, cap);
}

/* The inner devices come first, since the guest's can't be suspended while they hold anything
 * back. Of them the flushes come first: the guest is told of a loss before it can read the gap. */
int disk_settle(const char *name, uint64_t sectors, char *why, size_t cap)
{
    char below[DISK_PATH], target[DM_TARGET], table[DM_TEXT];
    const struct routes r = {.name = name, .below = below, .sectors = sectors};
    struct route_state s = {0};
    bool flush_failed = false;
    int err = disk_below(name, below, why, cap);
    for (enum route route = 0; route < ROUTES && !err; route++)
        err = settle_route(&r, route, &flush_failed, why, cap);

    if (!err)
        err = state_of(name, &s, why, cap);
    if (!err)
        err = dm_target(name, true, target, table, why, cap);
    if (!err && (s.suspended || strcmp(target, "linear") != 0))
        err = disk_linear(name, below, sectors, true, why, cap);
    if (!err)
        err = dm_clear(name, why, cap);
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
