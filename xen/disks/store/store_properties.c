/* Whether a place keeps a disk's properties, and has the space for a thin one. See store.h. */
#include <unistd.h>

#include "peer/base/err.h"
#include "xen/disks/internal.h"
#include "xen/disks/kernel/pool.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/store/store_internal.h"

#define WHY 200

static bool is_raw_file(const struct disk_store *s, const struct disk_record *r)
{
    return !r->below[0] || r->home.kind == HOME_FILE || disk_store_in_file(s, r);
}

unsigned disk_store_properties(const struct disk_store *s, const struct disk_record *r)
{
    const struct disk_place at = disk_store_outside(s, r);

    return s->devices->properties(at.path[0] ? at.path : s->folder,
                                  disk_store_writes_through(s, &r->id));
}

/* ---- space */

bool disk_store_is_thin(const struct disk_store *s, const struct disk_record *r)
{
    struct pool pool;

    if (disk_store_in_pool(s, r))
        return true;
    return r->below[0] &&
           (is_raw_file(s, r) ? zeros_is_sparse(r->below) : pool_of_path(&pool, r->below));
}

/* The sectors that a copy is still going to take from its pool, at least. */
static uint64_t lacking(const struct disk_record *r, struct pool *pool)
{
    uint64_t sectors, used;

    if (!r->promised || !r->below[0] || !pool_of_path(pool, r->below) ||
        home_measure(r->home.kind, r->below, &sectors, &used))
        return 0;
    return r->promised > used ? r->promised - used : 0;
}

static uint64_t promised_to_others(const struct home_need *need, dev_t id)
{
    const struct store_need *n = (const struct store_need *)need;
    const struct disk_store *s = n->store;
    uint64_t sum = 0;

    for (const struct disk_record *r = s->disks; r < s->disks + s->n; r++) {
        bool fills = r->kind == DISK_ARRIVING ||
                     (r->kind == DISK_STANDBY && disk_store_is_partial(s, &r->id));
        struct pool pool = {0};
        uint64_t sectors = fills && !vi_id_equal(&r->id, &n->disk) ? lacking(r, &pool) : 0;

        sum += pool.id == id ? sectors : 0;
    }
    return sum;
}

/* A volume at its home may lie in `disk-pool`, too, and must not take what is reserved there. */
static uint64_t withheld(const struct home_need *need, dev_t id)
{
    const struct disk_store *s = ((const struct store_need *)need)->store;
    uint64_t room = storage_pool.room(s, 0);

    if (id == s->pool->thin.kernel.id && room < need->sectors)
        return s->pool->thin.kernel.size;
    return promised_to_others(need, id);
}

struct store_need store_need_of(const struct disk_store *s, const struct disk_record *r,
                                const struct disk_placing *p)
{
    struct home_need need = {r->sectors, store_wishes_home(p) ? p->wish.used : r->sectors,
                             .promised = withheld};

    if (p) {
        need.demand.has = p->wish.demand.has & ~p->entries->declared;
        need.demand.needs = p->wish.demand.needs & need.demand.has;
    }
    if (r->home.kind == HOME_THIN || (p && p->wish.home.kind == HOME_THIN))
        need.demand.has |= DISK_THIN;
    return (struct store_need){need, s, r->id};
}

/* A source that isn't thin can't say how much of it is zeros. The copy itself stops in time. */
static bool has_space(const struct disk_record *r, const struct home_need *need)
{
    struct pool pool = {0};
    uint64_t sectors = r->promised < r->sectors ? lacking(r, &pool) : 0;

    return !sectors || sectors + promised_to_others(need, pool.id) <= pool.free;
}

/* ---- a disk that comes */

const struct storage *store_storage_of(const struct disk_store *s, const struct disk_record *r,
                                       bool base, const struct disk_placing *p)
{
    return base || r->below[0]
               ? storage_of(s, r)
               : storage_for(s,
                             store_wishes_snapshots(p) ? 0 : store_need_of(s, r, p).is.demand.has);
}

static bool can_write_through(const struct disk_store *s, const struct disk_record *r,
                              const struct storage *in)
{
    char nearest[DISK_PATH];

    if (in == &storage_pool)
        return !r->sector_size && in->properties(s) & DISK_WRITE_THROUGH;
    return is_raw_file(s, r) &&
           loop_can_write_through(r->below[0] ? disk_nearest(r->below, nearest) : s->folder);
}

int store_admit(const struct disk_store *s, const struct disk_record *r, bool base,
                const struct disk_placing *p, char *why, size_t cap)
{
    const struct store_need need = store_need_of(s, r, p);
    bool exists = r->below[0] && !access(r->below, F_OK);
    const struct storage *in = store_storage_of(s, r, base, p);
    bool is_new = !base && !r->below[0];
    char text[WHY];

    int err = is_new && in == s->pooled ? pool_check(s, r, why, cap) : 0;
    if (err)
        return err;

    if (store_wishes_snapshots(p) && (r->below[0] || in != s->pooled))
        return store_said(
            why, cap, VI_EREFUSED, r,
            storage_for(s, 0) == s->pooled
                ? "its snapshots need the pool: `violin disk remove` its stale copy there"
                : "its snapshots need a `disk-pool` there, or use `--drop-snapshots`");
    if (!exists && !is_raw_file(s, r) && !disk_is_qcow2(r))
        return 0;
    if (!has_space(r, &need.is))
        return store_said(
            why, cap, VI_EFULL, r,
            "the thin pool or file system of its stale copy there has no room for what is new");

    unsigned lost = need.is.demand.needs &
                    ~(is_new ? in->properties(s) : disk_store_properties(s, r)) &
                    ~(can_write_through(s, r, in) ? DISK_WRITE_THROUGH : 0);
    if (lost == DISK_ENCRYPTED && r->kind == DISK_STANDBY)
        return store_said(why, cap, VI_EREFUSED, r, "its standby copy wouldn't be encrypted");

    const char *place = exists            ? "its copy there"
                        : r->below[0]     ? "its directory there"
                        : in == s->pooled ? "`disk-pool` there"
                                          : "`disk-folder` there";
    err = disk_properties_refuse(lost, place, text, sizeof text);
    return err ? store_said(why, cap, err, r, text) : 0;
}

int store_choose_caching(const struct disk_store *s, const struct disk_record *r, bool base,
                         const struct disk_placing *p, char *why, size_t cap)
{
    bool through = p && p->wish.demand.has & DISK_WRITE_THROUGH &&
                   can_write_through(s, r, store_storage_of(s, r, base, p));

    /* An earlier migration may have left a device that doesn't. */
    if (through && disk_store_in_pool(s, r) && !store_is_served(s, r) &&
        store_release(s, r, why, cap))
        return VI_ESTATE;
    if (store_set_writes_through(s, &r->id, through))
        return 0;
    return store_said(why, cap, VI_EIO, r, "disk-folder can't be written to");
}

bool store_apply_caching(const struct disk_store *s, const struct disk_record *r, bool begins)
{
    char bytes[DISK_PATH * 2];

    if (!disk_store_writes_through(s, &r->id))
        return true;

    disk_store_bytes(s, r, bytes);
    if (!begins)
        store_remove_file(s, r, THROUGH);
    return disk_store_in_pool(s, r) || loop_set_write_through(bytes, begins);
}
