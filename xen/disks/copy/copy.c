/* The source's side of a disk's copy. See disk.h.
 *
 * 1. The guest's writes are routed through a mirror, whose second leg leads to the relay. From then
 *    on each of them is sent to the other host, or left to the copier.
 * 2. The copier finds what that host lacks, and sends it.
 * 3. The guest's device is suspended, and the other host answers for all that was sent. Then it is
 *    told that its copy is complete, or the device holds.
 *
 * Between pools, snapshots are sent before step 1, and step 2 sends what has changed since.
 *
 * Whatever fails makes the sender fail, which keeps the first reason. The guard then takes the
 * mirror out of the guest's way.
 *
 * A successor is copied in the same way, below the hold of the present standby. In step 3 only the
 * hold's writes are stopped.
 *
 * A guest that uses its disk directly has no such device. Its disk is copied in passes (passes.h),
 * or by its own QEMU (qemu_job.h). */
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/copy/copier.h"
#include "xen/disks/copy/history.h"
#include "xen/disks/kernel/guard.h"
#include "xen/disks/copy/hold.h"
#include "xen/disks/copy/keep.h"
#include "xen/disks/copy/passes.h"
#include "xen/disks/copy/qemu_job.h"
#include "xen/disks/copy/user.h"
#include "xen/disks/kernel/written.h"

/* The relay's window: 256 KiB of bits, and a barrier for each GiB that is copied. */
#define WINDOW_SECTORS ((1 << 30) / DISK_SECTOR)
#define WHY            160

enum { KERNEL_END, RELAY_END };

struct disk_copy {
    struct disk_source from;
    struct routes routes;
    struct copier *copier;
    struct sender *sender;
    struct history *history;
    struct written since;
    uint32_t resumes;       /* the standby's answer to DISK_FLAG_RESUME */
    uint32_t known;         /* and to DISK_FLAG_HELLO, once the sender is gone */
    uint32_t answer;        /* to the latest question about snapshots */
    atomic_bool own_failed; /* this host's storage */
    bool flushed,
        frozen; /* a successor: once it was in sync; with all that the guest has written */
    /* The way of a real guest's writes until the copy ends or holds. */
    bool routed; /* the guest's device may have another table than `linear` */
    int pair[2];
    struct nbd *nbd;
    struct relay *relay;
    struct guard *guard;
    struct hold *hold;
    /* A guest that uses its disk directly has one of these. */
    struct passes *passes;
    struct qemu_job *qemu;
};

static const struct qemu_jobs *jobs_of(const struct disk_copy *c)
{
    return c->from.user->of->qemu;
}

struct disk_copy *disk_copy_new(const struct disk_source *from)
{
    struct disk_copy *c = malloc(sizeof *c);
    if (!c)
        return NULL;
    *c = (struct disk_copy){
        .from = *from,
        .routes = {.name = from->device, .below = from->below, .sectors = from->sectors},
        .pair = {-1, -1}};
    c->copier = copier_new(&c->from);
    if (c->copier)
        return c;
    free(c);
    return NULL;
}

void disk_copy_free(struct disk_copy *c)
{
    if (c)
        copier_free(c->copier);
    free(c);
}

void disk_copy_wrote(struct disk_copy *c, uint64_t at, size_t len)
{
    copier_wrote(c->copier, at, len);
}

bool disk_copy_answered(struct disk_copy *c)
{
    return copier_answered(c->copier);
}

/* ---- the way of the guest's writes */

/* A guest may try a bad sector again and again, and that must not keep a salvage from its end. The
 * write gets its error, and the copy goes on. */
static bool is_salvaged(struct disk_copy *c, const struct route_state *s)
{
    char why[WHY];
    return c->from.salvage && !s->legs.other_failed && !sender_error(c->sender, NULL, 0) &&
           !routes_renew_copy(&c->routes, nbd_path(c->nbd), why, sizeof why);
}

/* Returns 0 if every write so far has reached both this host's disk and the relay, or has got its
 * error. Otherwise the sender has failed. */
static int check_mirror(struct disk_copy *c, struct route_state *s)
{
    char why[WHY];
    if (!route_state(c->routes.name, ROUTE_COPY, s, why, sizeof why)) {
        if (s->legs.own_failed)
            c->own_failed = true;
        if (s->mirrors && !s->legs.own_failed && !s->legs.other_failed)
            return sender_error(c->sender, NULL, 0);
        if (s->mirrors && is_salvaged(c, s))
            return 0;
        snprintf(why, sizeof why, "%s",
                 s->legs.own_failed ? "this host's storage has failed one of the guest's writes"
                                    : "the guest's writes can't be passed on any more");
    }
    sender_fail(c->sender, why);
    return VI_EIO;
}

/* The mirror holds back a write that has failed on this host's disk, and all later ones to its
 * region. They are tried again, so that each gets the disk's own answer. That isn't safe for a
 * write with FUA, whose error may be that of earlier writes, and is reported only once. */
static void look(void *arg, bool stream_ended)
{
    struct disk_copy *c = arg;
    struct route_state s;
    char why[WHY];
    if ((!check_mirror(c, &s) && !stream_ended) || !s.mirrors)
        return;

    sender_fail(c->sender, DISK_LOST_TEXT);
    if (route_bypass(&c->routes, ROUTE_COPY, !s.legs.other_failed && relay_saw_fua(c->relay), why,
                     sizeof why))
        vi_log(VI_LOG_ERROR, "disk", "%s: its mirror can't be ended: %s", c->routes.name, why);
}

/* Suspending waits for the requests that the device has begun. */
static int barrier(void *arg, char *why, size_t cap)
{
    const struct disk_copy *c = arg;
    struct route_name tap = route_name(c->routes.name, ROUTE_TAP);
    const char *device = c->from.succeeds ? tap.name : c->routes.name;
    int err = dm_suspend(device, true, why, cap);
    return err ? err : dm_resume(device, why, cap);
}

static int route_writes(struct disk_copy *c, char *why, size_t cap)
{
    struct relay_config cfg = {.sender = c->sender,
                               .sectors = c->from.sectors,
                               .window = WINDOW_SECTORS,
                               .barrier = barrier,
                               .arg = c};
    int err;
    snprintf(why, cap, "the root process has no memory, thread or descriptor left");
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, c->pair))
        return VI_ENOMEM;
    cfg.fd = c->pair[RELAY_END];
    if (!(c->relay = relay_start(&cfg)))
        return VI_ENOMEM;

    err = nbd_open(&c->nbd, c->pair[KERNEL_END], c->from.sectors,
                   c->from.standby ? NBD_FOR_STANDBY : NBD_FOR_MIGRATION, why, cap);
    if (err)
        return err;
    c->routed = true;
    err = (c->from.succeeds ? routes_tap : routes_copy)(&c->routes, nbd_path(c->nbd), why, cap);
    if (!err && !(c->guard = guard_start(c->from.fd, look, c))) {
        err = vi_fail(VI_ENOMEM, why, cap,
                      "the root process has no memory, thread or descriptor left");
    }
    return err;
}

static void stop_guard(struct disk_copy *c)
{
    guard_stop(c->guard);
    c->guard = NULL;
}

/* No write may come this way any more. */
static void stop_sending(struct disk_copy *c)
{
    if (c->qemu)
        jobs_of(c)->end(c->qemu);
    passes_end(c->passes);
    c->qemu = NULL;
    c->passes = NULL;

    nbd_close(c->nbd);
    relay_free(c->relay);
    sender_free(c->sender);
    c->nbd = NULL;
    c->relay = NULL;
    c->sender = NULL;
    for (int i = KERNEL_END; i <= RELAY_END; i++) {
        file_close_once(&c->pair[i]);
    }
}

/* ---- disk.h */

static int ask(struct disk_copy *c, struct disk_request q, char *why, size_t cap)
{
    if (!sender_ask(c->sender, q))
        return 0;
    sender_fail(c->sender, "the copy has ended already");
    return sender_error(c->sender, why, cap);
}

/* Partition tables count in the sectors that the guest sees. */
static int tell_sector_size(struct disk_copy *c, char *why, size_t cap)
{
    unsigned size = disk_sector_size(c->from.below);
    if (size == DISK_SECTOR)
        return 0;
    if (!disk_sector_size_ok(size, c->from.sectors))
        return vi_fail(VI_EUNSUPPORTED, why, cap, "its sectors have %u bytes, and %d is the limit",
                       size, DISK_SECTOR_MAX);
    if (!ask(c, (struct disk_request){.command = DISK_SECTOR_SIZE, .length = size}, why, cap))
        return 0;
    return vi_fail(VI_EIO, why, cap, "the other host didn't accept sectors of %u bytes", size);
}

/* What QEMU mirrors is compared by qemu_server.c, which takes no key. */
static int greet(struct disk_copy *c, char *why, size_t cap)
{
    return sender_greet(c->sender, !c->qemu) ? sender_error(c->sender, why, cap) : 0;
}

static int ask_to_resume(struct disk_copy *c, char *why, size_t cap)
{
    const struct disk_source *from = &c->from;

    c->since = from->device ? written_since(from->device, from->sectors)
                            : written_plain_since(from->written, from->sectors);
    if (c->since.token && sender_question(c->sender, DISK_FLAG_RESUME, c->since.token, &c->resumes))
        return sender_error(c->sender, why, cap);
    return 0;
}

static void mark_area(void *copier, uint64_t at, size_t len)
{
    copier_wrote(copier, at, len);
}

/* Each write is counted by now, or comes to the relay. */
static int resume(struct disk_copy *c, char *why, size_t cap)
{
    const struct disk_source *from = &c->from;

    if (from->device ? !written_each(from->device, &c->since, mark_area, c->copier)
                     : !written_plain_each(from->written, from->sectors, mark_area, c->copier))
        copier_wrote(c->copier, 0, from->sectors * DISK_SECTOR);
    return copier_resume(c->copier, c->sender, c->relay, why, cap);
}

/* A simulated guest's hold keeps its sender, and the copier brings its writes. */
static bool ask_by_sender(struct disk_copy *c, const struct keep_question *q)
{
    const struct disk_request request = {
        .command = DISK_HISTORY, .flags = HISTORY_KEEP, .length = KEEP_SIZE};
    enum disk_copy_state state = DISK_COPY_BUSY;
    uint8_t bytes[KEEP_SIZE];
    char why[WHY];

    while (q->verb == KEEP_DRAFT && state != DISK_COPY_WHOLE)
        if (copier_step(c->copier, &state, why, sizeof why)) {
            sender_fail(c->sender, why);
            return false;
        }

    uint64_t ticket =
        keep_encode(q, bytes) ? sender_queue(c->sender, request, bytes, &c->answer) : 0;
    return ticket && (q->verb == KEEP_DRAFT || (!sender_await(c->sender, ticket) && c->answer));
}

bool disk_copy_ask(struct disk_copy *c, const struct keep_question *q)
{
    if (c->hold)
        return c->known & DISK_KEEPS_SNAPSHOTS && hold_ask(c->hold, q);
    return sender_knows(c->sender, DISK_KEEPS_SNAPSHOTS) && ask_by_sender(c, q);
}

bool disk_copy_pass(struct disk_copy *c, bool writes, uint8_t *data, size_t len, uint64_t at)
{
    if (c->hold)
        return hold_pass(c->hold, writes, data, len, at);
    if (writes)
        return !sender_write(c->sender, SENDER_COPIER, at, data, len);
    return !sender_read(c->sender, at, data, len);
}

bool disk_copy_flush(struct disk_copy *c)
{
    char why[WHY];

    if (c->hold)
        return !hold_flush(c->hold, why, sizeof why);
    return !sender_ask(c->sender, (struct disk_request){.command = DISK_FLUSH});
}

static bool can_be_sent(const struct disk_copy *c, const struct disk_snap *snap)
{
    struct history_pin pin = {.snap = *snap};
    char why[WHY];

    if (snap->sectors > c->from.sectors || c->from.history->pin(c->from.arg, &pin, why, sizeof why))
        return false;
    close(pin.fd);
    return true;
}

/* Is it known to have kept its bytes at this host, but not at the standby? */
static bool is_proven_only_here(struct disk_copy *c, const struct disk_snap *snap)
{
    char record[SNAP_TEXT];
    int length = snap_encode(snap, record);

    if (length < 0 || !c->from.history->confirm(c->from.arg, snap))
        return false;

    const struct disk_request has = {
        .command = DISK_HISTORY, .flags = HISTORY_HAS, .length = (uint32_t)length};
    uint64_t ticket = sender_queue(c->sender, has, record, &c->answer);
    return ticket && !sender_await(c->sender, ticket) && !c->answer;
}

/* Has the standby drop the snapshots that were removed since, whose names and space may be needed.
 * It also drops doubtful ones that are sound here. Returns whether it lacks one that can be sent,
 * and has space for it. */
static bool standby_wants_snapshots(struct disk_copy *c)
{
    const struct disk_request fits = {.command = DISK_HISTORY, .flags = HISTORY_FITS, .token = 1};
    struct disk_snap all[HISTORY_MOST];
    bool lacks = false;

    if (!c->from.has_snapshots || !sender_knows(c->sender, DISK_KEEPS_SNAPSHOTS))
        return false;

    unsigned n = c->from.history->list(c->from.arg, all);
    for (unsigned i = 0; i < n; i++) {
        if (!all[i].name[0])
            continue;

        bool sendable = can_be_sent(c, &all[i]);
        bool is_replaced = sendable && is_proven_only_here(c, &all[i]);
        if (is_replaced || !disk_copy_ask(c, &(struct keep_question){KEEP_ONE, .snap = all[i]}))
            lacks |= sendable;
    }
    (void)disk_copy_ask(c, &(struct keep_question){.verb = KEEP_NO_MORE});

    uint64_t ticket = lacks ? sender_queue(c->sender, fits, "", &c->answer) : 0;
    return ticket && !sender_await(c->sender, ticket) && c->answer;
}

/* A standby that can resume does so, unless it wants snapshots. */
static int send_history(struct disk_copy *c, int hashes, char *why, size_t cap)
{
    if (c->resumes && !c->from.has_snapshots)
        return 0;
    if (sender_offer_history(c->sender))
        return sender_error(c->sender, why, cap);
    if (!sender_knows(c->sender, DISK_KNOWS_HISTORY))
        return 0;
    if (!standby_wants_snapshots(c) && c->resumes)
        return 0;

    if (!(c->history = history_new(&c->from, c->sender, hashes)))
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    return history_send(c->history, why, cap);
}

int disk_copy_begin(struct disk_copy *c, int hashes, char *why, size_t cap)
{
    int err = c->from.user ? jobs_of(c)->open(&c->qemu, &c->from, why, cap) : 0;
    if (!err && !c->qemu)
        err = copier_open(c->copier, why, cap);
    if (!err && !(c->sender = sender_start(c->from.fd, DISK_PATIENCE_S(c->from.standby)))) {
        err = vi_fail(VI_ENOMEM, why, cap,
                      "the root process has no memory, thread or descriptor left");
    }
    if (!err && c->qemu && !(err = greet(c, why, cap)))
        return jobs_of(c)->begin(c->qemu, c->sender, hashes, why, cap);

    if (!err)
        err = tell_sector_size(c, why, cap);
    /* The counts lack the writes that wait for the present standby. */
    if (!err && c->from.standby && !c->from.succeeds && hashes >= 0)
        err = ask_to_resume(c, why, cap);
    if (!err && c->from.history && hashes != DISK_NOTHING_DIFFERS)
        err = send_history(c, hashes, why, cap);
    if (!err && c->from.user)
        err = passes_begin(&c->passes, &c->from, c->copier, why, cap);
    if (!err && c->from.device)
        err = route_writes(c, why, cap);
    if (!err && c->history)
        return history_begin_rest(c->history, c->copier, c->relay, why, cap);
    if (!err)
        err = greet(c, why, cap);
    if (!err && c->resumes)
        return resume(c, why, cap);
    return err ? err : copier_begin(c->copier, c->sender, c->relay, hashes, why, cap);
}

/* What was read from a disk that has failed may be worse than what the present standby has. */
static int check_own_disk(const struct disk_copy *c, char *why, size_t cap)
{
    enum disk_hold is = DISK_HELD;
    int err = c->from.device ? disk_holds(c->routes.name, &is, why, cap) : 0;

    if (err || is == DISK_HELD)
        return err;
    return vi_fail(VI_EIO, why, cap, DISK_OWN_FAILED_TEXT);
}

/* The first flush may take long. A successor that fails in it must not cost the present standby. */
static int step_successor(struct disk_copy *c, enum disk_copy_state *state, char *why, size_t cap)
{
    int err = check_own_disk(c, why, cap);

    if (!err)
        err = copier_step(c->copier, state, why, cap);
    if (err || *state != DISK_COPY_WHOLE || c->flushed)
        return err;

    c->flushed = true;
    return ask(c, (struct disk_request){.command = DISK_FLUSH}, why, cap);
}

int disk_copy_step(struct disk_copy *c, enum disk_copy_state *state, char *why, size_t cap)
{
    if (c->qemu)
        return jobs_of(c)->step(c->qemu, state, why, cap);
    if (c->passes)
        return passes_step(c->passes, state, why, cap);
    if (c->from.succeeds && !c->frozen)
        return step_successor(c, state, why, cap);
    if (!c->hold)
        return copier_step(c->copier, state, why, cap);
    *state = DISK_COPY_WHOLE;
    return hold_check(c->hold, why, cap);
}

/* Queues all that the other host still lacks. The guest's writes wait from then on. */
static int send_rest(struct disk_copy *c, char *why, size_t cap)
{
    enum disk_copy_state state;
    struct route_state s;
    int err;
    if (c->qemu)
        return jobs_of(c)->finish(c->qemu, why, cap);
    if (c->passes)
        return passes_finish(c->passes, why, cap);

    do
        err = copier_step(c->copier, &state, why, cap);
    while (!err && state != DISK_COPY_WHOLE);
    if (err || !c->from.device)
        return err;

    err = c->from.succeeds ? route_stop(c->routes.name, ROUTE_WRITES, why, cap)
                           : dm_suspend(c->routes.name, true, why, cap);
    if (!err && c->from.succeeds)
        err = check_own_disk(c, why, cap);
    if (err)
        return err;
    stop_guard(c);
    return check_mirror(c, &s) ? sender_error(c->sender, why, cap) : 0;
}

int disk_copy_hold(struct disk_copy *c, char *why, size_t cap)
{
    const struct disk_request flush = {.command = DISK_FLUSH}, whole = {.command = DISK_FLUSH,
                                                                        .flags = DISK_FLAG_WHOLE,
                                                                        .token = c->from.token};
    char ignored[WHY];
    int err;
    if (c->hold)
        return hold_flush(c->hold, why, cap);

    /* The first flush may take long, and the guest needn't wait for it. */
    err = ask(c, flush, why, cap);
    if (!err)
        err = send_rest(c, why, cap);
    if (!err)
        err = ask(c, whole, why, cap);
    c->frozen = !err && c->from.succeeds;
    if (err || !c->from.device || c->frozen)
        return err;

    if (sender_retire(c->sender))
        return sender_error(c->sender, why, cap);
    c->known = sender_known(c->sender);
    stop_sending(c);
    written_start_counting(c->routes.name, c->routes.sectors);
    err = hold_begin(&c->hold, &c->routes, c->from.file, c->from.fd, c->known, why, cap);
    if (err)
        return err;
    c->routed = false;
    written_name_hold(c->routes.name, c->from.token);
    (void)route_remove(c->routes.name, ROUTE_COPY, ignored, sizeof ignored);
    return 0;
}

int disk_copy_switch(struct disk_copy *c, char *why, size_t cap)
{
    if (!c->from.device)
        return 0;
    if (sender_retire(c->sender))
        return sender_error(c->sender, why, cap);

    int err = routes_untap(&c->routes, why, cap);
    if (err)
        return err;
    c->known = sender_known(c->sender);
    c->routed = false;
    stop_sending(c);

    if (written_rename_hold(c->routes.name, c->from.token))
        return hold_succeed(&c->hold, &c->routes, c->from.file, c->from.fd, c->known, why, cap);
    return vi_fail(VI_EIO, why, cap, "the device mapper keeps no statistics for it");
}

int disk_copy_finish(struct disk_copy *c, char *why, size_t cap)
{
    int err = send_rest(c, why, cap);
    if (!err)
        err = ask(c, (struct disk_request){.command = DISK_FLUSH}, why, cap);
    return err ? err : ask(c, (struct disk_request){.command = DISK_DISCONNECT}, why, cap);
}

bool disk_copy_met_failure(const struct disk_copy *c)
{
    return c->own_failed || c->from.damage->n || c->from.damage->writes_lost ||
           (c->hold && hold_met_failure(c->hold)) ||
           (c->history && history_met_failure(c->history));
}

void disk_copy_end(struct disk_copy *c)
{
    char why[WHY];
    if (disk_copy_met_failure(c))
        c->own_failed = true;
    if (c->hold)
        hold_end(c->hold);
    c->hold = NULL;

    if (c->sender)
        sender_fail(c->sender, "the copy has ended");
    stop_guard(c);
    if (c->routed && c->relay)
        look(c, true);
    if (c->routed &&
        (c->from.succeeds ? routes_untap(&c->routes, why, sizeof why)
                          : disk_settle(c->routes.name, c->routes.sectors, why, sizeof why)))
        vi_log(VI_LOG_ERROR, "disk", "%s: its mirror can't be ended: %s", c->routes.name, why);
    c->routed = false;
    stop_sending(c);
    copier_close(c->copier);
    history_free(c->history);
    c->history = NULL;
}
