/* What an unused copy is still good for. See store.h. Its marks are empty files beside its record.
 */
#include <fcntl.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/store_restore.h"

bool disk_gives_way(const struct disk_record *r)
{
    return r->kind == DISK_OLD && !r->below[0] && r->worth != DISK_MAY_BE_LAST;
}

bool disk_is_deleted_by_remove(const struct disk_record *r)
{
    return !r->below[0] || (r->made && r->kind != DISK_TRUE && !disk_is_misnamed(r));
}

const char *disk_old_advice(const struct disk_record *r, char out[DISK_OLD_ADVICE])
{
    snprintf(out, DISK_OLD_ADVICE, "if its primary copy is lost, use `violin disk revive %.47s`%s",
             r->name,
             disk_is_deleted_by_remove(r) ? "" : "; if it is another disk by now, `disk remove`");
    return out;
}

bool store_has_mark(const struct disk_store *s, const struct vi_id *id, const char *mark)
{
    return !faccessat(s->fd, file_of(id, mark).name, F_OK, 0);
}

void store_set_mark(const struct disk_store *s, const struct vi_id *id, const char *mark, bool has)
{
    struct file f = file_of(id, mark);

    if (!has)
        unlinkat(s->fd, f.name, 0);
    else if (!store_has_mark(s, id, mark) && file_replace_at(s->fd, f.name, "", 0, FILE_DURABLE))
        vi_log(VI_LOG_WARN, "disk", "%s/%s can't be written", s->folder, f.name);
}

void disk_store_set_partial(const struct disk_store *s, const struct vi_id *id, bool partial)
{
    store_set_mark(s, id, PARTIAL, partial);
    if (!partial && !unlinkat(s->fd, file_of(id, FALLBACK).name, 0))
        (void)fsync(s->fd);
}

bool disk_store_is_partial(const struct disk_store *s, const struct vi_id *id)
{
    return store_has_mark(s, id, PARTIAL);
}

void disk_store_set_saved(const struct disk_store *s, const struct vi_id *id, bool saved)
{
    store_set_mark(s, id, SAVED, saved);
}

bool disk_store_is_saved(const struct disk_store *s, const struct disk_record *r)
{
    return store_has_mark(s, &r->id, SAVED) && !disk_store_is_missing(s, r) &&
           !disk_store_seems_replaced(s, r);
}

bool store_set_writes_through(const struct disk_store *s, const struct vi_id *id, bool does)
{
    store_set_mark(s, id, THROUGH, does);
    return store_has_mark(s, id, THROUGH) == does;
}

bool disk_store_writes_through(const struct disk_store *s, const struct vi_id *id)
{
    return store_has_mark(s, id, THROUGH);
}

enum disk_worth store_worth_of(const struct disk_store *s, const struct disk_record *r)
{
    return r->kind == DISK_OLD && store_has_mark(s, &r->id, VISITOR) ? DISK_IS_VISITORS
                                                                     : DISK_MAY_BE_LAST;
}

static const struct disk_record *old_copy(const struct disk_store *s, const struct vi_id *id,
                                          char *why, size_t cap)
{
    const struct disk_record *r = disk_store_find(s, id);

    return r && r->kind == DISK_OLD
               ? r
               : vi_fail(NULL, why, cap, "this host has no stale copy of that disk");
}

int disk_store_set_worth(struct disk_store *s, const struct vi_id *id, enum disk_worth worth,
                         char *why, size_t cap)
{
    const struct disk_record *r = old_copy(s, id, why, cap);

    if (!r)
        return VI_ESTATE;
    if (worth == DISK_IS_ORPHAN)
        return disk_store_orphan(s, id, why, cap);

    store_set_mark(s, id, VISITOR, worth == DISK_IS_VISITORS);
    s->disks[r - s->disks].worth = worth;
    return 0;
}

static int check_revival(struct disk_store *s, const struct disk_record *r, char *why, size_t cap)
{
    char bytes[DISK_PATH * 2];

    disk_store_bytes(s, r, bytes);
    if (access(bytes, F_OK) || store_identify(s, r) == COPY_REPLACED)
        return vi_fail(VI_ENOTFOUND, why, cap, "%s is missing, or is no longer the copy of %s",
                       bytes, r->name);
    if (r->below[0] && r->home.kind == HOME_NONE && store_identify(s, r) == COPY_UNPROVEN)
        return vi_fail(VI_ESTATE, why, cap,
                       "%s may have been changed since. If it is still that disk, `violin disk "
                       "remove` it, which keeps its bytes, and adopt it anew",
                       r->below);
    if (store_home_is_taken(r))
        return vi_fail(VI_EEXIST, why, cap, "something else is called %s by now: rename that",
                       r->home.path);

    int err = store_let_go(s, r, why, cap);
    return err ? err : store_check_unused(s, r, why, cap);
}

/* With another generation and no maker, a repeated step of its last handover leaves it alone. */
int disk_store_revive(struct disk_store *s, const struct vi_id *id, char *why, size_t cap)
{
    store_settle_fallback(s, *id);

    const struct disk_record *there = old_copy(s, id, why, cap);
    int err = there ? check_revival(s, there, why, cap) : VI_ESTATE;

    if (err)
        return err;
    store_remove_note(s, there);

    struct disk_record r = *there;
    r.kind = DISK_TRUE;
    r.generation++;
    r.by = (struct vi_id){0};
    err = store_put_record(s, &r, why, cap);
    disk_store_tidy(s);
    return err;
}
