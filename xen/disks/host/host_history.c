/* Gives the thread of a mirror or a serve the snapshots of its copy. See struct history_store. */
#include <fcntl.h>
#include <sys/param.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "xen/disks/host/host_internal.h"
#include "xen/disks/store/store_history.h"

#define SHORT_TAIL ((16 << 20) / DISK_SECTOR) /* is read sooner than thin_delta has answered */

static struct disk_store *lock(const struct disk_way *w)
{
    disk_turn_begin_for(w->host, &w->id);
    return w->host->store;
}

static void unlock(const struct disk_way *w)
{
    disk_turn_end(w->host);
}

/* The other host has no say about other disks. */
static struct disk_snap of_this_copy(const struct disk_way *w, struct disk_snap snap)
{
    snap.disk = w->id;
    snap.by = w->handover;
    return snap;
}

static unsigned list(void *way, struct disk_snap all[HISTORY_MOST])
{
    const struct disk_way *w = way;
    unsigned n = disk_history_list(lock(w), &w->id, all);

    unlock(w);
    return n;
}

static int pin(void *way, struct history_pin *p, char *why, size_t cap)
{
    const struct disk_way *w = way;
    const struct disk_store *s = lock(w);
    const struct disk_snap *snap = disk_snap_find(s, &w->id, &p->snap.id);
    bool is_left_out = snap && w->standby && disk_history_is_unreadable(s, snap);

    p->fd = -1;
    if (snap && !is_left_out && !disk_snap_path(s, snap, p->path, why, cap))
        p->fd = open(p->path, O_RDONLY | O_CLOEXEC);
    unlock(w);
    return p->fd < 0 ? vi_fail(VI_ENOTFOUND, why, cap, "its snapshot can't be opened") : 0;
}

static bool confirm(void *way, const struct disk_snap *snap)
{
    const struct disk_snap here = of_this_copy(way, *snap);
    bool has = disk_history_confirm(lock(way), &here);

    unlock(way);
    return has;
}

static bool fits(void *way, uint64_t n)
{
    const struct disk_way *w = way;
    bool does = disk_history_fits(lock(w), &w->id, n);

    unlock(w);
    return does;
}

static bool take(void *way, struct disk_snap *snap, bool doubtful)
{
    const struct disk_way *w = way;
    char why[DISK_WHY];

    *snap = of_this_copy(w, *snap);
    struct disk_store *s = lock(w);
    /* What this copy has skipped or read may be from before that failure. */
    bool failed_meanwhile = disk_history_failures(s) != w->failures;
    int err = disk_history_take(s, snap, doubtful || failed_meanwhile, why, sizeof why);
    unlock(w);
    if (err)
        vi_log(VI_LOG_INFO, "disk", "the copy of %s gets no snapshot: %s", w->name, why);
    return !err;
}

static void drop(void *way, const struct vi_id *id)
{
    const struct disk_way *w = way;

    disk_history_drop(lock(w), &w->id, id);
    unlock(w);
}

static void note_unreadable(void *way, const struct disk_snap *snap)
{
    disk_history_note_unreadable(lock(way), snap);
    unlock(way);
}

struct tail {
    const struct delta *of;
    uint64_t first;
};

static void visit_in_tail(void *tail, struct disk_range r)
{
    const struct tail *t = tail;
    uint64_t first = MAX(r.first, t->first), end = r.first + r.sectors;

    if (first < end)
        t->of->visit(t->of->arg, (struct disk_range){first, end - first});
}

/* A volume may be larger than its snapshot, which goes on with zeros. The volume is known to do so
 * only where nothing is mapped. */
static void visit_tail(const struct delta *d, const struct history_pin *of)
{
    char why[DISK_WHY];
    uint64_t end;

    if (!of || of->fd < 0)
        return;
    if (disk_sectors(of->path, &end))
        end = DISK_SECTORS_MAX;

    struct tail tail = {d, of->snap.sectors};
    const struct delta mapped = {.volume = of->path,
                                 .folder = d->folder,
                                 .socket = d->socket,
                                 .visit = visit_in_tail,
                                 .arg = &tail};
    if (end <= tail.first + SHORT_TAIL || delta_find(&mapped, why, sizeof why))
        visit_in_tail(&tail, (struct disk_range){0, end});
}

static bool changes(void *way, const struct history_pin *base, const struct history_pin *now,
                    delta_visitor *visit, void *visited)
{
    const struct disk_way *w = way;
    const struct delta d = {.base = base->fd < 0 ? NULL : base->path,
                            .volume = now ? now->path : w->bytes,
                            .folder = w->host->folder,
                            .socket = w->fd,
                            .visit = visit,
                            .arg = visited};
    char why[DISK_WHY] = "it is in no pool that zeroes";

    if (!w->thin || delta_find(&d, why, sizeof why)) {
        vi_log(VI_LOG_INFO, "disk", "all of %s is read: %s", w->name, why);
        visit(visited, (struct disk_range){0, w->sectors});
        return false;
    }
    visit_tail(&d, base);
    visit_tail(&d, now);
    return true;
}

static const struct history_store store = {
    list, pin, confirm, fits, take, drop, changes, note_unreadable,
};

void disk_way_find_history(struct disk_way *w)
{
    const struct disk_store *s = w->host->store;
    const struct disk_record *r = disk_store_find(s, &w->id);

    w->history = r && !w->moves && !w->user.of && disk_history_works(s, r) ? &store : NULL;
    w->wants_snapshots = r && disk_history_is_wanted(s, r);
    w->has_snapshots = disk_snaps_named(s, &w->id) > 0;
    w->failures = disk_history_failures(s);

    if (w->standby && w->serves)
        w->keeps = (struct keep_standby){.can = r && disk_history_is_kept(s, r),
                                         .has_former = w->has_snapshots};
    else if (w->standby)
        keep_begin(w);
}

void disk_way_note_failure(const struct disk_way *w)
{
    if (disk_copy_met_failure(w->copy))
        disk_history_note_failure(w->host->store);
}
