/* The list of this host's points. The agent says which exist, and the store has their descriptions.
 *
 * A description is stored before its round begins, and deleted after its point. So a crash can
 * leave one without a point, but no point without one. notes.c keeps a copy in the pool. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "peer/common/keeper/doubt.h"
#include "peer/daemon/replicas/internal.h"

#define LIST_EVERY   VI_MIN
#define LIST_RETRY   (5 * VI_SEC)
#define STRAYS_MOST  64 /* descriptions without a point that one start deletes */
#define NAME_OF_TIME sizeof "20270101-223000"

/* ---- looking ---- */

struct point *points_find(const struct daemon *d, const struct vi_id *id)
{
    for (unsigned i = 0; i < d->replicas->n_points; i++)
        if (vi_id_equal(&d->replicas->points[i].is.id, id))
            return &d->replicas->points[i];
    return NULL;
}

const struct point *replica_next_point(const struct daemon *d, const struct replica *r,
                                       unsigned *pos)
{
    while (*pos < d->replicas->n_points) {
        const struct point *p = &d->replicas->points[(*pos)++];

        if (p->label.name[0] && vi_id_equal(&p->is.replica, &r->id))
            return p;
    }
    return NULL;
}

const struct point *replica_newest(const struct daemon *d, const struct replica *r)
{
    const struct point *p;

    for (unsigned pos = 0; (p = replica_next_point(d, r, &pos));)
        if (!p->is.is_damaged)
            break;
    return p;
}

vi_time point_age(const struct point *p)
{
    vi_time age = vi_clock_wall() - (vi_time)p->is.taken;

    return MAX(age, 0);
}

uint64_t points_used(const struct daemon *d, const struct replication *of,
                     const struct replica *only)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < d->replicas->n_points; i++) {
        const struct disk_point *p = &d->replicas->points[i].is;

        if (only ? vi_id_equal(&p->replica, &only->id) : vi_id_equal(&p->env, &of->is.env))
            sum += point_used(p);
    }
    return sum;
}

const char *replicas_next_with_points(const struct daemon *d, unsigned *pos)
{
    const struct replica *r;
    unsigned at = 0;

    for (const struct replication *of = NULL; (of = replicas_next(d, of));) {
        if (at++ < *pos)
            continue;

        *pos = at;
        LIST_FOREACH (r, &of->replicas, link)
            if (!replicas_are_known(d) || replica_newest(d, r))
                return of->is.name;
    }
    return NULL;
}

const char *replicas_need_image(const struct daemon *d, const uint8_t hash[HV_HASH_SIZE])
{
    char *name = d->replicas->image_user;

    for (unsigned i = 0; i < d->replicas->n_points; i++) {
        const struct point *p = &d->replicas->points[i];

        for (unsigned k = 0; k < p->n_images; k++)
            if (!memcmp(p->image[k], hash, HV_HASH_SIZE)) {
                snprintf(name, sizeof d->replicas->image_user, "%s@%s", p->label.guest.name,
                         p->label.name);
                return name;
            }
    }
    return replicas_are_known(d) ? rounds_need_image(d, hash) : "a point that isn't listed yet";
}

/* ---- names and descriptions ---- */

static bool is_taken(const struct daemon *d, const struct replica *r, const struct point_label *l)
{
    for (unsigned i = 0; i < d->replicas->n_points; i++) {
        const struct point *p = &d->replicas->points[i];
        bool is_of_such_a_guest =
            vi_id_equal(&p->is.replica, &r->id) || !strcmp(p->label.guest.name, l->guest.name);

        if (is_of_such_a_guest && !strcmp(p->label.name, l->name))
            return true;
    }
    return false;
}

/* A point that was pruned within its second must not pass its name on. So the name follows that of
 * the newest point. */
void points_name(const struct daemon *d, const struct replica *r, struct point_label *label)
{
    const struct point *newest = replica_next_point(d, r, &(unsigned){0});
    time_t now = (time_t)(vi_clock_wall() / VI_SEC);
    char date[NAME_OF_TIME] = "";
    unsigned short number = 1;
    struct tm utc;

    size_t len = strftime(date, sizeof date, "%Y%m%d-%H%M%S", gmtime_r(&now, &utc));
    bool is_same_second = newest && !strncmp(newest->label.name, date, len);
    if (is_same_second)
        (void)sscanf(newest->label.name + len, ".%hu", &number);

    snprintf(label->name, sizeof label->name, "%s", is_same_second ? newest->label.name : date);
    while (is_taken(d, r, label))
        snprintf(label->name, sizeof label->name, "%s.%hu", date, ++number);
}

int points_read_row(struct daemon *d, const struct vi_id *id, struct point_row *row)
{
    uint8_t bytes[STORE_RECORD_MAX];
    size_t len;
    int err = store_get(d->store, STORE_POINT, id, bytes, sizeof bytes, &len);

    return err ? err : decode_as(point_row, row, bytes, len);
}

int points_store_row(struct daemon *d, const struct vi_id *id, const struct point_row *row)
{
    uint8_t bytes[STORE_RECORD_MAX];
    struct point *listed = points_find(d, id);
    int len = encode_as(point_row, row, bytes, sizeof bytes);
    int err = len < 0 ? len : daemon_store_put(d, STORE_POINT, id, bytes, (size_t)len);

    if (!err && listed && listed->label.name[0])
        listed->label = row->label;
    return err;
}

int points_relabel(struct daemon *d, const struct point *p, const struct point_label *label)
{
    struct point_row row;
    int err = points_read_row(d, &p->is.id, &row);
    if (err)
        return err;

    row.label = *label;
    row.label.edits++;
    d->replicas->notes.may_be_due = true;
    return points_store_row(d, &p->is.id, &row);
}

int point_describe(struct daemon *d, const struct point *p, struct point_description *out)
{
    struct point_row row;
    int err = points_read_row(d, &p->is.id, &row);

    if (!err)
        *out = row.description;
    return err;
}

static void load_label(struct daemon *d, struct point *p)
{
    struct point_row row;
    struct manifest m;

    if (points_read_row(d, &p->is.id, &row) ||
        manifest_decode(&m, row.description.manifest, strlen(row.description.manifest)))
        return;

    p->label = row.label;
    p->is_doubtful = guest_has_doubt(m.guest.options);
    p->n_images = m.n_images;
    for (unsigned i = 0; i < m.n_images; i++)
        memcpy(p->image[i], m.image[i].hash, HV_HASH_SIZE);
}

/* An empty list may only mean that `disk-folder` isn't mounted. */
static void delete_stray_rows(struct daemon *d)
{
    struct vi_id strays[STRAYS_MOST];
    unsigned n = 0;

    if (!d->replicas->n_points)
        return;

    for (struct store_rows r = store_rows(d->store, STORE_POINT); store_next(&r);)
        if (n < STRAYS_MOST && !points_find(d, &r.key))
            strays[n++] = r.key;
    while (n > 0)
        (void)daemon_store_delete(d, STORE_POINT, &strays[--n]);
}

/* ---- a new list ---- */

static void note_replica(struct daemon *d, const struct point *p)
{
    struct replication *of = replicas_of_env(d, &p->is.env);
    struct replica *r = of ? replica_get(of, &p->is.replica) : NULL;

    if (!r || !vi_id_is_zero(&r->guest) || !p->label.name[0])
        return;
    memcpy(r->name, p->label.guest.name, sizeof r->name);
    r->guest = p->label.guest.uuid;
    r->likeness = p->label.guest.likeness;
    r->source = p->label.source;
    if (p->label.gone_since) {
        r->gone_since = (vi_time)p->label.gone_since;
        schedule_recall_gone(&r->schedule);
    }
}

/* Nobody knows which side was damaged. If it was the source, the earlier points are the only good
 * ones, so the last of them is held. */
static void mark_points_before(struct daemon *d, const struct point *repaired)
{
    const struct point *end = d->replicas->points + d->replicas->n_points;
    bool is_last = true;

    for (const struct point *p = repaired + 1; p < end; p++) {
        if (!vi_id_equal(&p->is.replica, &repaired->is.replica) || !p->label.name[0] ||
            p->is.is_damaged)
            continue;

        struct point_label label = p->label;
        label.is_suspect = true;
        label.is_held |= is_last;
        label.is_disputed |= is_last;
        if (!p->label.is_suspect && !notes_know_more(p))
            (void)points_relabel(d, p, &label);
        is_last = false;
    }
}

void points_reload(struct daemon *d, struct point *p)
{
    load_label(d, p);
    note_replica(d, p);
}

static bool lists(const struct disk_point *listed, unsigned n, const struct vi_id *id)
{
    for (unsigned i = 0; i < n; i++)
        if (vi_id_equal(&listed[i].id, id))
            return true;
    return false;
}

static bool is_covered(const struct point *p, const struct vi_id *replica)
{
    return vi_id_is_zero(replica) || vi_id_equal(&p->is.replica, replica);
}

/* Takes the points out that a list replaces. A round that goes on with an unfinished point gives it
 * another id. */
static void drop_covered(struct daemon *d, const struct vi_id *replica,
                         const struct disk_point *listed, unsigned n)
{
    struct replicas *all = d->replicas;
    unsigned kept = 0;

    for (unsigned i = 0; i < all->n_points; i++) {
        const struct point *p = &all->points[i];

        if (!is_covered(p, replica) && kept++ != i)
            all->points[kept - 1] = *p;
        else if (is_covered(p, replica) && !p->is.is_whole && !lists(listed, n, &p->is.id))
            (void)daemon_store_delete(d, STORE_POINT, &p->is.id);
    }
    all->n_points = kept;
}

/* replica: whose points the list has; zero: it has all. */
static int take_list(struct daemon *d, const struct vi_id *replica, const struct disk_point *listed,
                     unsigned n)
{
    struct replicas *all = d->replicas;
    size_t stay = vi_id_is_zero(replica) ? 0 : all->n_points;
    struct point *fresh = calloc(n + 1, sizeof *fresh);
    struct point *larger =
        fresh ? reallocarray(all->points, MAX(all->n_points, stay + n) + 1, sizeof *larger) : NULL;

    if (!larger) {
        free(fresh);
        return VI_ENOMEM;
    }
    all->points = larger;

    for (unsigned i = 0; i < n; i++) {
        const struct point *known = points_find(d, &listed[i].id);

        if (known)
            fresh[i] = *known;
        fresh[i].is = listed[i];
        if (listed[i].is_whole && !fresh[i].label.name[0])
            load_label(d, &fresh[i]);
        note_replica(d, &fresh[i]);
    }

    drop_covered(d, replica, listed, n);
    n = MIN(n, POINTS_MAX - all->n_points); /* others may have been removed, and not listed yet */
    memcpy(all->points + all->n_points, fresh, n * sizeof *fresh);
    all->n_points += n;
    free(fresh);

    for (unsigned i = all->n_points - n; i < all->n_points; i++)
        if (all->points[i].is.figures.repaired)
            mark_points_before(d, &all->points[i]);
    return 0;
}

void points_settle(struct daemon *d)
{
    if (d->replicas->are_listed || !d->replicas->has_list || notes_are_unread(d))
        return;

    d->replicas->are_listed = true;
    delete_stray_rows(d);
    for (struct replication *r = NULL; (r = replicas_next(d, r));)
        replication_reschedule(d, r);
}

struct listing {
    struct daemon *d;
    struct vi_id replica; /* zero: all */
    points_listed *then;
    void *arg;
};

static void on_list(void *listing, int err, const char *detail, const struct disk_point *points,
                    unsigned n)
{
    const struct listing l = *(struct listing *)listing;
    struct replicas *all = l.d->replicas;
    bool is_whole = vi_id_is_zero(&l.replica);
    (void)detail;

    free(listing);
    if (!err)
        err = take_list(l.d, &l.replica, points, n);
    if (!err) {
        all->has_list |= is_whole;
        all->notes.may_be_due = true;
        points_settle(l.d);
        prune_consider(l.d, is_whole ? NULL : &l.replica);
    }

    all->may_prune &= !err;
    if (err || is_whole)
        all->list_at = daemon_now() + (err ? LIST_RETRY : LIST_EVERY);
    if (l.then)
        l.then(l.d, l.arg, err);
}

void points_list_of(struct daemon *d, const struct vi_id *replica, points_listed *then, void *arg)
{
    struct disks *agent = host_disks(d)->ops;
    struct listing *l = malloc(sizeof *l);
    bool is_whole = vi_id_is_zero(replica);

    if (!l) {
        if (then)
            then(d, arg, VI_ENOMEM);
        return;
    }

    *l = (struct listing){d, *replica, then, arg};
    if (is_whole)
        d->replicas->list_at = VI_NEVER;
    int err = is_whole ? agent->ops->points(agent, on_list, l)
                       : agent->ops->points_of(agent, replica, on_list, l);
    if (err)
        on_list(l, err, "", NULL, 0);
}

void points_list(struct daemon *d, points_listed *then, void *arg)
{
    points_list_of(d, &(struct vi_id){0}, then, arg);
}
