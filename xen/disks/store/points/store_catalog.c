/* See store_catalog.h.
 *
 * A point's slot is written after its record, and erased before it. So a slot without a record
 * means that the folder was lost, and not that the point was being removed. */
#include "xen/disks/store/points/store_catalog.h"

#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/store/points/catalog_slot.h"
#include "xen/disks/store/identity.h"
#include "xen/disks/store/store_internal.h"

#define LINK         "catalog" POINT_BYTES "notes" /* a simulated pool counts it as the points' */
#define SLOTS        (POINTS_MAX + 1)              /* a new revision is written beside the former */
#define SLOT_SECTORS (CATALOG_SLOT / DISK_SECTOR)
#define UNWRITABLE   "the catalog of the points in `disk-pool` can't be written to"

struct catalog {
    bool has_strangers; /* slots whose points couldn't be taken in yet */
    unsigned n_used;
    bool is_used[SLOTS];
    struct catalog_entry entry; /* the one that is being read or written */
    uint8_t bytes[CATALOG_SLOT];
};

static bool is_simulated(const struct disk_store *s)
{
    return s->pooled == &storage_simulated;
}

/* ---- the volume */

/* -1: it is missing, inactive, or no longer the one that was linked. */
static int open_catalog(const struct disk_store *s, int flags)
{
    char volume[DISK_PATH];

    if (pool_read_link(s, LINK, volume) && store_identify_volume(s, volume) != COPY_SAME)
        return -1;
    return openat(s->fd, LINK, flags | O_CLOEXEC);
}

static bool link_volume(const struct disk_store *s, const char *volume, const char *link)
{
    return store_record_volume(s, volume) && !symlinkat(volume, s->fd, link) && !fsync(s->fd);
}

/* The operator may have removed the volume, or have named another pool. */
static void find_volume(struct disk_store *s)
{
    char volume[DISK_PATH];

    if (pool_read_link(s, LINK, volume) && access(volume, F_OK) && thin_is_gone(volume)) {
        pool_unlink(s, LINK);
        catalog_forget(s);
    }
    if (store_lacks(s, LINK) && thin_find_catalog(&s->pool->thin, volume) &&
        link_volume(s, volume, LINK))
        catalog_forget(s);
}

static int make_volume(struct disk_store *s, char *why, size_t cap)
{
    struct disk_record draft = {.name = "catalog", .sectors = (uint64_t)SLOTS * SLOT_SECTORS};
    char volume[DISK_PATH];
    int err = pool_check(s, &draft, why, cap);

    if (err)
        return err;
    if (disk_store_pool(s).group.inactive) /* one of them may be the catalog */
        return vi_fail(VI_ESTATE, why, cap, "some volumes of `disk-pool` aren't active");

    /* A crash before the link leaks nothing, because find_volume() knows it by its name. */
    if (!is_simulated(s)) {
        thin_new_catalog_path(&s->pool->thin, volume);
        err = thin_create(&s->pool->thin, volume, NULL, draft.sectors, why, cap);
        return err || link_volume(s, volume, LINK) ? err : vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
    }

    randombytes_buf(&draft.id, sizeof draft.id);
    err = s->pooled->make(s, &draft, NULL, why, cap);
    if (!err && renameat(s->fd, file_of(&draft.id, BYTES).name, s->fd, LINK))
        err = vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
    disk_store_abandon(s, &draft);
    return err;
}

/* ---- slots */

static off_t offset_of(unsigned slot)
{
    return (off_t)slot * CATALOG_SLOT;
}

/* Into c->entry. VI_ENOTFOUND: it is empty. */
static int read_slot(struct catalog *c, int fd, unsigned slot)
{
    if (pread(fd, c->bytes, CATALOG_HEAD, offset_of(slot)) != CATALOG_HEAD)
        return VI_EIO;

    size_t len = catalog_slot_length(c->bytes);
    if (!len)
        return VI_ENOTFOUND;
    if (pread(fd, c->bytes, len, offset_of(slot)) != (ssize_t)len)
        return VI_EIO;
    return catalog_slot_decode(&c->entry, c->bytes, len);
}

static void mark_slot(struct catalog *c, unsigned slot, bool is_used)
{
    c->n_used += (unsigned)is_used - c->is_used[slot];
    c->is_used[slot] = is_used;
}

/* Zeros take the place of what the note has said about the guest. */
static bool erase_slot(struct disk_store *s, unsigned slot)
{
    struct catalog *c = s->catalog;
    int fd = open_catalog(s, O_WRONLY);

    memset(c->bytes, 0, CATALOG_SLOT);
    bool is_erased =
        fd >= 0 && pwrite(fd, c->bytes, CATALOG_SLOT, offset_of(slot)) > 0 && !fdatasync(fd);
    file_close(fd);
    mark_slot(c, slot, !is_erased);
    return is_erased;
}

/* ---- taking points in */

struct link_search {
    const char *volume;
    bool is_found;
};

static void compare_link(const struct disk_store *s, const char *link, const char *volume,
                         void *search)
{
    struct link_search *q = search;

    (void)s, (void)link;
    q->is_found |= !strcmp(volume, q->volume);
}

/* A point's volumes are removed with it. So an entry must not get hold of any other. */
static bool is_the_volume(const struct disk_store *s, const struct catalog_entry *e, unsigned place,
                          char path[DISK_PATH])
{
    struct link_search other = {.volume = path};
    struct vi_id identity;
    uint64_t mapped;

    thin_path_in_group(&s->pool->thin, e->volume[place].name, path);
    return thin_has_our_form(path) &&
           thin_sectors(&s->pool->thin, path) >= e->point.disk[place].sectors &&
           thin_is_read_only(path) && identity_of(path, &identity) &&
           vi_id_equal(&identity, &e->volume[place].identity) && pool_mapped(path, &mapped) &&
           mapped == e->volume[place].mapped && pool_each_link(s, "", compare_link, &other) &&
           !other.is_found;
}

/* Nobody knows what has happened to the storage meanwhile, so the seal is a broken one. A point
 * that lacks a link is listed as damaged. False: it does. */
static bool link_volumes(struct disk_store *s, const struct catalog_entry *e, struct store_point *p)
{
    char path[DISK_PATH];
    bool has_all = true;

    for (unsigned place = 0; place < e->n_volumes && place < p->is.n; place++) {
        const struct file link = points_link_of(&p->key, place);

        if (!store_lacks(s, link.name))
            continue;
        if (is_the_volume(s, e, place, path) && link_volume(s, path, link.name))
            seal_make(&s->seals, path, true);
        else
            has_all = false;
    }
    return has_all;
}

static void take_entry(struct disk_store *s, unsigned slot)
{
    struct catalog *c = s->catalog;
    const struct catalog_entry *e = &c->entry;
    struct store_point *p = disk_point_find(s, &e->point.id);

    if (!p && e->n_volumes == e->point.n && (p = points_take_in(s, &e->key, &e->point)))
        vi_log(VI_LOG_INFO, "disk", "a restore point was found in `disk-pool`");
    if (!p || !p->is.is_whole || !vi_id_equal(&p->key, &e->key)) {
        c->has_strangers = true;
        return;
    }
    c->has_strangers |= !link_volumes(s, e, p);

    /* A crash has left two revisions. */
    bool has_other = p->note_revision && p->slot != slot;
    if (has_other && p->note_revision >= e->note.revision) {
        (void)erase_slot(s, slot);
        return;
    }
    if (has_other)
        (void)erase_slot(s, p->slot);
    p->slot = slot;
    p->note_revision = e->note.revision;
}

static void read_slots(struct disk_store *s, int fd)
{
    struct catalog *c = s->catalog;

    c->has_strangers = false;
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        int err = read_slot(c, fd, slot);

        /* What can't be read now, or by this release, must not be overwritten. */
        mark_slot(c, slot, err != VI_ENOTFOUND && err != VI_EPROTO);
        c->has_strangers |= err == VI_EIO;
        if (!err)
            take_entry(s, slot);
    }
}

void disk_catalog_review(struct disk_store *s)
{
    if (!s->pool->thin.setting.name[0])
        return;
    if (!is_simulated(s) && disk_store_pool(s).health <= POOL_FULL)
        find_volume(s);
    if (s->catalog && !s->catalog->has_strangers)
        return;

    int fd = open_catalog(s, O_RDONLY);
    if (fd < 0)
        return;
    if (s->catalog || (s->catalog = calloc(1, sizeof *s->catalog)))
        read_slots(s, fd);
    close(fd);
}

/* ---- notes */

uint32_t disk_catalog_revision(const struct disk_store *s, const struct store_point *p)
{
    return s->catalog ? p->note_revision : 0;
}

static bool describe_volumes(const struct disk_store *s, const struct store_point *p,
                             struct catalog_entry *e)
{
    char path[DISK_PATH];

    e->n_volumes = is_simulated(s) ? 0 : p->is.n;
    for (unsigned place = 0; place < e->n_volumes; place++) {
        struct catalog_volume *v = &e->volume[place];

        if (!pool_read_link(s, points_link_of(&p->key, place).name, path) ||
            !identity_of(path, &v->identity) || !pool_mapped(path, &v->mapped))
            return false;
        snprintf(v->name, sizeof v->name, "%s", home_leaf(path));
    }
    return true;
}

static int write_slot(struct disk_store *s, unsigned slot, char *why, size_t cap)
{
    struct catalog *c = s->catalog;
    int len = catalog_slot_encode(&c->entry, c->bytes);
    int fd = len < 0 ? -1 : open_catalog(s, O_WRONLY);
    bool is_written =
        fd >= 0 && pwrite(fd, c->bytes, (size_t)len, offset_of(slot)) == len && !fdatasync(fd);

    file_close(fd);
    return is_written ? 0 : vi_fail(VI_EIO, why, cap, UNWRITABLE);
}

static int need_catalog(struct disk_store *s, char *why, size_t cap)
{
    if (!s->catalog)
        disk_catalog_review(s);
    if (s->catalog)
        return 0;

    int err = store_lacks(s, LINK) ? make_volume(s, why, cap) : 0;
    if (!err)
        disk_catalog_review(s);
    return err || s->catalog ? err : vi_fail(VI_EIO, why, cap, UNWRITABLE);
}

int disk_catalog_write(struct disk_store *s, const struct point_note *note, char *why, size_t cap)
{
    /* Other work passes while LVM makes the volume, and may remove the point. */
    int err = disk_point_find(s, &note->point) ? need_catalog(s, why, cap) : 0;
    struct store_point *p = disk_point_find(s, &note->point);
    struct catalog *c = s->catalog;
    unsigned slot = 0;

    if (err)
        return err;
    if (!p || !p->is.is_whole || !c)
        return vi_fail(VI_ENOTFOUND, why, cap, "the point is gone");

    c->entry.key = p->key;
    c->entry.point = p->is;
    c->entry.note = *note;
    if (!describe_volumes(s, p, &c->entry))
        return vi_fail(VI_EIO, why, cap, "a volume of the point is missing or inactive");

    while (slot < SLOTS && c->is_used[slot])
        slot++;
    if (slot == SLOTS)
        return vi_fail(VI_EFULL, why, cap, "the catalog of the points in `disk-pool` is full");
    if ((err = write_slot(s, slot, why, cap)) != 0)
        return err;

    mark_slot(c, slot, true);
    if (p->note_revision)
        c->has_strangers |= !erase_slot(s, p->slot);
    p->slot = slot;
    p->note_revision = note->revision;
    return 0;
}

int disk_catalog_read(struct disk_store *s, struct point_note *note, char *why, size_t cap)
{
    const struct store_point *p = disk_point_find(s, &note->point);
    struct catalog *c = s->catalog;

    if (!p || !c || !p->note_revision)
        return vi_fail(VI_ENOTFOUND, why, cap, "`disk-pool` has no description of the point");

    int fd = open_catalog(s, O_RDONLY);
    bool is_read =
        fd >= 0 && !read_slot(c, fd, p->slot) && vi_id_equal(&c->entry.note.point, &note->point);
    file_close(fd);
    if (!is_read)
        return vi_fail(VI_EIO, why, cap, "its description in `disk-pool` can't be read");

    *note = c->entry.note;
    return 0;
}

/* ---- for store_points.c */

int catalog_erase(struct disk_store *s, struct store_point *p, char *why, size_t cap)
{
    if (!s->catalog || !p->note_revision)
        return 0;
    if (!erase_slot(s, p->slot))
        return vi_fail(VI_EIO, why, cap, UNWRITABLE);

    p->note_revision = 0;
    return 0;
}

void catalog_drop_if_empty(struct disk_store *s)
{
    if (!s->catalog || s->catalog->n_used || s->n_points)
        return;
    catalog_forget(s);
    pool_unlink(s, LINK);
}

void catalog_forget(struct disk_store *s)
{
    for (struct store_point *p = s->points; p; p = p->next)
        p->note_revision = 0;
    free(s->catalog);
    s->catalog = NULL;
}

struct points_space catalog_space(const struct disk_store *s)
{
    uint64_t size = s->pooled->size_of(s, LINK);

    return (struct points_space){size, size && s->catalog ? s->catalog->n_used * SLOT_SECTORS : 0};
}
