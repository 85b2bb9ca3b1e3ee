/* The operator's snapshots: the steps of enum snap_step.
 *
 * A session lasts from SNAP_PREPARE until it is undone or expires, and does one step at a time. The
 * other orders have one only while they run. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/freeze.h"
#include "xen/disks/store/store_snaps.h"

#define SESSIONS_MAX 64
#define WENT_ON      "the guests had to go on before their snapshots were taken: try again"

struct snap_session {
    struct snap_session *next;
    struct snap_order order;
    enum snap_step step; /* the latest that has begun */
    unsigned jobs;
    bool stopped; /* its disks are frozen, or being rolled back */
    bool over;    /* it is freed after its jobs */
    vi_time until;

    /* The rest is its job's. */
    int err; /* of SNAP_TAKE */
    char why[DISK_WHY];
    bool committed;
    struct freeze freeze;
    char devices[SNAP_PARTS][DISK_NAME];
    struct snap_draft drafts[];
};

bool disk_snaps_concern(const struct snap_session *s, const struct vi_id *disk)
{
    for (unsigned i = 0; i < s->order.n; i++)
        if (vi_id_equal(&s->order.part[i].disk, disk))
            return true;
    return false;
}

static const struct snap_session *stopper_of(const struct disk_host *h, const struct vi_id *disk)
{
    for (const struct snap_session *s = h->snaps; s; s = s->next)
        if (s->stopped && disk_snaps_concern(s, disk))
            return s;
    return NULL;
}

bool disk_host_is_stopped(struct disks *s, const struct vi_id *id)
{
    struct disk_host *h = (struct disk_host *)s;

    return stopper_of(h, id) || disk_is_being_cloned(h, id) || rounds_stop_guest(h, id);
}

/* If its leader has died, a guest must not wait for its standby until the session expires. */
static bool is_committed_soon(const struct snap_session *s)
{
    vi_time taken_at = s->until - SNAP_SESSION_S * VI_SEC;
    return s->step == SNAP_TAKE && vi_clock_boottime() - taken_at < FREEZE_MS * VI_MSEC;
}

bool disk_awaits_commit(const struct disk_host *h, const struct vi_id *id)
{
    for (const struct snap_session *s = h->snaps; s; s = s->next)
        for (unsigned i = 0; is_committed_soon(s) && i < s->order.n; i++)
            if (vi_id_equal(&s->order.part[i].disk, id))
                return true;
    return false;
}

bool disk_rolls_back(struct disk_host *h, const struct vi_id *id)
{
    const struct snap_session *s = stopper_of(h, id);
    return s && s->step == SNAP_ROLL_BACK;
}

/* ---- in other threads than the loop's */

static int check_true(struct disk_job *j)
{
    const struct snap_order *o = &j->snaps->order;

    for (unsigned i = 0; i < o->n; i++) {
        const struct disk_record *r = disk_store_find(j->host->store, &o->part[i].disk);
        if (!r || r->kind != DISK_TRUE)
            return vi_fail(VI_ESTATE, j->why, DISK_WHY, "this host lacks a disk's primary copy");
    }
    return 0;
}

/* Writes past the device can't be frozen. */
static int find_device(struct disk_job *j, const struct vi_id *disk, char name[DISK_NAME])
{
    const struct disk_host *h = j->host;
    const struct disk_record *r = disk_store_find(h->store, disk);
    char path[DISK_PATH], below[DISK_PATH];
    struct disk_user user;

    if (h->users && h->users->find(disk_store_outside(h->store, r).path, &user, j->why, DISK_WHY) !=
                        VI_ENOTFOUND)
        return vi_fail(VI_ESTATE, j->why, DISK_WHY, "a guest uses the volume of %s directly",
                       r->name);
    disk_device_name(r->name, name);
    return disk_store_device(h->store, disk, path, below, j->why, DISK_WHY);
}

static void prepare_work(struct disk_job *j)
{
    struct snap_session *s = j->snaps;
    const struct snap_order *o = &s->order;

    for (unsigned i = 0; i < o->n; i++) {
        struct disk_snap *is = &s->drafts[i].snap;
        *is = (struct disk_snap){
            .disk = o->part[i].disk, .id = o->id, .guest = o->part[i].guest, .guests = o->guests};
        memcpy(is->name, o->name, sizeof is->name);
        for (unsigned k = 0; k < o->n; k++)
            is->disks += vi_id_equal(&o->part[k].guest, &is->guest);
    }

    if (!(j->err = check_true(j)))
        j->err = disk_snaps_prepare(j->host->store, s->drafts, o->n, j->why, DISK_WHY);
    for (unsigned i = 0; i < o->n && !j->err; i++)
        j->err = find_device(j, &o->part[i].disk, s->devices[i]);
}

/* Simulated guests ask disk_host_is_stopped() instead. */
static void freeze_work(struct disk_job *j)
{
    struct snap_session *s = j->snaps;

    for (unsigned i = 0; i < s->order.n; i++)
        disk_verify_await(j->host, &s->order.part[i].disk);

    s->freeze = (struct freeze){.devices = s->devices, .n = s->order.n};
    if (j->host->devices->are_blocks)
        j->err = freeze_begin(&s->freeze, j->why, DISK_WHY);
}

static int say_went_on(struct snap_session *s, unsigned taken)
{
    if (!s->freeze.watchdog || vi_clock_boottime() < s->freeze.until)
        return vi_fail(VI_ETIMEDOUT, s->why, DISK_WHY, WENT_ON);
    return vi_fail(VI_ETIMEDOUT, s->why, DISK_WHY,
                   "the guests had to go on after %d s, when LVM had taken %u of %u snapshots: "
                   "stop them first, spread them over more hosts, or use `violin guest snapshot`",
                   SNAP_WAIT_MOST_S, taken, s->order.n);
}

/* All disks were frozen at one instant, so each may go on as soon as it has its snapshot. */
static void take_work(struct disk_job *j)
{
    struct disk_store *store = j->host->store;
    struct snap_session *s = j->snaps;
    bool hurries = false;

    for (struct snap_draft *d = s->drafts; d < s->drafts + s->order.n && !s->err; d++) {
        s->err = disk_snap_take(store, d, s->why, DISK_WHY);
        if (!s->err)
            keep_draft(j->host, &d->snap, &hurries);
        if (!s->err && ((s->freeze.watchdog && !freeze_thaw_next(&s->freeze)) ||
                        disk_store_find(store, &d->snap.disk)->sectors != d->snap.sectors))
            s->err = say_went_on(s, (unsigned)(d - s->drafts));
    }
    freeze_end(&s->freeze);

    const struct pool_budget b = disk_store_pool(store);
    if (!s->err && b.reserved > b.limit)
        s->err =
            vi_fail(VI_EFULL, s->why, DISK_WHY, "its space in `disk-pool` was taken meanwhile");
    if (s->err)
        disk_snaps_abandon(store, s->drafts, s->order.n);
}

static void tell_standbys(struct disk_job *j)
{
    const struct snap_order *o = &j->snaps->order;

    for (unsigned i = 0; i < o->n; i++)
        keep_changed(j->host, &o->part[i].disk, &o->id);
}

static void await_standbys(struct disk_job *j)
{
    keep_await(j->host, &j->snaps->order);
}

static void commit_work(struct disk_job *j)
{
    struct snap_session *s = j->snaps;

    if (s->err)
        j->err = vi_fail(s->err, j->why, DISK_WHY, "%s", s->why);
    else if (!(j->err = check_true(j)))
        j->err = disk_snaps_commit(j->host->store, s->drafts, s->order.n, j->why, DISK_WHY);
    s->committed = !j->err;
    disk_snaps_abandon(j->host->store, s->drafts, s->order.n);
    tell_standbys(j);
}

static void remove_work(struct disk_job *j)
{
    const struct snap_order *o = &j->snaps->order;

    for (unsigned i = 0; i < o->n && !j->err; i++)
        j->err = disk_snap_remove(j->host->store, &o->part[i].disk, &o->id, j->why, DISK_WHY);
    tell_standbys(j);
}

static void undo_work(struct disk_job *j)
{
    disk_snaps_abandon(j->host->store, j->snaps->drafts, j->snaps->order.n);
    if (j->snaps->committed)
        remove_work(j);
    else
        tell_standbys(j);
}

static void roll_back_work(struct disk_job *j)
{
    const struct snap_order *o = &j->snaps->order;
    bool rolls = o->step == SNAP_ROLL_BACK;
    struct vi_id disks[SNAP_PARTS];

    if ((j->err = check_true(j)) != 0)
        return;
    for (unsigned i = 0; i < o->n; i++)
        disks[i] = o->part[i].disk;
    j->err = (rolls ? disk_store_roll_back : disk_store_may_roll_back)(j->host->store, disks, o->n,
                                                                       &o->id, j->why, DISK_WHY);
    for (unsigned i = 0; rolls && i < o->n; i++)
        disk_host_lost_device(j->host, &disks[i]);
}

/* ---- sessions */

static void thaw(struct snap_session *s)
{
    freeze_end(&s->freeze);
    s->stopped = false;
}

static void end(struct disk_host *h, struct snap_session *s)
{
    struct snap_session **p = &h->snaps;

    thaw(s);
    while (*p != s)
        p = &(*p)->next;
    *p = s->next;
    free(s);
}

static void stepped(struct disk_job *j)
{
    struct snap_session *s = j->snaps;

    /* A failover right after the command must find its result. */
    if (!j->err && (j->work == commit_work || j->work == remove_work)) {
        disk_job_apart(j, await_standbys, stepped);
        return;
    }

    if (j->work == take_work)
        thaw(s);
    for (unsigned i = 0; s->step == SNAP_ROLL_BACK && !j->err && i < s->order.n; i++)
        disk_ailing_forget(j->host, &s->order.part[i].disk);

    s->until = vi_clock_boottime() + (s->stopped ? FREEZE_MS * VI_MSEC : SNAP_SESSION_S * VI_SEC);
    s->over |= j->err || j->host->closing;
    if (!--s->jobs && s->over)
        end(j->host, s);
    if (!j->err)
        j->why[0] = '\0';
    disk_job_done(j);
}

static void run(struct disk_job *j, struct snap_session *s, enum snap_step step)
{
    static void (*const work[])(struct disk_job *) = {
        [SNAP_PREPARE] = prepare_work, [SNAP_FREEZE] = freeze_work,
        [SNAP_TAKE] = take_work,       [SNAP_COMMIT] = commit_work,
        [SNAP_UNDO] = undo_work,       [SNAP_REMOVE] = remove_work,
        [SNAP_CHECK] = roll_back_work, [SNAP_ROLL_BACK] = roll_back_work};

    if (step == SNAP_UNDO && !s->jobs)
        thaw(s);
    j->snaps = s;
    s->step = step;
    s->jobs++;
    s->stopped |= step == SNAP_FREEZE || step == SNAP_ROLL_BACK;
    s->over = step >= SNAP_UNDO;
    (step == SNAP_FREEZE ? disk_job_apart : disk_job_submit)(j, work[step], stepped);
}

static int run_unawaited(struct disk_host *h, struct snap_session *s, enum snap_step step)
{
    int err;
    struct disk_job *j = disk_job_new(h, hv_ignore, NULL, &err);

    if (j)
        run(j, s, step);
    return err;
}

void disk_snaps_expire(struct disk_host *h)
{
    for (struct snap_session *s = h->snaps, *next; s; s = next) {
        next = s->next;
        if (s->jobs || (!h->closing && vi_clock_boottime() < s->until))
            continue;
        if (s->step == SNAP_TAKE && !h->closing)
            (void)run_unawaited(h, s, SNAP_UNDO);
        else
            end(h, s);
    }
}

/* A mirror suspends the device, too, until it holds. */
static const char *obstacle(struct disk_host *h, const struct snap_order *o)
{
    for (unsigned i = 0; i < o->n; i++) {
        const struct vi_id *disk = &o->part[i].disk;
        const struct disk_way *w = disk_way_of_source(h, disk);

        if (stopper_of(h, disk))
            return "another snapshot or rollback is under way: try again later";
        if (w && !w->standby)
            return "a disk is being migrated or moved: try again later";
        if (o->step == SNAP_REMOVE)
            continue;
        if (disk_in_set(h, disk, false) || disk_being_made(h, disk))
            return "a disk is being backed up or restored: try again later";
        if (w && o->step != SNAP_CHECK &&
            (o->step != SNAP_PREPARE || !w->held || disk_way_of_successor(h, disk)))
            return "a disk is being copied to its standby: try again later";
    }
    return NULL;
}

static bool is_valid(const struct snap_order *o)
{
    for (unsigned i = 0; i < o->n; i++)
        for (unsigned k = 0; k < i; k++)
            if (vi_id_equal(&o->part[i].disk, &o->part[k].disk))
                return false;
    return o->step != SNAP_PREPARE || snap_name_ok(o->name);
}

/* Those that are committed only wait for SNAP_UNDO, so the oldest makes way. */
static bool has_place(struct disk_host *h)
{
    struct snap_session *oldest = NULL;
    unsigned n = 0;

    for (struct snap_session *s = h->snaps; s; s = s->next, n++)
        if (s->step == SNAP_COMMIT && !s->jobs)
            oldest = s;
    if (n >= SESSIONS_MAX && oldest)
        end(h, oldest);
    return n < SESSIONS_MAX || oldest;
}

static void begin(struct disk_job *j, const struct snap_order *o)
{
    struct disk_host *h = j->host;
    const char *against = obstacle(h, o);
    struct snap_session *s;

    if (!is_valid(o)) {
        disk_job_later(j, VI_EINVAL,
                       "the snapshot's name isn't valid, or two guests have one disk");
    } else if (against) {
        disk_job_later(j, VI_EAGAIN, against);
    } else if (!has_place(h) || !(s = calloc(1, sizeof *s + o->n * sizeof *s->drafts))) {
        disk_job_later(j, VI_EAGAIN, "too many snapshots are under way: try again later");
    } else {
        s->order = *o;
        s->next = h->snaps;
        h->snaps = s;
        run(j, s, o->step);
    }
}

/* The store's thread keeps the order of a step that comes while SNAP_TAKE runs. */
static void go_on(struct disk_job *j, const struct snap_order *o)
{
    struct snap_session *s = j->host->snaps;
    const char *against;

    while (s && (s->over || !vi_id_equal(&s->order.id, &o->id)))
        s = s->next;

    if (!s)
        disk_job_later(j, VI_ETIMEDOUT, WENT_ON);
    else if (o->step == SNAP_UNDO)
        run(j, s, o->step);
    else if (o->step != s->step + 1 || (s->jobs && s->step != SNAP_TAKE))
        disk_job_later(j, VI_ESTATE, "that isn't the snapshot's next step");
    else if (o->step == SNAP_FREEZE && (against = obstacle(j->host, &s->order)))
        disk_job_later(j, VI_EAGAIN, against);
    else if (o->step == SNAP_TAKE)
        disk_job_later(j, run_unawaited(j->host, s, o->step), "");
    else
        run(j, s, o->step);
}

int disk_snapshot(struct disks *s, const struct snap_order *o, hv_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_new((struct disk_host *)s, done, arg, &err);

    if (j)
        (snap_step_follows(o->step) ? go_on : begin)(j, o);
    return err;
}

/* ---- the list */

struct listing {
    disks_snaps_done *done;
    void *arg;
    unsigned n;
    struct disk_snap snaps[SNAPS_MAX];
};

static void list_work(struct disk_job *j)
{
    struct listing *l = j->arg;
    const struct disk_snap *snap;

    for (unsigned i = 0; (snap = disk_snap_at(j->host->store, i)); i++) {
        const struct disk_record *r = disk_store_find(j->host->store, &snap->disk);
        if (snap->name[0] && r && r->kind == DISK_TRUE)
            l->snaps[l->n++] = *snap;
    }
}

static void on_listed(void *arg, int err, const char *detail)
{
    struct listing *l = arg;

    l->done(l->arg, err, detail, l->snaps, l->n);
    free(l);
}

int disk_snapshots(struct disks *s, disks_snaps_done *done, void *arg)
{
    int err = VI_ENOMEM;
    struct listing *l = calloc(1, sizeof *l);
    struct disk_job *j = l ? disk_job_new((struct disk_host *)s, on_listed, l, &err) : NULL;

    if (!j) {
        free(l);
        return err;
    }
    l->done = done;
    l->arg = arg;
    j->passes = PASSES_AS_LIST;
    disk_job_submit(j, list_work, NULL);
    return 0;
}
