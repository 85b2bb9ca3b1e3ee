/* What handovers and standbys do to a host's copies. See store.h, and store.c for the order of the
 * steps. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/volumes.h"

/* ---- for handovers */

static bool is_made(const struct disk_store *s, const struct file *f, uint64_t sectors)
{
    struct stat st;
    return !fstatat(s->fd, f->name, &st, AT_SYMLINK_NOFOLLOW) &&
           (uint64_t)st.st_size == sectors * 512;
}

/* May the copy `as` take the place of the one that is here? */
static int check_there(struct disk_store *s, const struct disk_record *there,
                       const struct disk_record *as, bool base, char *why, size_t cap)
{
    if (there && there->kind == DISK_TRUE)
        return store_said(why, cap, VI_EEXIST, there,
                          "this host already has the disk that is in use");
    if (there && there->kind == DISK_ARRIVING &&
        (as->kind != DISK_ARRIVING || !vi_id_equal(&there->by, &as->by)))
        return store_said(why, cap, VI_ESTATE, there, "another migration is bringing it here");
    if ((base || (there && there->below[0])) && (!there || there->sectors > as->sectors))
        return store_said(why, cap, VI_EINVAL, there ? there : as,
                          "the stale copy here is gone, or larger than the disk");

    if (there && as->kind == DISK_ARRIVING && store_home_is_taken(there))
        return store_said(why, cap, VI_EEXIST, there, NAME_IS_TAKEN);

    /* Its guest has migrated, but may still be here. */
    return there && there->kind == DISK_OLD ? store_let_go(s, there, why, cap) : 0;
}

/* Gives a copy whose record is saved its bytes. Those that it builds on may be too few. */
static int make_bytes(struct disk_store *s, const struct disk_record *r, bool base,
                      const struct disk_placing *placing, char *why, size_t cap)
{
    if (!base && !r->below[0]) {
        disk_store_set_partial(s, &r->id, true);
        store_remove_file(s, r, FALLBACK);
        return storage_allocate(s, store_storage_of(s, r, false, placing), r, why, cap);
    }
    int err = disk_is_at_home(r) ? store_home_make(s, r, placing, why, cap) : 0;
    return err ? err : store_enlarge(s, r, why, cap);
}

/* Where such a volume has no chunk, it reads as zeros until something is written nearby. Then it
 * shows a removed volume's bytes. Writing all of it instead could fill the pool. */
static int check_zeros(const char *path, char *why, size_t cap)
{
    if (!path[0] || home_keeps_zeros(path))
        return 0;
    return vi_fail(VI_EREFUSED, why, cap,
                   "the thin pool of %s doesn't zero new chunks (`lvchange -Zy`)", path);
}

/* VI_EREFUSED: a new copy must go elsewhere than to the bytes of this one. */
static int check_reuse(const struct disk_store *s, const struct disk_record *there, char *why,
                       size_t cap)
{
    if (disk_keeps_its_name(there)) /* see store_home_reuse() */
        return 0;

    const struct disk_place at = disk_store_outside(s, there);
    int err = store_may_overwrite(s, there, why, cap);
    if (err != VI_ENOTFOUND && at.path[0] && disk_store_is_missing(s, there) &&
        store_identify(s, there) != COPY_REPLACED)
        return vi_fail(VI_ESTATE, why, cap,
                       "its stale copy %s isn't active there: use `lvchange -ay`", at.path);
    if (err == VI_ENOTFOUND)
        return disk_is_at_home(there) ? 0 : VI_EREFUSED;
    return err ? err : check_zeros(at.path, why, cap);
}

/* why comes with the reason. */
static int go_elsewhere(struct disk_store *s, struct disk_record *r,
                        const struct disk_placing *placing, char *why, size_t cap)
{
    char problem[160];

    r->below[0] = '\0';
    r->made = false;
    int err = store_home_choose(s, r, placing, problem, sizeof problem);
    if (err)
        vi_text_add(why, cap, "; %s", problem);
    else
        vi_log(VI_LOG_WARN, "disk", "%s; it is left alone, and %s gets a new copy", why, r->name);
    return err;
}

/* Its guest's witnesses may count it as whole. */
static void lose_standby(struct disk_store *s, const struct disk_record *r)
{
    char why[160];
    (void)disk_store_demote(s, &r->id, DISK_STANDBY, why, sizeof why);
}

int disk_store_check_target(struct disk_store *s, const struct disk_record *r, char *why,
                            size_t cap)
{
    if (r->swap == DISK_IS_EQUAL) /* its guest has only just left it, and waits */
        return 0;

    int err = store_may_overwrite(s, r, why, cap);
    if (!err)
        err = check_zeros(disk_store_outside(s, r).path, why, cap);
    if (err && err != VI_ESTATE)
        lose_standby(s, r);
    return err;
}

static int make_again(struct disk_store *s, struct disk_record r,
                      const struct disk_placing *placing, char *why, size_t cap)
{
    enum copy_identity is = store_identify(s, &r);

    if (is == COPY_SAME || (is == COPY_GONE && r.kind == DISK_ARRIVING))
        return make_bytes(s, &r, is == COPY_SAME, placing, why, cap);
    if (is == COPY_UNPROVEN && volume_is_stalled(disk_store_outside(s, &r).path, why, cap))
        return VI_ESTATE;
    lose_standby(s, &r);
    return vi_fail(VI_ESTATE, why, cap, "%s was deleted or replaced",
                   disk_store_outside(s, &r).path);
}

/* Snapshots need the pool. A spare file from before the host had one gives way to them, as it would
 * for space, but not in vain. */
static bool yields_to_snapshots(const struct disk_store *s, const struct disk_record *there,
                                const struct disk_record *r, const struct disk_placing *placing)
{
    if (!store_wishes_snapshots(placing) || !disk_gives_way(there) ||
        storage_of(s, there) != &storage_folder || storage_for(s, 0) != s->pooled)
        return false;

    s->pool->thin.list_again = 0;
    uint64_t space = disk_store_room(s);
    return space && space / (1 + placing->wish.demand.snapshots) >=
                        thin_round_up(&s->pool->thin, r->sectors);
}

/* Decides where the bytes of r go, which takes the place of `there`. */
static int succeed(struct disk_store *s, const struct disk_record *there, struct disk_record *r,
                   bool *base, const struct disk_placing *placing, char *why, size_t cap)
{
    int err = check_reuse(s, there, why, cap);

    if (err == VI_EREFUSED) {
        *base = false;
        return go_elsewhere(s, r, placing, why, cap);
    }
    if (!err && there->sectors < r->sectors)
        err = store_outgrow(s, there, r->sectors, why, cap);
    if (err)
        return err;

    if (yields_to_snapshots(s, there, r, placing))
        *base = false;
    if (store_wishes_home(placing) && !r->below[0])
        r->home = placing->wish.home;
    else if (disk_is_at_home(r) && !store_home_reuse(s, r))
        *base = false;
    return 0;
}

/* The source may die during the copy. A link keeps the record's time, which is the copy's age. */
static void keep_former(const struct disk_store *s, const struct disk_record *there,
                        const struct disk_record *r, bool base)
{
    bool builds_on_it =
        r->below[0] ? !strcmp(r->below, there->below) && !disk_store_is_missing(s, there) : base;

    if (builds_on_it && there->kind == DISK_STANDBY && store_has_mark(s, &r->id, FORMER))
        return; /* it has never caught up */
    store_remove_file(s, r, FORMER);
    if (builds_on_it &&
        linkat(s->fd, file_of(&r->id, ".disk").name, s->fd, file_of(&r->id, FORMER).name, 0))
        vi_log(VI_LOG_WARN, "disk", "the stale copy of %s is lost if this migration fails",
               r->name);
}

int store_expect_snapshots(const struct disk_store *s, const struct disk_record *r,
                           const struct disk_placing *placing, char *why, size_t cap)
{
    bool come = r->kind == DISK_ARRIVING && store_wishes_snapshots(placing);

    store_set_mark(s, &r->id, WITH_SNAPSHOTS, come);
    if (store_has_mark(s, &r->id, WITH_SNAPSHOTS) == come)
        return 0;
    return store_said(why, cap, VI_EIO, r, "disk-folder can't be written to");
}

/* Makes a copy that another host will fill. `as` has its id, kind, size, generation and maker. */
static int make(struct disk_store *s, struct disk_record as, const char *name, bool base,
                const struct disk_placing *placing, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, &as.id);
    struct file f = file_of(&as.id, ".img");
    bool again = there && there->kind == as.kind && vi_id_equal(&there->by, &as.by) &&
                 there->sectors == as.sectors;

    snprintf(as.name, sizeof as.name, "%s", disk_name_ok(name) ? name : "disk");
    int err = check_there(s, there, &as, base, why, cap);
    if (err)
        return err;

    struct disk_record r = there ? *there : as;
    if (again && disk_store_outside(s, &r).path[0])
        return make_again(s, r, placing, why, cap);
    if (again && is_made(s, &f, as.sectors))
        return 0;

    r.by = as.by;
    r.kind = as.kind;
    r.sector_size = r.sectors == as.sectors ? r.sector_size : 0;
    r.sectors = as.sectors;
    r.generation = as.generation;
    r.promised = placing ? placing->wish.used : 0;

    if (!there)
        store_free_name(s, r.name);
    err = there ? succeed(s, there, &r, &base, placing, why, cap) : store_name(s, &r, why, cap);
    if (!err && !there)
        err = store_home_choose(s, &r, placing, why, cap);
    if (!err)
        err = store_admit(s, &r, base, placing, why, cap);
    if (!err && r.kind == DISK_ARRIVING)
        err = store_choose_caching(s, &r, base, placing, why, cap);
    if (!err && there && (there->kind != r.kind || there->generation != r.generation))
        keep_former(s, there, &r, base);
    if (!err)
        err = store_expect_snapshots(s, &r, placing, why, cap);
    if (!err)
        err = store_put_record(s, &r, why, cap);
    if (!err && r.kind == DISK_ARRIVING)
        foreign_unwatch(s->foreign, &r.id);
    if (!err)
        err = make_bytes(s, &r, base, placing, why, cap);
    if (!err)
        store_keep_fallback(s, &r);
    return err;
}

int disk_store_place(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                     const char *name, uint64_t sectors, bool base,
                     const struct disk_placing *placing, char *why, size_t cap)
{
    const struct disk_record as = {
        .id = *id, .kind = DISK_ARRIVING, .sectors = sectors, .generation = 1, .by = *handover};
    const struct disk_record *there = disk_store_find(s, id);

    if (there && !disk_kind_has_device(there->kind) && vi_id_equal(&there->by, handover))
        return store_await_guest(s, there, sectors, placing, why, cap);
    return make(s, as, name, base, placing, why, cap);
}

int disk_store_set_sector_size(struct disk_store *s, const struct vi_id *by, const struct vi_id *id,
                               unsigned size, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);
    struct disk_record r;
    int err;
    if (!there || !vi_id_equal(&there->by, by) ||
        (there->kind != DISK_ARRIVING && there->kind != DISK_STANDBY))
        return vi_fail(VI_ENOTFOUND, why, cap, "this host doesn't receive that disk");
    if (there->made && !disk_store_in_file(s, there))
        return store_said(why, cap, VI_EUNSUPPORTED, there,
                          "the volumes of that host have sectors of another size");
    if (!disk_store_in_file(s, there) && !disk_store_in_pool(s, there))
        return store_said(
            why, cap, VI_EUNSUPPORTED, there,
            "its stale copy there has sectors of another size: `violin disk remove` it");

    if (disk_store_in_pool(s, there) && disk_store_writes_through(s, id))
        return store_said(why, cap, VI_EUNSUPPORTED, there, POOL_NOT_THROUGH);

    r = *there;
    r.sector_size = size == DISK_SECTOR ? 0 : size;
    err = store_let_go(s, there, why, cap);
    return err ? err : store_put_record(s, &r, why, cap);
}

int disk_store_own(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                   uint64_t generation, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);
    struct disk_record r;
    if (!there || !vi_id_equal(&there->by, handover) || !disk_kind_has_device(there->kind))
        return vi_fail(VI_ENOTFOUND, why, cap, "this migration has brought no such disk");
    r = *there;
    r.kind = DISK_TRUE;
    r.generation = generation;
    return store_put_record(s, &r, why, cap);
}

int disk_store_retire(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                      uint64_t generation, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);
    struct disk_record r;
    int err = 0;
    if (there && there->kind == DISK_STANDBY)
        return there->swap == DISK_AWAITS_GUEST ? 0 : store_end_swap(s, there, why, cap);
    if (!there || there->generation != generation)
        return 0; /* the disk is gone, or has a later generation by now */
    r = *there;
    if (r.kind == DISK_ARRIVING || (r.kind == DISK_OLD && !vi_id_equal(&r.by, handover)))
        return 0; /* it belongs to another handover by now */
    if (r.kind == DISK_TRUE) {
        r.kind = DISK_OLD;
        r.by = *handover;
        r.worth = DISK_IS_SPARE; /* the other host has just taken the disk */
        err = store_put_record(s, &r, why, cap);
    }
    if (!err)
        err = store_let_go(s, &r, why, cap);
    if (disk_is_at_home(&r))
        disk_store_tidy(s);
    return err;
}

static int put_back(struct disk_store *s, struct disk_record r, const struct disk_record *former,
                    char *why, size_t cap)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_nsec = UTIME_OMIT}};
    struct stat st;

    if (!fstatat(s->fd, file_of(&r.id, FORMER).name, &st, AT_SYMLINK_NOFOLLOW))
        times[1] = st.st_mtim;
    store_remove_note(s, &r);

    r.kind = DISK_OLD;
    r.by = former->by;
    r.generation = former->generation;
    int err = store_put_record(s, &r, why, cap);
    if (!err)
        (void)utimensat(s->fd, file_of(&r.id, ".disk").name, times, 0);
    store_settle_fallback(s, r.id);
    return err;
}

int disk_store_discard(struct disk_store *s, const struct vi_id *handover, const struct vi_id *id,
                       char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);
    struct disk_record former;
    int err;
    if (r && r->kind == DISK_STANDBY)
        return store_end_swap(s, r, why, cap);
    if (!r || !disk_kind_has_device(r->kind) || !vi_id_equal(&r->by, handover))
        return 0;
    err = store_let_go(s, r, why, cap);
    if (!err && r->kind == DISK_ARRIVING && store_read_record(s, file_of(id, FORMER).name, &former))
        return put_back(s, *r, &former, why, cap);
    if (!err && disk_is_at_home(r))
        return store_home_discard(s, r, why, cap);
    if (!err)
        store_forget(s, r);
    return err;
}

/* ---- for standby copies */

static bool has_bytes(const struct disk_store *s, const struct disk_record *r)
{
    struct file f = file_of(&r->id, ".img");
    return disk_store_outside(s, r).path[0] || is_made(s, &f, r->sectors);
}

int disk_store_stand_by(struct disk_store *s, const struct vi_id *copy, const struct vi_id *id,
                        const char *name, uint64_t sectors, uint64_t generation,
                        const struct disk_placing *placing, char *why, size_t cap)
{
    const struct disk_record as = {
        .id = *id, .kind = DISK_STANDBY, .sectors = sectors, .generation = generation, .by = *copy};
    const struct disk_record *r = disk_store_find(s, id);
    struct disk_placing homeless;
    bool is_new = !r;

    /* store_home_reuse() forgets a stale qcow2 file. That must have lost its guest's name by then,
     * or `xl create` would start from it. */
    if (r && disk_is_qcow2(r) && disk_is_misnamed(r))
        disk_store_tidy(s);

    if (placing && placing->wish.home.kind == HOME_QCOW2) { /* see store_home_reuse() */
        homeless = (struct disk_placing){{.demand = placing->wish.demand}, placing->entries};
        placing = &homeless;
    }
    if (store_wishes_home(placing) && r && store_home_is_taken(r))
        return store_said(why, cap, VI_EEXIST, r, NAME_IS_TAKEN);

    const struct disk_record before = r ? *r : as;
    uint64_t token = r ? store_pass_note_on(s, r, copy) : 0;
    int err = make(s, as, name, r && r->sectors <= sectors && has_bytes(s, r), placing, why, cap);
    r = disk_store_find(s, id);
    if (err && r && r->kind == DISK_STANDBY &&
        (is_new && r->made ? !home_exists(r->home.kind, r->below) : !has_bytes(s, r)))
        store_forget(s, r);
    if (!err && is_new && r->made)
        s->disks[r - s->disks].swap = DISK_IS_NEW;
    if (!err && token && r->sectors == before.sectors && !strcmp(r->below, before.below))
        store_write_note(s, r, token);
    return err;
}

static bool synced(const struct disk_store *s, const struct disk_record *r)
{
    char path[DISK_PATH * 2];
    bool well;
    int fd;
    disk_store_bytes(s, r, path);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    well = fd >= 0 && fsync(fd) == 0;
    file_close(fd);
    return well;
}

int disk_store_promote(struct disk_store *s, const struct vi_id *copy, const struct vi_id *id,
                       char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);
    struct disk_record r;
    if (there && there->kind == DISK_TRUE)
        return 0;
    if (!there || there->kind != DISK_STANDBY || !vi_id_equal(&there->by, copy))
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "this host doesn't have that standby copy of the disk");
    r = *there;
    if (store_identify(s, &r) == COPY_REPLACED)
        return store_said(why, cap, VI_EIO, &r, "its standby copy was replaced");
    if (disk_store_has_foreign_loop(s, id))
        return store_said(why, cap, VI_ESTATE, &r,
                          "a loop device has its standby copy: unmount and detach that");
    if (!has_bytes(s, &r) || !synced(s, &r))
        return store_said(why, cap, VI_EIO, &r, "its standby copy is damaged, or can't be synced");
    store_remove_note(s, &r);
    r.kind = DISK_TRUE;
    r.generation++;
    int err = store_renew_device(s, &r, why, cap);
    return err ? err : store_put_record(s, &r, why, cap);
}

/* A copy gets its note when it is whole. */
static bool was_made_in_vain(const struct disk_store *s, const struct disk_record *r)
{
    struct note note;

    if (r->swap != DISK_IS_NEW)
        return false;
    disk_store_note_of(s, r, &note);
    return note.subject[0] && !note_read(&note);
}

void disk_store_caught_up(const struct disk_store *s, const struct vi_id *id)
{
    if (!unlinkat(s->fd, file_of(id, FORMER).name, 0))
        (void)fsync(s->fd);
}

int disk_store_demote(struct disk_store *s, const struct vi_id *id, enum disk_kind from, char *why,
                      size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);
    struct disk_record r;
    int err;
    if (!there || (there->kind != from && there->kind != DISK_OLD))
        return 0;
    if (was_made_in_vain(s, there))
        return store_home_discard(s, there, why, cap);
    if (there->kind == DISK_STANDBY && store_read_record(s, file_of(id, FORMER).name, &r)) {
        r.by = there->by;
        return put_back(s, *there, &r, why, cap);
    }

    r = *there;
    r.kind = DISK_OLD;
    if (from == DISK_TRUE) /* no handover took it away, and an old copy needs an id here */
        r.by = *id;
    err = there->kind == from ? store_put_record(s, &r, why, cap) : 0;
    return err || from != DISK_TRUE ? err : store_let_go(s, &r, why, cap);
}
