/* A template is an image as a read-only volume of the pool, and KEY.template links to it. Its
 * clones outlive it, so it can be removed at any time. See store_pool.h. */
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "peer/base/err.h"
#include "xen/disks/store/store_internal.h"

#define WHY 200

static void add_size(const struct disk_store *s, const char *link, const char *volume, void *sum)
{
    (void)link;
    *(uint64_t *)sum += thin_sectors(&s->pool->thin, volume);
}

uint64_t templates_sectors(const struct disk_store *s)
{
    uint64_t sum = 0;

    (void)pool_each_link(s, TEMPLATE, add_size, &sum);
    return sum;
}

struct oldest {
    struct file link;
    int64_t used_at;
};

static void note_if_older(const struct disk_store *s, const char *link, const char *volume,
                          void *arg)
{
    struct oldest *o = arg;
    struct stat st;

    (void)volume;
    if (fstatat(s->fd, link, &st, AT_SYMLINK_NOFOLLOW) || st.st_mtime > o->used_at)
        return;
    o->used_at = st.st_mtime;
    snprintf(o->link.name, sizeof o->link.name, "%s", link);
}

bool templates_drop_oldest(const struct disk_store *s, int64_t unused)
{
    struct oldest o = {.used_at = unused ? time(NULL) - unused : INT64_MAX};
    char volume[DISK_PATH];

    (void)pool_each_link(s, TEMPLATE, note_if_older, &o);
    if (!o.link.name[0])
        return false;
    pool_unlink(s, o.link.name);
    return !pool_read_link(s, o.link.name, volume);
}

/* One that was made writable, or whose storage has failed, may no longer be the image. */
static bool find(const struct disk_store *s, const struct vi_id *key, char volume[DISK_PATH])
{
    const struct file link = file_of(key, TEMPLATE);

    if (!pool_read_link(s, link.name, volume))
        return false;
    if (!thin_sectors(&s->pool->thin, volume) || !thin_is_read_only(volume) ||
        store_identify_volume(s, volume) != COPY_SAME ||
        seal_check(&s->seals, volume) != SEAL_INTACT) {
        pool_unlink(s, link.name);
        return false;
    }
    (void)utimensat(s->fd, link.name, NULL, AT_SYMLINK_NOFOLLOW);
    return true;
}

bool disk_store_begin_template(struct disk_store *s, struct disk_record *draft,
                               const struct vi_id *key, uint64_t sectors, uint64_t clone_sectors)
{
    const struct thin_pool *p = &s->pool->thin;
    char volume[DISK_PATH], why[WHY];

    *draft = (struct disk_record){.name = "image", .sectors = sectors};
    randombytes_buf(&draft->id, sizeof draft->id);
    return storage_for(s, 0) == &storage_pool && !pool_check(s, draft, why, sizeof why) &&
           !find(s, key, volume) &&
           storage_pool.room(s, templates_sectors(s)) >=
               thin_round_up(p, sectors) + thin_round_up(p, clone_sectors) &&
           !storage_pool.allocate(s, draft, why, sizeof why);
}

int disk_store_commit_template(struct disk_store *s, const struct disk_record *draft,
                               const struct vi_id *key, char *why, size_t cap)
{
    int err = thin_make_read_only(disk_store_outside(s, draft).path, why, cap);

    if (!err)
        seal_make(&s->seals, disk_store_outside(s, draft).path, false);
    if (!err &&
        renameat(s->fd, file_of(&draft->id, BYTES).name, s->fd, file_of(key, TEMPLATE).name))
        err = store_said(why, cap, VI_EIO, draft, "disk-folder can't be written to");
    return err;
}

/* The reservation may take the template's own space. */
int disk_store_begin_clone(struct disk_store *s, struct disk_record *r, const struct vi_id *id,
                           const char *name, uint64_t sectors, const struct vi_id *key,
                           bool *cloned, char *why, size_t cap)
{
    char origin[DISK_PATH];

    *cloned = false;
    if (storage_for(s, 0) != &storage_pool)
        return disk_store_begin(s, r, id, name, sectors, why, cap);

    int err = store_begin_in(s, NULL, r, id, name, sectors, why, cap);
    if (err)
        return err;
    disk_store_abandon(s, r);
    if ((err = pool_reserve(s, r, sectors, why, cap)) != 0)
        return err;
    *cloned = find(s, key, origin);
    return pool_make(s, r, *cloned ? origin : NULL, why, cap);
}
