/* Converts what earlier releases have left in the agent's folder, at the agent's start.
 *
 * Release 0.3 and those before it knew a volume or file outside the folder only by its path. Such a
 * record gets its identity (store_identity.c) if more than the path says that it is still the same
 * copy. Otherwise it stays unproven, and Violin neither overwrites nor deletes it. */
#include <string.h>
#include <sys/stat.h>

#include "xen/disks/internal.h"
#include "xen/disks/store/store_internal.h"
#include "xen/disks/store/volumes.h"

/* Only Violin gives such a name, which has digits of a random id. */
static bool is_set_aside(const struct disk_record *r)
{
    uint64_t sectors, used;

    if (!disk_is_at_home(r) || !strcmp(r->below, r->home.path))
        return false;
    return !home_measure(r->home.kind, r->below, &sectors, &used) && sectors >= r->sectors;
}

/* Renaming a file changes its ctime, too. */
static bool is_older_than_record(const struct disk_store *s, const struct disk_record *r)
{
    struct stat file, record;

    return !lstat(r->below, &file) && S_ISREG(file.st_mode) &&
           !fstatat(s->fd, file_of(&r->id, ".disk").name, &record, 0) &&
           disk_nanoseconds(file.st_ctim) <= disk_nanoseconds(record.st_mtim);
}

static bool is_older_volume(const struct disk_store *s, const struct disk_record *r)
{
    struct disk_home h;
    uint64_t sectors;

    if (r->kind == DISK_TRUE || !home_of_path(&h, r->below, false) || h.kind == HOME_FILE ||
        h.kind == HOME_DEVICE || disk_sectors(r->below, &sectors) || sectors != r->sectors)
        return false;

    int64_t made_at = volume_made_at(h.kind, h.path);
    return made_at > 0 && made_at < disk_store_since(s, &r->id);
}

static bool has_other_evidence(const struct disk_store *s, const struct disk_record *r)
{
    struct note note;

    disk_store_note_of(s, r, &note);
    return is_set_aside(r) || is_older_than_record(s, r) ||
           store_device_state(s, r) == DEVICE_FITS ||
           (r->kind == DISK_STANDBY && note_read(&note)) || is_older_volume(s, r);
}

void disk_store_convert(const struct disk_store *s)
{
    for (const struct disk_record *r = s->disks; r < s->disks + s->n; r++) {
        if (!r->below[0] || store_has_identity(s, r) || !has_other_evidence(s, r))
            continue;

        store_record_identity(s, r);
        store_record_contents(s, r);
    }
}
