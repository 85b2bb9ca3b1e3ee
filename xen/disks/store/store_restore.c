/* See store_restore.h. */
#include "xen/disks/store/store_restore.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "xen/disks/internal.h"
#include "xen/disks/store/orphan.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/points/store_points.h"
#include "xen/disks/store/store_snaps.h"

#define WHY       200
#define NAME_KEPT 36 /* characters of a disk's name before a suffix */

static void name_with(struct disk_record *r, const char *name, const char *word)
{
    snprintf(r->name, sizeof r->name, "%.*s-%s-%02x%02x%02x", NAME_KEPT, name, word, r->id.b[0],
             r->id.b[1], r->id.b[2]);
}

/* A raw file or a volume of that name. Thin volumes stay thin. */
static bool home_in(struct disk_home *h, const char *place, const char *name)
{
    bool thin = h->kind == HOME_THIN;

    if (!home_of_spelling(h,
                          PATH_OF("%.*s/%s%s", DISK_PATH, place, name,
                                  strncmp(place, "/dev/", strlen("/dev/")) ? ".img" : ""),
                          false))
        return false;
    if (thin && h->kind == HOME_LVM)
        h->kind = HOME_THIN;
    return h->kind != HOME_DEVICE;
}

/* ---- drafts */

/* VI_ENOTFOUND: root doesn't allow that place. With `only`, no other group will do. */
static int draft_at(struct disk_store *s, struct disk_record *r, struct disk_placing *p,
                    const char *place, bool only, char *why, size_t cap)
{
    r->kind = DISK_OLD;
    r->by = r->id;
    int err = home_in(&p->wish.home, place, r->name) ? store_home_choose(s, r, p, why, cap) : 0;
    if (!err && (!r->below[0] || (only && strcmp(r->home.path, p->wish.home.path) != 0)))
        err = vi_fail(VI_ENOTFOUND, why, cap,
                      "%s can't take disks: name a directory or volume group of `disk-adopt` that "
                      "has space, and that only root can write to",
                      place);
    if (!err)
        err = store_put_record(s, r, why, cap);
    if (!err && (err = store_home_make(s, r, p, why, cap)))
        disk_store_drop_draft(s, r);
    return err;
}

/* The size of the largest snapshot that a restored disk takes over from the one that it replaces.
 * 0: there is none. */
static uint64_t largest_snapshot(const struct disk_store *s, const struct vi_id *disk)
{
    const struct disk_record *r = disk_store_find(s, disk);
    const struct disk_snap *snap;
    uint64_t sectors = 0;

    for (unsigned i = 0; r && r->kind == DISK_TRUE && (snap = disk_snap_at(s, i)); i++)
        if (snap->name[0] && vi_id_equal(&snap->disk, disk))
            sectors = MAX(sectors, snap->sectors);
    return sectors;
}

/* The snapshots tell it if the disk's own volume is lost. */
static bool is_in_present_pool(const struct disk_store *s, const struct vi_id *disk)
{
    if (storage_for(s, 0) != s->pooled)
        return false;

    (void)disk_store_pool(s);
    if (s->pooled->share(s, disk_store_find(s, disk)))
        return true;

    const struct disk_snap *snap;
    char path[DISK_PATH * 2], why[WHY];
    for (unsigned i = 0; (snap = disk_snap_at(s, i)); i++)
        if (vi_id_equal(&snap->disk, disk) && !disk_snap_path(s, snap, path, why, sizeof why) &&
            thin_sectors(&s->pool->thin, path))
            return true;
    return false;
}

static int draft_from_point(struct disk_store *s, const struct disk_set *set, unsigned i,
                            struct disk_record *draft, char *why, size_t cap)
{
    struct point_volume v;
    int err = disk_point_select(s, set, i, &v, why, cap);

    draft->sectors = MAX(draft->sectors, largest_snapshot(s, &set->disk[i].id));
    return err ? err : disk_point_clone(s, v, draft, why, cap);
}

static int make_draft(struct disk_store *s, const struct disk_set *set, unsigned i,
                      const struct home_entries *entries, struct disk_record *draft, char *why,
                      size_t cap)
{
    const struct disk_of_set *k = &set->disk[i];
    struct disk_record blank = {.sectors = k->sectors, .generation = 1};
    struct disk_placing p = {.entries = entries};
    char place[PATH_MAX], folder[PATH_MAX];
    bool had_home = home_wish_decode(&p.wish, k->wish);

    p.wish.demand.needs = 0; /* a guest without its RAID is better than none */
    randombytes_buf(blank.id.b, sizeof blank.id.b);
    name_with(&blank, k->name, "new");
    *draft = blank;
    if (!vi_id_is_zero(&k->origin))
        return store_begin_in(s, NULL, draft, &blank.id, blank.name, k->sectors, why, cap);

    /* It must be in their pool, and large enough to be rolled back to each. */
    uint64_t snapshot = largest_snapshot(s, &k->id);
    if (snapshot && set->storage[0])
        return vi_fail(VI_ESTATE, why, cap, "disk %s has snapshots, so it stays in `disk-pool`",
                       k->name);
    if (snapshot && !is_in_present_pool(s, &k->id))
        return vi_fail(
            VI_ESTATE, why, cap,
            "disk %s has snapshots outside `disk-pool`: set that to their pool, or remove them",
            k->name);
    if (!vi_id_is_zero(&set->point))
        return draft_from_point(s, set, i, draft, why, cap);
    if (snapshot)
        return store_begin_in(s, storage_for(s, 0), draft, &blank.id, blank.name,
                              MAX(k->sectors, snapshot), why, cap);

    if (set->storage[0]) {
        if (!realpath(set->storage, place)) /* a group without volumes has no folder */
            strcpy(place, set->storage);
        if (!realpath(s->folder, folder) || strcmp(place, folder) != 0)
            return draft_at(s, draft, &p, place, true, why, cap);
    } else if (had_home) {
        home_entry(&p.wish.home, place);
        if (!draft_at(s, draft, &p, place, false, why, cap))
            return 0;
    }

    const struct storage *in =
        set->storage[0]
            ? &storage_folder
            : storage_for(s, p.wish.demand.has & ~(DISK_WRITE_THROUGH | entries->declared));
    int err = store_begin_in(s, in, draft, &blank.id, blank.name, k->sectors, why, cap);
    if (err == VI_EFULL)
        vi_text_add(why, cap, "; `--storage` names another place");
    return err;
}

int disk_store_draft(struct disk_store *s, const struct disk_set *set, unsigned i,
                     const struct home_entries *entries, struct disk_record *draft, char *why,
                     size_t cap)
{
    struct disk_demand had = {0};
    int err = make_draft(s, set, i, entries, draft, why, cap);

    (void)disk_demand_read(set->disk[i].wish, &had);
    if (err || set->storage[0] || !vi_id_is_zero(&set->disk[i].origin) ||
        !vi_id_is_zero(&set->point))
        return err;

    unsigned needs = had.has & (DISK_ENCRYPTED | (set->replaces ? DISK_RAID : 0));
    unsigned lost = needs & ~entries->declared & ~disk_store_properties(s, draft);
    if (!lost)
        return 0;

    disk_store_drop_draft(s, draft);
    return vi_fail(VI_EREFUSED, why, cap,
                   "disk %s was %s, and wouldn't be here: %schoose its place with "
                   "`--storage`, such as %s",
                   set->disk[i].name, PROPERTIES_TEXT_OF(lost),
                   largest_snapshot(s, &set->disk[i].id) ? "remove its snapshots, and " : "",
                   s->folder);
}

void disk_store_drop_draft(struct disk_store *s, const struct disk_record *draft)
{
    char why[WHY];

    (void)disk_store_remove(s, &draft->id, why, sizeof why);
    disk_store_abandon(s, draft);
}

/* ---- drafts that are clones */

int disk_store_reserve_clones(struct disk_store *s, const struct disk_set *set,
                              const struct disk_record *drafts, char *why, size_t cap)
{
    uint64_t sectors = 0;

    for (const struct disk_of_set *k = set->disk; k < set->disk + set->n; k++) {
        const struct disk_record *r = disk_store_find(s, &k->origin);

        if (r && !is_in_present_pool(s, &r->id))
            return store_said(why, cap, VI_ESTATE, r,
                              "it is outside `disk-pool`: name a place with `--storage`");
        sectors += r ? thin_round_up(&s->pool->thin, k->sectors) : 0;
    }
    return pool_reserve(s, drafts, sectors, why, cap);
}

/* Once this host's disk has failed under a hold, only the standby is known to be right. */
int disk_store_clone_into(struct disk_store *s, struct disk_record *draft,
                          const struct vi_id *origin, char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, origin);
    enum disk_hold hold = DISK_FREE;
    char bytes[DISK_PATH * 2];

    if (!r || r->kind != DISK_TRUE || r->sectors != draft->sectors || !s->pooled->has(s, r) ||
        store_identify(s, r) != COPY_SAME)
        return vi_fail(VI_ESTATE, why, cap, "a disk of the original has just changed: try again");

    draft->sector_size = r->sector_size;
    disk_store_bytes(s, r, bytes);
    disk_drop_cache(bytes);

    int err = s->pooled->clone(s, draft, bytes, why, cap);
    if (!err)
        err = disk_store_holds(s, origin, &hold, why, cap);
    return hold == DISK_OWN_FAILED ? vi_fail(VI_EIO, why, cap, DISK_OWN_FAILED_TEXT) : err;
}

/* ---- changing a copy's id */

static bool link_file(const struct disk_store *s, const struct vi_id *from,
                      const struct disk_record *to, const char *suffix)
{
    store_remove_file(s, to, suffix);
    return !linkat(s->fd, file_of(from, suffix).name, s->fd, file_of(&to->id, suffix).name, 0) ||
           errno == ENOENT;
}

/* The bytes have a record at all times. `from` has no device, and no record if it is a draft in the
 * folder. */
static int move(struct disk_store *s, const struct vi_id *from, struct disk_record to, char *why,
                size_t cap)
{
    const struct timespec age[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = disk_store_since(s, from)}};
    int err = disk_store_find(s, &to.id) ? store_said(why, cap, VI_EEXIST, &to, "its id is taken")
                                         : store_name(s, &to, why, cap);
    if (err)
        return err;

    err = link_file(s, from, &to, ".img") && link_file(s, from, &to, PARTIAL)
              ? store_put_record(s, &to, why, cap)
              : store_said(why, cap, VI_EIO, &to, strerror(errno));
    if (err) {
        disk_store_abandon(s, &to);
        return err;
    }

    (void)link_file(s, from, &to, IDENTITY);
    snaps_follow(s, from, &to.id);
    if (to.kind == DISK_OLD)
        (void)utimensat(s->fd, file_of(&to.id, ".disk").name, age, 0);
    if (disk_store_find(s, from))
        store_forget(s, disk_store_find(s, from));
    return 0;
}

/* ---- settling */

static int check_draft(struct disk_store *s, const struct disk_record *draft, char *why, size_t cap)
{
    if (!draft->below[0] && store_identify(s, draft) == COPY_SAME)
        return 0;
    if (!disk_store_find(s, &draft->id) || store_identify(s, draft) != COPY_SAME)
        return store_said(why, cap, VI_ENOTFOUND, draft, "it was removed or replaced meanwhile");

    unsigned size = draft->sector_size ? draft->sector_size : DISK_SECTOR;
    if (draft->home.kind != HOME_FILE && disk_sector_size(draft->below) != size)
        return store_said(
            why, cap, VI_EUNSUPPORTED, draft,
            "volumes have sectors of another size here: name a directory with `--storage`");
    return 0;
}

static int check_former(struct disk_store *s, const struct disk_record *r, bool replaces, char *why,
                        size_t cap)
{
    enum disk_hold hold = DISK_FREE;

    if (r->kind != DISK_OLD && !(r->kind == DISK_TRUE && replaces))
        return store_said(why, cap, VI_EEXIST, r, "this host has it already");
    (void)disk_store_holds(s, &r->id, &hold, why, cap);
    if (hold != DISK_FREE)
        return store_said(why, cap, VI_ESTATE, r, "its writes still go to a standby");
    return store_let_go(s, r, why, cap);
}

/* With another id no true copy supersedes it, so only an operator removes it. */
static int set_aside(struct disk_store *s, const struct disk_of_set *k, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, &k->id);
    if (!there)
        return 0;

    struct disk_record r = *there;
    r.id = r.by = k->aside; /* the name of its volume or file is made from `by` */
    r.worth = DISK_MAY_BE_LAST;
    name_with(&r, there->name, "old");
    return move(s, &k->id, r, why, cap);
}

int disk_store_orphan(struct disk_store *s, const struct vi_id *id, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, id);
    struct disk_of_set k = {.id = *id, .aside = *id};
    int err = there ? check_former(s, there, false, why, cap) : 0;

    randombytes_buf(k.aside.b, DISK_ORPHAN_BYTES);
    return err ? err : set_aside(s, &k, why, cap);
}

static bool is_free(const struct disk_store *s, const struct disk_home *h,
                    const struct home_entries *entries)
{
    for (unsigned i = 0; i < s->n; i++)
        if (!strcmp(s->disks[i].below, h->path))
            return false;
    return home_ok(h) && !home_allowed(h, entries) && !home_is_delicate(h->path) &&
           !home_exists(h->kind, h->path);
}

/* Its former name if that is free, else the disk's, else the draft's. */
static void name_home(const struct disk_store *s, struct disk_record *r, const char *wish,
                      const struct home_entries *entries)
{
    struct disk_home former = r->home, plain = r->home;
    struct home_wish w;
    char place[DISK_PATH];

    home_entry(&r->home, place);
    strcpy(former.path, place);
    if (home_wish_decode(&w, wish) && w.home.kind != HOME_QCOW2 &&
        vi_text_add(former.path, sizeof former.path, "/%s", home_leaf(w.home.path)) &&
        is_free(s, &former, entries))
        r->home = former;
    else if (home_in(&plain, place, r->name) && is_free(s, &plain, entries))
        r->home = plain;
}

static int settle(struct disk_store *s, const struct disk_set *set, unsigned i,
                  const struct home_entries *entries, struct disk_record r, char *why, size_t cap)
{
    const struct disk_of_set *k = &set->disk[i];
    const struct vi_id draft = r.id;

    r.id = k->id;
    r.kind = DISK_TRUE;
    r.by = (struct vi_id){0};
    memcpy(r.name, k->name, sizeof r.name);
    if (r.below[0])
        name_home(s, &r, set->storage[0] ? "" : k->wish, entries);
    if (r.below[0] && r.home.kind != HOME_FILE)
        r.sector_size = 0;
    return move(s, &draft, r, why, cap);
}

/* was: the copy before the restore; it has no size if there was none. */
static void undo(struct disk_store *s, const struct disk_of_set *k, const struct disk_record *was,
                 bool settled)
{
    char why[WHY];

    if (settled && !disk_store_demote(s, &k->id, DISK_TRUE, why, sizeof why))
        (void)disk_store_remove(s, &k->id, why, sizeof why);
    if (!was->sectors)
        return;

    const struct disk_record *aside = disk_store_find(s, &k->aside);
    if (aside) {
        struct disk_record r = *aside;
        r.id = k->id;
        memcpy(r.name, was->name, sizeof r.name);
        if (move(s, &k->aside, r, why, sizeof why))
            return;
    }
    if (was->kind == DISK_TRUE)
        (void)disk_store_revive(s, &k->id, why, sizeof why);
}

/* Each step is done for all disks before the next. So a crash may leave a guest that lacks a true
 * copy and doesn't start, but none that starts with disks of two times. */
int disk_store_settle_drafts(struct disk_store *s, const struct disk_set *set,
                             const struct home_entries *entries, const struct disk_record *drafts,
                             char *why, size_t cap)
{
    struct disk_record was[BACKUP_DISKS_MAX] = {0};
    unsigned settled = 0;
    int err = 0;

    for (unsigned i = 0; i < set->n && !err; i++) {
        const struct disk_record *there = disk_store_find(s, &set->disk[i].id);
        if (!(err = check_draft(s, &drafts[i], why, cap)) && there) {
            was[i] = *there;
            err = check_former(s, there, set->replaces, why, cap);
        }
    }
    if (err)
        return err;

    for (unsigned i = 0; i < set->n && !err; i++)
        err = disk_store_demote(s, &set->disk[i].id, DISK_TRUE, why, cap);
    for (unsigned i = 0; i < set->n && !err; i++)
        err = set_aside(s, &set->disk[i], why, cap);
    disk_store_tidy(s);

    while (settled < set->n && !err) {
        struct disk_record r = drafts[settled];
        if (was[settled].kind == DISK_TRUE)
            r.generation += was[settled].generation;
        settled += !(err = settle(s, set, settled, entries, r, why, cap));
    }
    for (unsigned i = 0; i < set->n && err; i++)
        undo(s, &set->disk[i], &was[i], i < settled);

    /* Snapshots are the guest's. Until here they went with the former bytes, as undo() needs. */
    for (unsigned i = 0; i < set->n && !err; i++)
        if (was[i].kind == DISK_TRUE && disk_snaps_named(s, &set->disk[i].aside))
            snaps_follow(s, &set->disk[i].aside, &set->disk[i].id);
    disk_store_tidy(s);
    return err;
}
