/* Common snapshots, and the fallback of a copy that is being overwritten. See store_history.h.
 *
 * A fallback is a snapshot with a fixed id, which no other host hears of. It counts only beside the
 * mark ID.fallback, which goes as soon as the copy is whole again. */
#include "xen/disks/store/store_history.h"

#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/points/store_bases.h"
#include "xen/disks/store/store_internal.h"

#define WHY 256

static const struct vi_id fallback = {.b = "fallback"};

static bool is_fallback(const struct disk_snap *snap)
{
    return vi_id_equal(&snap->id, &fallback);
}

static bool is_common(const struct disk_snap *snap, const struct vi_id *disk)
{
    return vi_id_equal(&snap->disk, disk) && !snap->name[0] && !is_fallback(snap) &&
           !snap_is_base(snap);
}

static unsigned count_common(const struct disk_store *s, const struct vi_id *disk)
{
    const struct disk_snap *snap;
    unsigned n = 0;

    for (unsigned i = 0; (snap = disk_snap_at(s, i)); i++)
        n += is_common(snap, disk);
    return n;
}

bool disk_history_is_wanted(const struct disk_store *s, const struct disk_record *r)
{
    return r->kind == DISK_ARRIVING && store_has_mark(s, &r->id, WITH_SNAPSHOTS);
}

bool disk_history_is_kept(const struct disk_store *s, const struct disk_record *r)
{
    return r->kind == DISK_STANDBY && disk_store_is_pooled(s, r);
}

static bool takes_snapshots(const struct disk_store *s, const struct disk_record *r)
{
    return disk_history_is_wanted(s, r) || disk_history_is_kept(s, r);
}

/* Otherwise a snapshot of Violin's own would cost more than it saves. */
static bool shares_blocks(const struct disk_store *s)
{
    return s->pooled == &storage_pool;
}

/* A simulated pool has bases all the same, so that its replicas behave as real ones do. */
static bool carries_simulated_bases(const struct disk_store *s, const struct disk_record *r)
{
    return !shares_blocks(s) && disk_store_is_pooled(s, r) &&
           (r->kind == DISK_ARRIVING || disk_bases_count(s, &r->id));
}

bool disk_history_works(const struct disk_store *s, const struct disk_record *r)
{
    if ((disk_store_in_pool(s, r) && delta_is_installed()) || carries_simulated_bases(s, r))
        return true;
    return r->kind == DISK_TRUE ? disk_snaps_named(s, &r->id) > 0 : takes_snapshots(s, r);
}

unsigned disk_history_list(const struct disk_store *s, const struct vi_id *disk,
                           struct disk_snap all[HISTORY_MOST])
{
    unsigned n = 0, common = count_common(s, disk);
    const struct disk_snap *snap;

    for (unsigned i = 0; (snap = disk_snap_at(s, i)) && n < HISTORY_MOST; i++)
        if (is_common(snap, disk)
                ? common-- <= HISTORY_OWN
                : (snap->name[0] || snap_is_base(snap)) && vi_id_equal(&snap->disk, disk))
            all[n++] = *snap;
    return n;
}

void disk_history_note_failure(struct disk_store *s)
{
    seals_break(&s->seals);
}

unsigned disk_history_failures(const struct disk_store *s)
{
    return atomic_load(&s->seals.failures);
}

static bool is_entry_of(const struct store_snap *e, const struct disk_snap *snap)
{
    return vi_id_equal(&e->is.disk, &snap->disk) && vi_id_equal(&e->is.id, &snap->id);
}

void disk_history_note_unreadable(struct disk_store *s, const struct disk_snap *snap)
{
    for (struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        e->unreadable |= is_entry_of(e, snap);
}

bool disk_history_is_unreadable(const struct disk_store *s, const struct disk_snap *snap)
{
    for (const struct store_snap *e = s->snaps; e < s->snaps + s->n_snaps; e++)
        if (is_entry_of(e, snap))
            return e->unreadable;
    return false;
}

static bool has_kept_its_bytes(const struct disk_store *s, const struct disk_snap *snap)
{
    char path[DISK_PATH * 2], why[WHY];

    if (disk_snap_path(s, snap, path, why, sizeof why))
        return false;
    if (s->pooled->check_seal(&s->seals, path) == SEAL_INTACT)
        return true;
    vi_log(VI_LOG_INFO, "disk",
           "no copy relies on %s: its storage may have failed or been repaired since", path);
    return false;
}

bool disk_history_confirm(struct disk_store *s, const struct disk_snap *snap)
{
    const struct disk_record *r = disk_store_find(s, &snap->disk);
    const struct disk_snap *here = disk_snap_find(s, &snap->disk, &snap->id);
    char why[WHY];

    if (!r || !here || is_fallback(here) || here->sectors != snap->sectors ||
        !has_kept_its_bytes(s, here))
        return false;
    return !snap->name[0] || !disk_history_is_wanted(s, r) ||
           !disk_snap_relabel(s, snap, why, sizeof why);
}

/* ---- space */

/* 0: the copy isn't in the pool. */
static uint64_t size_in_pool(const struct disk_store *s, const struct vi_id *disk)
{
    const struct disk_record *r = disk_store_find(s, disk);

    return r ? s->pooled->share(s, r) : 0;
}

static uint64_t unreserved(const struct disk_store *s, uint64_t yielding)
{
    const struct pool_budget b = disk_store_pool(s);

    return pool_is_tight(&b) ? 0 : pool_room(&b, yielding);
}

bool disk_history_has_space(const struct disk_store *s, const struct snap_draft *of, unsigned n)
{
    uint64_t space = shares_blocks(s) || (n && snap_is_base(&of->snap)) ? unreserved(s, 0) : 0;

    for (unsigned i = 0; i < n; i++) {
        uint64_t size = size_in_pool(s, &of[i].snap.disk);
        if (!size || size > space)
            return false;
        space -= size;
    }
    return true;
}

static void seek_space_for(const struct disk_store *s, const struct disk_record *r)
{
    s->pool->brings_snapshots = r ? r->by : (struct vi_id){0};
}

bool disk_history_fits(const struct disk_store *s, const struct vi_id *disk, uint64_t n)
{
    seek_space_for(s, disk_store_find(s, disk));
    uint64_t room = disk_store_room(s), size = size_in_pool(s, disk);
    seek_space_for(s, NULL);

    if (n)
        return size && n * size <= room;
    return size && shares_blocks(s) && delta_is_installed() &&
           size <= unreserved(s, size * count_common(s, disk));
}

void disk_history_drop(struct disk_store *s, const struct vi_id *disk, const struct vi_id *id)
{
    const struct disk_snap *snap = disk_snap_find(s, disk, id);
    char why[WHY];

    if (snap && is_common(snap, disk))
        (void)disk_snap_remove(s, disk, id, why, sizeof why);
}

/* The base of a copy is open for as long as it is needed. */
static bool drop_oldest_common(struct disk_store *s, const struct vi_id *disk)
{
    const struct disk_snap *snap;
    char path[DISK_PATH * 2], why[WHY];

    for (unsigned i = 0; (snap = disk_snap_at(s, i)); i++)
        if (is_common(snap, disk) &&
            (disk_snap_path(s, snap, path, why, sizeof why) || !thin_is_open(path)))
            return !disk_snap_remove(s, disk, &snap->id, why, sizeof why);
    return false;
}

static bool make_space(struct disk_store *s, const struct snap_draft *d)
{
    if (snap_is_base(&d->snap)) {
        disk_bases_make_place(s, &d->snap.disk);
        return disk_history_has_space(s, d, 1);
    }
    if (!delta_is_installed())
        return false;

    while (count_common(s, &d->snap.disk) >= HISTORY_OWN || !disk_history_has_space(s, d, 1))
        if (!drop_oldest_common(s, &d->snap.disk))
            return false;
    return true;
}

/* ---- taking */

/* A snapshot with another program's write would differ from its namesake for good. A writer has the
 * copy open, or else it has closed it. */
static int check_untouched(const struct disk_store *s, const struct vi_id *disk, char *why,
                           size_t cap)
{
    const struct disk_record *r = disk_store_find(s, disk);

    if (!disk_store_in_pool(s, r))
        return 0;
    const struct disk_place at = disk_store_outside(s, r);
    bool has_own_writer = r->kind == DISK_ARRIVING && (r->sector_size || store_is_served(s, r));
    if ((!has_own_writer && disk_has_other_writer(at.path)) ||
        foreign_writes(s->foreign, disk) != FOREIGN_NONE)
        return vi_fail(VI_ESTATE, why, cap, "another program may have written to %s", at.path);
    return 0;
}

static int draft(struct disk_store *s, struct snap_draft *d, bool received, char *why, size_t cap)
{
    int err = disk_snaps_prepare(s, d, 1, why, cap);

    if (!err)
        err = disk_snap_take(s, d, why, cap);
    return err || !received ? err : check_untouched(s, &d->snap.disk, why, cap);
}

static int take(struct disk_store *s, struct snap_draft *d, bool received, char *why, size_t cap)
{
    (void)disk_snap_remove(s, &d->snap.disk, &d->snap.id, why, cap); /* one without a proof */
    int err = draft(s, d, received, why, cap);

    if (!err)
        err = disk_snaps_commit(s, d, 1, why, cap);
    disk_snaps_abandon(s, d, 1);
    return err;
}

int disk_history_take(struct disk_store *s, struct disk_snap *snap, bool doubtful, char *why,
                      size_t cap)
{
    const struct disk_record *r = disk_store_find(s, &snap->disk);
    const struct disk_snap *here = disk_snap_find(s, &snap->disk, &snap->id);
    struct snap_draft d = {.snap = *snap, .doubtful = doubtful};
    bool is_operators = snap->name[0] || (here && here->name[0]);

    if (!r || is_fallback(snap) || (is_operators && !takes_snapshots(s, r)))
        return vi_fail(VI_EREFUSED, why, cap, "it isn't expected");
    if (!snap->name[0] && !make_space(s, &d))
        return vi_fail(VI_EFULL, why, cap, "that needs space in `disk-pool`, and thin_delta");

    seek_space_for(s, r);
    int err = take(s, &d, r->kind != DISK_TRUE, why, cap);
    seek_space_for(s, NULL);
    *snap = d.snap;
    return err;
}

/* ---- a standby's */

int disk_history_draft(struct disk_store *s, struct snap_draft *d, char *why, size_t cap)
{
    if (is_fallback(&d->snap))
        return vi_fail(VI_EREFUSED, why, cap, "it isn't expected");
    return draft(s, d, true, why, cap);
}

/* Without its name it no longer counts as the guest's, and gives way. */
static void take_name_away(struct disk_store *s, struct disk_snap snap)
{
    char why[WHY];

    snap.name[0] = '\0';
    if (disk_snap_relabel(s, &snap, why, sizeof why))
        vi_log(VI_LOG_WARN, "disk", "a missing or damaged snapshot stays listed: %s", why);
}

bool disk_history_keep(struct disk_store *s, const struct disk_snap *snap)
{
    const struct disk_snap *here = disk_snap_find(s, &snap->disk, &snap->id);
    char path[DISK_PATH * 2], why[WHY];

    if (!here || is_fallback(here))
        return false;
    if (!here->name[0] && !has_kept_its_bytes(s, here))
        return false;

    if (disk_snap_path(s, here, path, why, sizeof why)) {
        take_name_away(s, *here);
        return false;
    }
    return !strcmp(here->name, snap->name) || !disk_snap_relabel(s, snap, why, sizeof why);
}

/* ---- the fallback */

static bool has_fallback(const struct disk_store *s, const struct vi_id *disk)
{
    return store_has_mark(s, disk, FALLBACK);
}

/* It must not keep its own guest out, whose other disks are placed before the first write. */
static bool yields_to_migration(const struct disk_store *s, const struct disk_record *r)
{
    return r->kind == DISK_ARRIVING &&
           (!disk_store_is_partial(s, &r->id) || vi_id_equal(&r->by, &s->pool->brings_snapshots));
}

bool store_needs_fallback(const struct disk_store *s, const struct disk_snap *snap)
{
    const struct disk_record *r = is_fallback(snap) ? disk_store_find(s, &snap->disk) : NULL;

    if (!r || !has_fallback(s, &r->id) || yields_to_migration(s, r))
        return false;
    const struct pool_budget b = disk_store_pool(s);
    return !pool_is_tight(&b);
}

/* A partial copy keeps the one that it has. */
void store_keep_fallback(struct disk_store *s, const struct disk_record *r)
{
    struct snap_draft d = {.snap = {.disk = r->id, .id = fallback, .guest = r->id}};
    char why[WHY];

    if (!disk_store_in_pool(s, r) || disk_store_is_partial(s, &r->id))
        return;
    store_set_mark(s, &r->id, FALLBACK, false);
    (void)disk_snap_remove(s, &r->id, &fallback, why, sizeof why);
    if (disk_history_has_space(s, &d, 1) && !take(s, &d, false, why, sizeof why))
        store_set_mark(s, &r->id, FALLBACK, true);
}

void store_settle_fallback(struct disk_store *s, struct vi_id disk)
{
    const struct disk_record *r = disk_store_find(s, &disk);
    char why[WHY];

    if (!r || !disk_snap_find(s, &disk, &fallback))
        return;
    bool counts = has_fallback(s, &disk);
    if (counts && (r->kind == DISK_ARRIVING || r->kind == DISK_STANDBY))
        return;

    if (counts && r->kind == DISK_OLD && disk_store_is_partial(s, &disk) &&
        !snaps_is_damaged(s, disk_snap_find(s, &disk, &fallback))) {
        store_remove_note(s, r);
        if (disk_store_roll_back(s, &disk, 1, &fallback, why, sizeof why)) {
            vi_log(VI_LOG_WARN, "disk", "a stale copy stays partial for now: %s", why);
            return;
        }
        disk_store_set_partial(s, &disk, false);
    }
    store_set_mark(s, &disk, FALLBACK, false);
    (void)disk_snap_remove(s, &disk, &fallback, why, sizeof why);
}

/* One that moves up in the list is found the next time. */
void store_tend_history(struct disk_store *s)
{
    const struct disk_snap *snap;

    delta_recover(s->folder);
    seals_store_failures(&s->seals);
    snaps_drop_unwanted(s);
    disk_bases_expire(s);
    for (unsigned i = 0; (snap = disk_snap_at(s, i)); i++)
        if (is_fallback(snap))
            store_settle_fallback(s, snap->disk);
}
