/* The copies that are at a home (home.h). See store.h.
 *
 * A record's kind says which name its bytes should have, and `below` which one they had last. So a
 * renaming that was cut short shows, and is finished. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/volumes.h"

#define WHY          200
#define TIDY_AGAIN   (60 * VI_SEC)
#define NAME_OF_HOME 40 /* characters; a suffix has room behind them */

bool disk_is_at_home(const struct disk_record *r)
{
    return r->home.kind != HOME_NONE && r->below[0];
}

bool disk_is_qcow2(const struct disk_record *r)
{
    return r->home.kind == HOME_QCOW2 && r->below[0];
}

bool disk_keeps_its_name(const struct disk_record *r)
{
    return disk_is_at_home(r) && r->home.kind == HOME_DEVICE;
}

bool disk_is_misnamed(const struct disk_record *r)
{
    return disk_is_at_home(r) && r->home.kind != HOME_DEVICE &&
           (r->kind == DISK_TRUE) != !strcmp(r->below, r->home.path);
}

bool disk_yields_name(const struct disk_record *r)
{
    const char *ending = strrchr(r->name, '-');

    return r->kind == DISK_OLD && !r->below[0] && ending && strlen(ending) == strlen("-xvda") &&
           !strncmp(ending, "-xvd", strlen("-xvd"));
}

void disk_name_of_home(const struct disk_home *h, char out[DISK_NAME])
{
    const char *leaf = home_leaf(h->path), *dot = strrchr(leaf, '.');
    bool has_ending = dot && dot > leaf && (h->kind == HOME_FILE || h->kind == HOME_QCOW2);
    size_t len = has_ending ? (size_t)(dot - leaf) : strlen(leaf), n = 0;

    for (size_t i = 0; i < len && n < NAME_OF_HOME; i++) {
        out[n] = leaf[i];
        out[n + 1] = '\0';
        n += disk_name_ok(out);
    }
    out[n] = '\0';
    if (!n)
        strcpy(out, "disk");
}

/* ---- names */

static bool was_renamed(const struct disk_store *s, const struct disk_record *from,
                        const struct disk_record *to)
{
    return !home_exists(from->home.kind, from->below) && home_exists(to->home.kind, to->below) &&
           store_identify(s, to) != COPY_REPLACED;
}

static int rename_one(struct disk_store *s, const struct disk_record *is, char *why, size_t cap)
{
    struct disk_record r = *is;
    enum home_kind kind = r.home.kind;

    if (r.kind == DISK_TRUE)
        memcpy(r.below, r.home.path, sizeof r.below);
    else
        home_aside(&r.home, &r.by, r.below);

    if (store_identify(s, is) == COPY_REPLACED)
        return vi_fail(VI_EREFUSED, why, cap, "%s was replaced", is->below);

    int err = home_rename(kind, is->below, r.below, why, cap);
    if (err && was_renamed(s, is, &r))
        err = 0;
    if (!err)
        store_remove_file(s, is, RENAMING);
    else if (volume_is_stalled(is->below, NULL, 0))
        store_set_mark(s, &is->id, RENAMING, true);
    if (!err)
        vi_log(VI_LOG_INFO, "disk", "%s is now called %s", is->below, r.below);
    return err ? err : store_put_record(s, &r, why, cap);
}

/* A renaming that has stalled may give a volume its own name after its guest has left again. `xl
 * create` would then start from that stale copy, so its record follows, and it is set aside anew.
 */
static void follow_late_renaming(struct disk_store *s, const struct disk_record *is)
{
    struct disk_record at_home = *is;
    char why[WHY];

    if (!disk_is_at_home(is) || is->kind == DISK_TRUE || !store_has_mark(s, &is->id, RENAMING) ||
        !access(is->below, F_OK) || access(is->home.path, F_OK))
        return;

    memcpy(at_home.below, is->home.path, sizeof at_home.below);
    if (store_identify(s, &at_home) == COPY_SAME)
        (void)store_put_record(s, &at_home, why, sizeof why);
}

void disk_store_tidy(struct disk_store *s)
{
    char why[WHY];

    for (unsigned i = 0; i < s->n; i++)
        follow_late_renaming(s, &s->disks[i]);

    if (!s->untidy && vi_clock_boottime() < s->tidy_again)
        return;
    s->untidy = false;

    for (unsigned i = 0; i < s->n; i++)
        if (disk_is_misnamed(&s->disks[i]) && rename_one(s, &s->disks[i], why, sizeof why)) {
            vi_log(VI_LOG_ERROR, "disk", "the %s copy of %s can't be renamed: %s",
                   disk_kind_word(s->disks[i].kind), s->disks[i].name, why);
            s->tidy_again = vi_clock_boottime() + TIDY_AGAIN;
        }
}

/* ---- a disk that a guest has */

int disk_store_note(struct disk_store *s, const struct disk_record *found, char *why, size_t cap)
{
    const struct disk_record *there = disk_store_find(s, &found->id);
    struct disk_record r = there ? *there : *found;
    uint64_t used;

    if (r.kind != DISK_TRUE)
        return store_said(why, cap, VI_ESTATE, &r, "this host has only a stale copy");
    if (r.home.kind != HOME_NONE) /* the guest's configuration says its format */
        r.home.kind = found->home.kind;
    if (home_measure(found->home.kind, r.below, &r.sectors, &used))
        return store_said(why, cap, VI_ENOTFOUND, &r, "its size can't be read");

    int err = 0;
    if (!there || there->sectors != r.sectors || there->home.kind != r.home.kind) {
        err = there ? store_release(s, there, why, cap) : store_name(s, &r, why, cap);
        if (!err)
            err = store_put_record(s, &r, why, cap);
    }
    return err ? err : store_accept(s, disk_store_find(s, &r.id), why, cap);
}

/* ---- a disk that comes */

static const struct disk_record *user_of(const struct disk_store *s, const char *path)
{
    for (unsigned i = 0; i < s->n; i++)
        if (!strcmp(s->disks[i].below, path))
            return &s->disks[i];
    return NULL;
}

int store_home_choose(struct disk_store *s, struct disk_record *r, const struct disk_placing *p,
                      char *why, size_t cap)
{
    const struct disk_record *other;
    char problem[WHY];

    if (!store_wishes_home(p) || !s->devices->serves(p->wish.home.kind))
        return 0;
    if (store_wishes_snapshots(p)) { /* only the pool keeps them */
        r->home = p->wish.home;
        return 0;
    }

    const struct store_need need = store_need_of(s, r, p);
    int err = home_choose(&r->home, &p->wish.home, &need.is, p->entries, problem, sizeof problem);
    if (err)
        return store_said(why, cap, err, r, problem);
    if (r->home.kind == HOME_NONE) {
        r->home = p->wish.home; /* the next host may have a place for it */
        return 0;
    }

    if ((other = user_of(s, r->home.path)))
        return store_said(why, cap, VI_EEXIST, other,
                          "it has that place there; if it is gone, `violin disk remove` it");
    home_aside(&r->home, &r->by, r->below);
    r->made = true;
    if (!home_exists(r->home.kind, r->below))
        return 0;
    return store_said(why, cap, VI_EEXIST, r, "the name for its copy is taken there; try again");
}

bool store_home_is_taken(const struct disk_record *r)
{
    return disk_is_at_home(r) && strcmp(r->below, r->home.path) != 0 &&
           home_exists(r->home.kind, r->home.path);
}

/* After a boot, a partition's name may be another one's. A standby copy has no device, and so no
 * server for qcow2. */
bool store_home_reuse(const struct disk_store *s, struct disk_record *r)
{
    if (r->home.kind != HOME_DEVICE && !(r->home.kind == HOME_QCOW2 && r->kind == DISK_STANDBY)) {
        r->made |= !home_exists(r->home.kind, r->below);
        return true;
    }

    char why[WHY];
    if (r->made && store_destroy(s, r, why, sizeof why))
        vi_log(VI_LOG_WARN, "disk", "the stale copy of %s stays: %s", r->name, why);
    r->below[0] = '\0';
    r->made = false;
    return false;
}

int store_home_make(const struct disk_store *s, const struct disk_record *r,
                    const struct disk_placing *p, char *why, size_t cap)
{
    char problem[WHY];

    if (home_exists(r->home.kind, r->below))
        return 0;
    store_remove_file(s, r, IDENTITY);
    disk_store_set_partial(s, &r->id, true);

    const struct store_need need = store_need_of(s, r, p);
    int err = home_make(r->home.kind, r->below, &need.is, problem, sizeof problem);
    if (!err)
        store_record_identity(s, r);
    return err ? store_said(why, cap, err, r, problem) : 0;
}

int store_home_discard(struct disk_store *s, const struct disk_record *is, char *why, size_t cap)
{
    struct disk_record r = *is;

    if (r.made && !store_destroy(s, &r, why, cap)) {
        store_forget(s, is);
        return 0;
    }
    r.kind = DISK_OLD;
    int err = store_put_record(s, &r, why, cap);
    disk_store_tidy(s);
    return err;
}
