/* Begins and watches the hold of a disk. See hold.h. */
#include "xen/disks/copy/hold.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/base/clock.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/copy/flushes.h"
#include "xen/disks/copy/keep.h"
#include "xen/disks/kernel/guard.h"

#define WHY 160

struct hold {
    struct routes routes;
    int file; /* only asked for errors; -1: there is none */
    struct nbd *nbd;
    struct guard *guard;
    vi_time pinged_at;
    bool has_switch;
    bool stands; /* the tables are still those of the former standby, and are stopped */
    atomic_bool own_failed;
    struct flushes flushes;
};

/* The guest waits for its standby to take over. It must not read what its disk may have lost. And
 * if the standby went, a mirror with two failed legs would fail whatever it gets.
 *
 * Only writes aren't stopped if the file has lost some: the one that failed may have had FUA, and
 * must bring that news to the guest. */
static void stop_guest(struct hold *h, enum route failed)
{
    const char *name = h->routes.name;
    char why[WHY];
    int err = 0;
    if (failed == ROUTE_WRITES && !loop_file_lost_writes(h->file))
        err = route_stop(name, ROUTE_WRITES, why, sizeof why);
    if (route_stop(name, ROUTE_READS, why, sizeof why) || err)
        vi_log(VI_LOG_ERROR, "disk", "%s: its guest can't be made to wait: %s", name, why);
}

static void look_at_route(struct hold *h, enum route route)
{
    const char *name = h->routes.name;
    struct route_state s;
    char why[WHY];
    if (route_state(name, route, &s, why, sizeof why) || s.marked || !s.own_failed)
        return;

    h->own_failed = true;
    if (route_mark_failed(name, route, why, sizeof why)) {
        vi_log(VI_LOG_ERROR, "disk", "%s: a failure of its disk can't be noted: %s", name, why);
        return;
    }
    stop_guest(h, route);
    vi_log(VI_LOG_ERROR, "disk", "%s: %s has failed; the standby has all that the guest flushed",
           name, h->routes.below);
}

static void look(void *arg, bool stream_ended)
{
    struct hold *h = arg;
    char why[WHY];
    for (enum route route = ROUTE_OWN_FLUSHES; route < ROUTES; route++)
        look_at_route(h, route);
    if (stream_ended)
        (void)routes_lose_standby(h->routes.name, h->routes.sectors, why, sizeof why);
}

static void destroy(struct hold *h)
{
    nbd_close(h->nbd);
    file_close(h->file);
    free(h);
}

/* The flushes can't be stopped while the route below them holds a failed one back. */
static void look_in_switch(void *arg, bool stream_ended)
{
    struct hold *h = arg;
    struct route_state s;
    char why[WHY];

    (void)stream_ended;
    look_at_route(h, ROUTE_OWN_FLUSHES);
    if (!route_state(h->routes.name, ROUTE_OWN_FLUSHES, &s, why, sizeof why) && s.marked &&
        s.mirrors)
        (void)route_bypass(&h->routes, ROUTE_OWN_FLUSHES, true, why, sizeof why);
}

static int switch_routes(struct hold *h, int fd, char *why, size_t cap)
{
    struct guard *guard = guard_start(fd, look_in_switch, h);
    enum disk_hold is = DISK_FREE;
    int err = guard ? route_stop(h->routes.name, ROUTE_FLUSHES, why, cap) : VI_ENOMEM;

    guard_stop(guard);
    if (!err)
        err = disk_holds(h->routes.name, &is, why, cap);
    h->stands = is == DISK_OWN_FAILED;
    return err || h->stands ? err : routes_switch(&h->routes, nbd_path(h->nbd), why, cap);
}

static int begin(struct hold **out, const struct routes *r, const char *file, int fd,
                 uint32_t known, bool succeeds, char *why, size_t cap)
{
    struct hold *h = calloc(1, sizeof *h);
    int err;
    snprintf(why, cap, "the root process has no memory, thread or descriptor left");
    if (!h)
        return VI_ENOMEM;
    h->routes = *r;
    h->file = file ? open(file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW) : -1;
    h->has_switch = known & DISK_KNOWS_SWITCH;
    bool has_extra_block = known & (DISK_KNOWS_SWITCH | DISK_KEEPS_SNAPSHOTS | DISK_KNOWS_DIGESTS);

    err = file && h->file < 0
              ? VI_ENOMEM
              : nbd_open(&h->nbd, fd, r->sectors,
                         has_extra_block ? NBD_FOR_HOLD_WITH_SWITCH : NBD_FOR_HOLD, why, cap);
    if (!err)
        err =
            succeeds ? switch_routes(h, fd, why, cap) : routes_hold(r, nbd_path(h->nbd), why, cap);
    if (!err && !(h->guard = guard_start(fd, look, h)))
        err = VI_ENOMEM;
    if (err) {
        if (h->nbd)
            nbd_cut(h->nbd);
        destroy(h);
        return err;
    }
    *out = h;
    return 0;
}

int hold_begin(struct hold **out, const struct routes *r, const char *file, int fd, uint32_t known,
               char *why, size_t cap)
{
    return begin(out, r, file, fd, known, false, why, cap);
}

int hold_succeed(struct hold **out, const struct routes *r, const char *file, int fd,
                 uint32_t known, char *why, size_t cap)
{
    return begin(out, r, file, fd, known, true, why, cap);
}

static int ping_if_due(struct hold *h)
{
    vi_time now = vi_clock_boottime();
    if (h->pinged_at && now - h->pinged_at < DISK_QUIET_S * VI_SEC)
        return 0;

    int err = nbd_ping(h->nbd);
    h->pinged_at = now;
    flushes_note_round_trip(&h->flushes, vi_clock_boottime() - now);
    return err;
}

int hold_check(struct hold *h, char *why, size_t cap)
{
    struct route_state s = {0};
    for (enum route route = ROUTE_FLUSHES; route < ROUTES && !h->stands && !s.legs.other_failed;
         route++)
        if (route_state(h->routes.name, route, &s, why, cap))
            return VI_EIO;

    if (!s.legs.other_failed && !ping_if_due(h) &&
        !(h->has_switch && flushes_look(&h->flushes, h->routes.name, h->nbd)))
        return 0;
    return vi_fail(VI_EIO, why, cap, DISK_LOST_TEXT);
}

bool hold_met_failure(const struct hold *h)
{
    return h->own_failed;
}

int hold_flush(struct hold *h, char *why, size_t cap)
{
    return nbd_flush(h->nbd, why, cap);
}

bool hold_ask(struct hold *h, const struct keep_question *q)
{
    uint8_t sector[DISK_SECTOR] = {0};

    if (!keep_encode(q, sector) || !nbd_pass_behind(h->nbd, true, KEEP_AT, sector))
        return false;
    return q->verb == KEEP_DRAFT ||
           (nbd_pass_behind(h->nbd, false, KEEP_AT, sector) && sector[0] == 1);
}

bool hold_pass(struct hold *h, bool writes, uint8_t *data, size_t len, uint64_t at)
{
    return nbd_pass(h->nbd, writes, data, len, at);
}

void hold_end(struct hold *h)
{
    nbd_cut(h->nbd);
    guard_stop(h->guard);
    look(h, true);
    destroy(h);
}

void hold_unblock(const char *name, uint64_t sectors)
{
    char below[DISK_PATH], why[WHY];
    struct hold left = {.routes = {name, below, sectors}, .file = -1};
    enum disk_hold is;

    if (disk_holds(name, &is, why, sizeof why) || is == DISK_FREE ||
        disk_below(name, below, why, sizeof why))
        return;
    (void)routes_untap(&left.routes, why, sizeof why);
    look_in_switch(&left, true);
}
