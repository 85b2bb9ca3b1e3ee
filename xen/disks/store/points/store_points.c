/* See store_points.h.
 *
 * KEY.point is a point's record, and KEY.point-N has the bytes of its N-th disk. The record comes
 * after the bytes, and goes before them. So bytes without a record are left over. */
#include "xen/disks/store/points/store_points.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "xen/disks/store/store_internal.h"

#define RECORD      ".point"
#define WHY         256
#define SECTORS_MIB ((1 << 20) / DISK_SECTOR)
#define CREDIT      ((uint64_t)64 * SECTORS_MIB) /* is charged at once, if there is so much */

/* ---- the table */

struct store_point *disk_points(const struct disk_store *s)
{
    return s->points;
}

struct store_point *disk_point_find(const struct disk_store *s, const struct vi_id *id)
{
    struct store_point *p = s->points;

    while (p && !vi_id_equal(&p->is.id, id))
        p = p->next;
    return p;
}

/* An unfinished point is always its replica's newest. */
static struct store_point *newest_of(const struct disk_store *s, const struct vi_id *replica)
{
    struct store_point *p = s->points;

    while (p && !vi_id_equal(&p->is.replica, replica))
        p = p->next;
    return p;
}

static bool has_round(const struct disk_store *s, const struct vi_id *replica)
{
    const struct store_point *p = newest_of(s, replica);

    return p && !p->is.is_whole && p->pins;
}

static void insert(struct disk_store *s, struct store_point *p)
{
    struct store_point **place = &s->points;

    while (*place && (*place)->is.number > p->is.number)
        place = &(*place)->next;
    p->next = *place;
    *place = p;
    s->n_points++;
}

static void take_out(struct disk_store *s, const struct store_point *p)
{
    struct store_point **place = &s->points;

    while (*place != p)
        place = &(*place)->next;
    *place = p->next;
    s->n_points--;
}

static struct point_disk *disk_of(struct point_volume v)
{
    return &v.point->is.disk[v.place];
}

struct point_volume disk_point_before(struct point_volume v)
{
    for (struct store_point *p = v.point->next; p; p = p->next) {
        bool is_earlier = p->is.is_whole && vi_id_equal(&p->is.replica, &v.point->is.replica);
        const struct point_disk *same = is_earlier ? point_disk_of(&p->is, &disk_of(v)->id) : NULL;

        if (same)
            return (struct point_volume){p, (unsigned)(same - p->is.disk)};
    }
    return (struct point_volume){0};
}

/* ---- files */

struct file points_link_of(const struct vi_id *key, unsigned place)
{
    char ending[sizeof POINT_BYTES + 10];

    snprintf(ending, sizeof ending, POINT_BYTES "%u", place);
    return file_of(key, ending);
}

static struct file link_of(struct point_volume v)
{
    return points_link_of(&v.point->key, v.place);
}

struct disk_file disk_point_path(const struct disk_store *s, struct point_volume v)
{
    struct disk_file f;

    if (!pool_read_link(s, link_of(v).name, f.path))
        snprintf(f.path, sizeof f.path, "%s/%s", s->folder, link_of(v).name);
    return f;
}

bool disk_point_save(const struct disk_store *s, const struct store_point *p)
{
    uint8_t bytes[POINT_RECORD_MAX];
    int n = encode_as(disk_point, &p->is, bytes, sizeof bytes);

    return n > 0 &&
           !file_replace_at(s->fd, file_of(&p->key, RECORD).name, bytes, (size_t)n, FILE_DURABLE);
}

static void load(struct disk_store *s, const struct vi_id *key)
{
    uint8_t bytes[POINT_RECORD_MAX];
    struct store_point *p = calloc(1, sizeof *p);
    int fd = openat(s->fd, file_of(key, RECORD).name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    size_t len = fd < 0 ? 0 : file_read(fd, bytes, sizeof bytes);

    file_close(fd);
    if (!p || s->n_points == POINTS_MAX || decode_as(disk_point, &p->is, bytes, len)) {
        vi_log(VI_LOG_WARN, "disk", "%s/%s isn't a valid record of a point; it is left alone",
               s->folder, file_of(key, RECORD).name);
        free(p);
        return;
    }
    p->key = *key;
    insert(s, p);
}

/* Its predecessors may have been pruned since its use was noted. */
struct store_point *points_take_in(struct disk_store *s, const struct vi_id *key,
                                   const struct disk_point *is)
{
    bool has_place = s->n_points < POINTS_MAX && store_lacks(s, file_of(key, RECORD).name);
    struct store_point *p = has_place ? calloc(1, sizeof *p) : NULL;

    if (!p)
        return NULL;

    *p = (struct store_point){.is = *is, .key = *key};
    for (unsigned i = 0; i < p->is.n; i++)
        p->is.disk[i].is_estimate = true;
    if (!disk_point_save(s, p)) {
        free(p);
        return NULL;
    }
    insert(s, p);
    return p;
}

void points_read_file(struct disk_store *s, const struct vi_id *key, const char *ending)
{
    bool is_bytes = !strncmp(ending, POINT_BYTES, strlen(POINT_BYTES));

    if (!strcmp(ending, RECORD))
        load(s, key);
    else if (!strcmp(ending, RECORD FILE_UNFINISHED) ||
             (is_bytes && store_lacks(s, file_of(key, RECORD).name)))
        pool_unlink(s, file_of(key, ending).name);
}

bool points_are_pinned(const struct disk_store *s)
{
    for (const struct store_point *p = s->points; p; p = p->next)
        if (p->pins)
            return true;
    return false;
}

void points_free(struct disk_store *s)
{
    catalog_forget(s);
    for (struct store_point *p; (p = s->points); free(p))
        take_out(s, p);
}

/* ---- reading */

enum point_state disk_point_check(const struct disk_store *s, struct point_volume v)
{
    char path[DISK_PATH * 2], why[WHY];

    if (s->pooled->snapshot_path(s, link_of(v).name, path, why, sizeof why))
        return POINT_DAMAGED;

    switch (s->pooled->check_seal(&s->seals, path)) {
    case SEAL_INTACT: return POINT_SOUND;
    case SEAL_BROKEN: return POINT_DOUBTFUL;
    default: return POINT_DAMAGED;
    }
}

int disk_point_select(const struct disk_store *s, const struct disk_set *set, unsigned i,
                      struct point_volume *v, char *why, size_t cap)
{
    *v = (struct point_volume){disk_point_find(s, &set->point), set->first_of_point + i};

    if (!v->point || !v->point->is.is_whole)
        return vi_fail(VI_ENOTFOUND, why, cap, "the point is gone: see `violin guest points`");
    if (v->place >= v->point->is.n || disk_of(*v)->sectors != set->disk[i].sectors)
        return vi_fail(VI_EINVAL, why, cap, "the point has other disks");
    if (disk_point_check(s, *v) == POINT_DAMAGED)
        return vi_fail(VI_EIO, why, cap,
                       "the point's volume %s is missing, inactive or damaged: use another point",
                       disk_point_path(s, *v).path);
    return 0;
}

int disk_store_changes(const struct disk_store *s, const struct delta *d, char *why, size_t cap)
{
    return s->pooled->changes(d, why, cap);
}

/* ---- space */

/* 0: it isn't in the pool that `disk-pool` names now. */
static uint64_t size_in_pool(const struct disk_store *s, struct point_volume v)
{
    return s->pooled->size_of(s, link_of(v).name);
}

struct points_space points_space(const struct disk_store *s)
{
    struct points_space sum = catalog_space(s);

    for (struct store_point *p = s->points; p; p = p->next)
        for (struct point_volume v = {p, 0}; v.place < p->is.n; v.place++) {
            uint64_t size = size_in_pool(s, v);

            sum.size += size;
            sum.used += MIN(size, disk_of(v)->used);
        }
    return sum;
}

static uint64_t left_of_quota(const struct disk_store *s, const struct vi_id *env, uint64_t quota)
{
    for (const struct store_point *p = s->points; p; p = p->next)
        if (vi_id_equal(&p->is.env, env))
            quota -= MIN(quota, point_used(&p->is));
    return quota;
}

int disk_point_charge(struct disk_store *s, struct point_volume v, uint64_t quota,
                      uint64_t *sectors, char *why, size_t cap)
{
    uint64_t allowed = left_of_quota(s, &v.point->is.env, quota);

    VI_ASSERT(!v.point->is.is_whole);
    if (allowed < *sectors)
        return vi_fail(VI_EQUOTA, why, cap,
                       "the points would exceed their quota of %llu MiB: raise `--quota`, or keep "
                       "fewer points",
                       (unsigned long long)(quota / SECTORS_MIB));

    (void)storage_make_room(s, s->pooled, &(struct disk_record){.name = "point"}, *sectors, why,
                            cap);
    const struct pool_budget b = disk_store_pool(s);
    allowed = MIN(allowed, pool_room_for_points(&b));
    if (allowed < *sectors)
        return pool_refuse_point(&b, why, cap);

    /* Near the limit, other rounds and guests must find what this one doesn't need. */
    *sectors = MAX(*sectors, MIN(CREDIT, allowed / POINT_ROUNDS_MAX / POINT_ROUNDS_MAX));
    disk_of(v)->used += *sectors;
    return disk_point_save(s, v.point) ? 0 : vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
}

/* ---- removing */

static int drop(struct disk_store *s, struct store_point *p, char *why, size_t cap)
{
    int err = catalog_erase(s, p, why, cap);

    if (err)
        return err;
    if ((unlinkat(s->fd, file_of(&p->key, RECORD).name, 0) && errno != ENOENT) || fsync(s->fd))
        return vi_fail(VI_EIO, why, cap, FOLDER_FAILS);

    take_out(s, p);
    for (struct point_volume v = {p, 0}; v.place < p->is.n; v.place++)
        pool_unlink(s, link_of(v).name);
    free(p);
    catalog_drop_if_empty(s);
    return 0;
}

/* What the next point shares with this one stays, and counts for that from now on. */
static bool pass_use_on(const struct disk_store *s, const struct store_point *from)
{
    for (struct store_point *p = s->points; p != from; p = p->next) {
        if (!vi_id_equal(&p->is.replica, &from->is.replica))
            continue;

        for (struct point_volume v = {p, 0}; v.place < p->is.n; v.place++) {
            const struct point_volume before = disk_point_before(v);
            if (before.point != from)
                continue;

            disk_of(v)->used = MIN(disk_of(v)->used + disk_of(before)->used, disk_of(v)->sectors);
            disk_of(v)->is_estimate = true;
            if (!disk_point_save(s, p))
                return false;
        }
    }
    return true;
}

int disk_point_remove(struct disk_store *s, struct store_point *p, char *why, size_t cap)
{
    if (p->pins || has_round(s, &p->is.replica))
        return vi_fail(VI_EAGAIN, why, cap, "a backup or a round is using the point: try again");
    if (!pass_use_on(s, p))
        return vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
    return drop(s, p, why, cap);
}

/* ---- making */

/* A commit that was cut short leaves read-only volumes. */
static bool can_be_written(const struct disk_store *s, struct point_volume v)
{
    char volume[DISK_PATH];

    if (!size_in_pool(s, v))
        return false;
    return !pool_read_link(s, link_of(v).name, volume) ||
           (store_identify_volume(s, volume) == COPY_SAME && !thin_is_read_only(volume));
}

static bool can_go_on(const struct disk_store *s, struct store_point *p, const struct disk_set *set)
{
    if (p->is.n != set->n)
        return false;

    for (struct point_volume v = {p, 0}; v.place < set->n; v.place++)
        if (!vi_id_equal(&disk_of(v)->id, &set->disk[v.place].id) ||
            disk_of(v)->sectors != set->disk[v.place].sectors || !can_be_written(s, v))
            return false;
    return true;
}

static bool can_be_origin(const struct disk_store *s, struct point_volume v, uint64_t sectors)
{
    return disk_of(v)->sectors <= sectors && size_in_pool(s, v) &&
           disk_point_check(s, v) != POINT_DAMAGED;
}

static int make_volume(struct disk_store *s, struct point_volume v, const char *name, char *why,
                       size_t cap)
{
    struct point_volume origin = disk_point_before(v);
    struct disk_record draft = {.sectors = disk_of(v)->sectors};
    struct disk_file from;

    if (origin.point)
        disk_of(v)->verified_to = disk_of(origin)->verified_to;
    while (origin.point && !can_be_origin(s, origin, draft.sectors)) {
        origin = disk_point_before(origin);
        disk_of(v)->is_estimate = true;
    }
    if (origin.point)
        from = disk_point_path(s, origin);

    snprintf(draft.name, sizeof draft.name, "point-%.40s", name);
    randombytes_buf(&draft.id, sizeof draft.id);
    int err = s->pooled->make(s, &draft, origin.point ? from.path : NULL, why, cap);
    if (!err && renameat(s->fd, file_of(&draft.id, BYTES).name, s->fd, link_of(v).name))
        err = vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
    disk_store_abandon(s, &draft);
    return err;
}

static int make_point(struct disk_store *s, const struct point_order *o, const struct disk_set *set,
                      char *why, size_t cap)
{
    struct store_point *p = s->n_points < POINTS_MAX ? calloc(1, sizeof *p) : NULL;
    char unsaid[WHY];
    int err = 0;

    if (!p)
        return vi_fail(VI_EFULL, why, cap, "the receiver has %d points, which is the limit",
                       POINTS_MAX);

    p->is = (struct disk_point){.replica = o->replica,
                                .env = o->env,
                                .number = s->points ? s->points->is.number + 1 : 1,
                                .n = set->n};
    for (unsigned i = 0; i < set->n; i++)
        p->is.disk[i] = (struct point_disk){
            .id = set->disk[i].id, .sectors = set->disk[i].sectors, .sector_size = DISK_SECTOR};
    randombytes_buf(&p->key, sizeof p->key);
    insert(s, p);

    for (unsigned i = 0; i < set->n && !err; i++)
        err = make_volume(s, (struct point_volume){p, i}, set->disk[i].name, why, cap);
    if (err)
        (void)drop(s, p, unsaid, sizeof unsaid);
    return err;
}

static bool names_a_disk_twice(const struct disk_set *set)
{
    for (unsigned i = 0; i < set->n; i++)
        for (unsigned k = 0; k < i; k++)
            if (vi_id_equal(&set->disk[i].id, &set->disk[k].id))
                return true;
    return false;
}

static int admit(struct disk_store *s, const struct point_order *o, const struct disk_set *set,
                 char *why, size_t cap)
{
    if (vi_id_is_zero(&o->id) || disk_point_find(s, &o->id) || names_a_disk_twice(set))
        return vi_fail(VI_EINVAL, why, cap, "the point's id is taken, or a disk is named twice");
    if (has_round(s, &o->replica))
        return vi_fail(VI_EAGAIN, why, cap, "its last round is still ending");

    int err = pool_check(s, &(struct disk_record){.name = "of the receiver"}, why, cap);
    const struct pool_budget b = disk_store_pool(s);
    return err || pool_takes_points(&b) ? err : pool_refuse_point(&b, why, cap);
}

static int find_unfinished(struct disk_store *s, const struct point_order *o,
                           const struct disk_set *set, char *why, size_t cap)
{
    struct store_point *p = newest_of(s, &o->replica);
    bool is_left = p && !p->is.is_whole;

    if (is_left && can_go_on(s, p, set)) {
        for (unsigned i = 0; i < p->is.n; i++)
            p->is.disk[i].is_estimate = true;
        return 0;
    }

    int err = is_left ? drop(s, p, why, cap) : 0;
    return err ? err : make_point(s, o, set, why, cap);
}

int disk_point_begin(struct disk_store *s, const struct point_order *o, const struct disk_set *set,
                     struct store_point **out, char *why, size_t cap)
{
    uint64_t now = (uint64_t)vi_clock_wall();
    int err = admit(s, o, set, why, cap);

    if (err || (err = find_unfinished(s, o, set, why, cap)) != 0)
        return err;

    struct store_point *p = newest_of(s, &o->replica);
    VI_ASSERT(p && !p->is.is_whole);
    p->is.id = o->id;
    p->is.taken = now;
    if (!disk_point_save(s, p))
        return vi_fail(VI_EIO, why, cap, FOLDER_FAILS);

    p->pins++;
    *out = p;
    return 0;
}

int disk_point_commit(struct disk_store *s, struct store_point *p, bool doubtful, char *why,
                      size_t cap)
{
    char volume[DISK_PATH];

    for (struct point_volume v = {p, 0}; v.place < p->is.n; v.place++) {
        if (!can_be_written(s, v))
            return vi_fail(VI_EIO, why, cap, "the point's volume was removed or replaced");
        if (!pool_read_link(s, link_of(v).name, volume))
            continue;

        int err = thin_make_read_only(volume, why, cap);
        if (err)
            return err;
        seal_make(&s->seals, volume, doubtful);
    }

    /* After an error the record may say either, so no round may write to it again. */
    p->is.is_whole = true;
    return disk_point_save(s, p) ? 0 : vi_fail(VI_EIO, why, cap, FOLDER_FAILS);
}

int disk_point_clone(struct disk_store *s, struct point_volume v, struct disk_record *draft,
                     char *why, size_t cap)
{
    int err = pool_reserve(s, draft, draft->sectors, why, cap);

    if (err)
        return err;
    if (!size_in_pool(s, v))
        return vi_fail(VI_ESTATE, why, cap,
                       "the point isn't in `disk-pool`: set that to its pool, or restore a "
                       "`violin guest backup` of it");

    draft->sector_size = disk_of(v)->sector_size == DISK_SECTOR ? 0 : disk_of(v)->sector_size;
    if ((err = s->pooled->make(s, draft, disk_point_path(s, v).path, why, cap)) != 0)
        disk_store_abandon(s, draft);
    return err;
}
