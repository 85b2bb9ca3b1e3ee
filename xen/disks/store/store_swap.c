/* A guest migrates to its standby copy, and its true copy stays behind as the next one. See
 * store.h. */
#include "peer/base/fail.h"
#include "xen/disks/kernel/routes.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/store_snaps.h"

bool disk_has_device(const struct disk_record *r)
{
    return disk_kind_has_device(r->kind) || r->swap == DISK_AWAITS_GUEST;
}

/* See store_home_reuse() for the reasons. */
bool disk_can_stay(const struct disk_record *r)
{
    return r->kind == DISK_TRUE && !disk_is_qcow2(r) && !disk_keeps_its_name(r);
}

static void set_swap(struct disk_store *s, const struct disk_record *r, enum disk_swap swap)
{
    s->disks[r - s->disks].swap = swap;
}

/* False: it has no device of the device mapper. */
static bool find_device(const struct disk_store *s, const struct disk_record *r,
                        char name[DISK_NAME], char below[DISK_PATH], int *err, char *why,
                        size_t cap)
{
    disk_device_name(r->name, name);
    *err = s->devices->below(name, below, why, cap);
    if (*err != VI_ENOTFOUND && *err != VI_EUNSUPPORTED)
        return !*err;

    *err = 0;
    return false;
}

/* ---- the destination */

int store_await_guest(struct disk_store *s, const struct disk_record *there, uint64_t sectors,
                      const struct disk_placing *placing, char *why, size_t cap)
{
    struct disk_record r = *there;

    if (r.kind != DISK_STANDBY || r.sectors != sectors)
        return store_said(why, cap, VI_EINVAL, &r,
                          "its copy there is given up, or has another size");
    if (store_home_is_taken(&r))
        return store_said(why, cap, VI_EEXIST, &r, NAME_IS_TAKEN);
    if (store_wishes_snapshots(placing) &&
        disk_snaps_named(s, &r.id) < placing->wish.demand.snapshots)
        return store_said(
            why, cap, VI_EREFUSED, &r,
            "its standby copy there lacks snapshots: remove them, or use `--drop-snapshots`");

    struct disk_record as_arriving = r;
    as_arriving.kind = DISK_ARRIVING;
    as_arriving.promised = 0;
    int err = store_admit(s, &as_arriving, true, placing, why, cap);
    if (!err)
        err = store_choose_caching(s, &r, true, placing, why, cap);

    if (!err && store_wishes_home(placing) &&
        !r.below[0]) { /* the next host may have a place for it */
        r.home = placing->wish.home;
        err = store_put_record(s, &r, why, cap);
    }
    if (!err)
        err = store_expect_snapshots(s, &as_arriving, placing, why, cap);
    if (!err)
        set_swap(s, there, DISK_AWAITS_GUEST);
    return err;
}

int store_end_swap(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    int err = store_let_go(s, r, why, cap);

    if (!err && r->swap == DISK_AWAITS_GUEST)
        set_swap(s, r, DISK_NO_SWAP);
    return err;
}

/* The mirror has written past the device, and so past what was read through it. */
int store_renew_device(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char name[DISK_NAME], below[DISK_PATH], path[DISK_PATH];
    int err;

    if (!find_device(s, r, name, below, &err, why, cap))
        return err;

    err = disk_settle(name, r->sectors, why, cap);
    if (!err && !(err = disk_open(name, below, r->sectors, path, why, cap)))
        disk_drop_cache(path);
    return err;
}

/* ---- the source */

/* A request of the suspended domain that came late would overwrite what the guest writes
 * elsewhere. The domain is destroyed later, since that can take seconds. */
static int seal(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char name[DISK_NAME], below[DISK_PATH];
    int err = disk_store_unhold(s, &r->id, why, cap);

    if (err || !find_device(s, r, name, below, &err, why, cap))
        return err;

    err = disk_settle(name, r->sectors, why, cap);
    return err ? err : routes_seal(&(struct routes){name, below, r->sectors}, why, cap);
}

static int become_standby(struct disk_store *s, const struct disk_record *there,
                          const struct vi_id *copy, char *why, size_t cap)
{
    struct disk_record r = *there;
    enum disk_hold hold;
    int err = disk_store_holds(s, &r.id, &hold, why, cap);

    if (err)
        return err;
    if (!disk_can_stay(&r) || hold == DISK_OWN_FAILED || disk_store_is_missing(s, &r) ||
        disk_store_seems_replaced(s, &r) || store_device_state(s, &r) == DEVICE_STRAY)
        return store_said(why, cap, VI_EREFUSED, &r, "its copy here can't stay as the standby");

    r.kind = DISK_STANDBY;
    r.by = *copy;
    r.generation++;
    return store_put_record(s, &r, why, cap);
}

int disk_store_stay(struct disk_store *s, const struct vi_id *copy, const struct vi_id *id,
                    bool equal, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    int err = 0;

    if (!r)
        return vi_fail(VI_EREFUSED, why, cap, "this host has no such disk");
    if (r->kind != DISK_STANDBY || !vi_id_equal(&r->by, copy)) {
        err = become_standby(s, r, copy, why, cap);
        if (!err && equal)
            set_swap(s, r, DISK_IS_EQUAL);
    }

    if (!err)
        err = seal(s, r, why, cap);
    if (disk_is_at_home(r))
        disk_store_tidy(s); /* now, so that its bytes aren't renamed while the mirror opens them */
    return err;
}

bool disk_store_take_equal(struct disk_store *s, const struct vi_id *id)
{
    const struct disk_record *r = disk_store_find(s, id);
    bool equal = r && r->swap == DISK_IS_EQUAL;

    if (equal)
        set_swap(s, r, DISK_NO_SWAP);
    return equal;
}
