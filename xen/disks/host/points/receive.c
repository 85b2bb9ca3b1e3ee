/* The receiver's end of a round. For each disk it compares what has changed at either host since
 * their common base, and then the part that is due for verification. If that part differs, the
 * whole disk is verified.
 *
 * A round that fails leaves its unfinished point to the next one, unless space is lacking. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "xen/disks/host/points/points.h"
#include "xen/disks/store/store_history.h"

#define CHUNK_SECTORS (ROUND_CHUNK / DISK_SECTOR)
#define ROUNDS_MOST   (2 * POINT_ROUNDS_MAX) /* some may be ending */

/* The points that a disk can build on. None is removed during its replica's round. */
struct bases {
    unsigned n;
    struct vi_id id[ROUND_BASES_MAX];
    struct point_volume volume[ROUND_BASES_MAX];
    struct point_volume origin; /* the one before the unfinished volume */
    bool equals_origin;         /* or zeros, if there is none */
};

struct round_target {
    struct round_target *next;
    struct point_order order;
    struct disk_set set;
    struct round_line line;
    struct store_point *point;
    struct bases bases[BACKUP_DISKS_MAX];
    struct disk_point result; /* what the record gets at its commit */
    unsigned failures;        /* disk_history_failures() when it began */
    _Atomic uint64_t done, to_do;
};

/* ---- in the store's thread */

static void find_bases(const struct disk_store *s, struct point_volume v, struct bases *b)
{
    const struct point_disk *unfinished = &v.point->is.disk[v.place];

    b->origin = disk_point_before(v);
    b->equals_origin = !unfinished->is_estimate;
    while (b->n < ROUND_BASES_MAX && (v = disk_point_before(v)).point) {
        const struct point_disk *k = &v.point->is.disk[v.place];

        if (!vi_id_is_zero(&k->base) && k->sectors <= unfinished->sectors &&
            disk_point_check(s, v) == POINT_SOUND) {
            b->id[b->n] = k->base;
            b->volume[b->n++] = v;
        }
        if (v.point->is.figures.repaired) /* the earlier ones have the damage */
            break;
    }
}

static void begin(struct disk_job *j)
{
    struct round_target *t = j->target;
    struct disk_store *s = j->host->store;

    t->failures = disk_history_failures(s);
    if ((j->err = disk_point_begin(s, &t->order, &t->set, &t->point, j->why, DISK_WHY)) != 0)
        return;

    t->result = t->point->is;
    t->result.way = POINT_BY_CHANGES;
    t->result.figures = (struct point_figures){.repaired = t->point->is.figures.repaired};
    for (unsigned i = 0; i < t->set.n; i++)
        find_bases(s, (struct point_volume){t->point, i}, &t->bases[i]);
}

/* ---- one disk */

/* The ranges must rise, so they come to an end. */
static bool hear_changes(struct round_line *l, struct marks *m)
{
    const struct round_record *r = &l->heard;

    for (uint64_t end = 0; round_hear(l); end = r->offset + r->length) {
        if (r->kind == ROUND_DISK)
            return true;
        if (r->kind != ROUND_CHANGED || r->offset < end)
            return round_is_out_of_order(l);
        round_mark(m, (struct disk_range){r->offset / DISK_SECTOR, r->length / DISK_SECTOR});
    }
    return false;
}

/* False: all is marked. */
static bool mark_own_changes(struct round_target *t, unsigned i, struct point_volume base,
                             struct marks *m)
{
    const struct disk_store *s = t->line.job->host->store;
    const struct disk_file volume = disk_point_path(s, (struct point_volume){t->point, i});

    if (t->bases[i].equals_origin && base.point == t->bases[i].origin.point)
        return true;
    if (!base.point)
        return round_mark_changes(&t->line, m, NULL, volume.path);
    return round_mark_changes(&t->line, m, disk_point_path(s, base).path, volume.path);
}

static bool find_changes(struct round_target *t, unsigned i, struct marks *m)
{
    struct round_line *l = &t->line;
    const struct bases *b = &t->bases[i];

    if (!round_say(l, (struct round_record){.kind = ROUND_BASES, .length = b->n}, b->id) ||
        !hear_changes(l, m))
        return false;

    uint64_t number = l->heard.offset;
    enum point_way way = l->heard.way;
    if (number > b->n || (!number && way <= POINT_FIRST))
        return round_is_out_of_order(l);

    if (way == POINT_NO_BASE && !b->origin.point)
        way = POINT_FIRST;
    if (!mark_own_changes(t, i, number ? b->volume[number - 1] : (struct point_volume){0}, m))
        way = POINT_NO_DELTA;
    t->result.way = MAX(t->result.way, way);
    t->result.disk[i].sector_size = l->heard.length;
    return true;
}

static bool pull(struct round_target *t, struct pull *p, struct marks *m)
{
    t->to_do += m->n * DISK_REGION;
    return pull_marked(p, m);
}

static bool pull_changes(struct round_target *t, struct pull *p, bool *has_base)
{
    uint64_t bytes_before = t->line.bytes;
    struct marks changed;

    if (!marks_init(&changed, t->line.sectors))
        return disk_job_fail(t->line.job, VI_ENOMEM, "out of memory");

    bool well = find_changes(t, p->volume.place, &changed);
    *has_base = t->line.heard.offset != 0;
    well = well && pull(t, p, &changed);
    marks_free(&changed);

    t->result.figures.compared += p->compared;
    t->result.figures.sent += t->line.bytes - bytes_before;
    return well;
}

static bool verify_range(struct round_target *t, struct pull *p, struct disk_range r)
{
    struct marks part;

    if (!marks_init(&part, t->line.sectors))
        return disk_job_fail(t->line.job, VI_ENOMEM, "out of memory");

    round_mark(&part, r);
    bool well = pull(t, p, &part);
    marks_free(&part);

    t->result.figures.verified += p->compared;
    t->result.figures.repaired += p->differed;
    return well;
}

/* No list of changes shows what a drive has damaged. */
static bool verify(struct round_target *t, struct pull *p)
{
    struct point_disk *k = &t->result.disk[p->volume.place];
    const struct disk_range all = {0, k->sectors};

    if (t->order.verify_parts <= 1)
        return verify_range(t, p, all);

    const struct disk_range part = {
        .first = k->verified_to < k->sectors ? k->verified_to : 0,
        .sectors = roundup(howmany(k->sectors, t->order.verify_parts), CHUNK_SECTORS)};
    k->verified_to = MIN(part.first + part.sectors, k->sectors);
    return verify_range(t, p, part) && (!p->differed || verify_range(t, p, all));
}

/* Without a base, all data have just been compared. */
static bool receive_disk(struct round_target *t, unsigned i)
{
    struct pull p = {
        .line = &t->line, .volume = {t->point, i}, .quota = t->order.quota, .done = &t->done};
    bool has_base = false;

    t->line.sectors = t->set.disk[i].sectors;
    bool well = pull_open(&p) && pull_changes(t, &p, &has_base) && (!has_base || verify(t, &p));
    pull_close(&p);
    return well && round_say(&t->line, (struct round_record){.kind = ROUND_NEXT}, NULL);
}

/* ---- the round */

static bool receive_disks(struct round_target *t)
{
    struct round_line *l = &t->line;
    uint8_t key[DISK_KEY];

    randombytes_buf(key, sizeof key);
    bool well =
        round_use_key(l, key) && round_say(l, (struct round_record){.kind = ROUND_KEY}, key);
    for (unsigned i = 0; well && i < t->set.n; i++)
        well = receive_disk(t, i);
    return well && round_expect(l, ROUND_WHOLE);
}

static int commit(struct round_target *t, struct disk_store *s, char *why, size_t cap)
{
    for (unsigned i = 0; i < t->set.n; i++) {
        struct point_disk *k = &t->result.disk[i];

        memcpy(&k->base, t->line.brought, sizeof k->base);
        k->used = t->point->is.disk[i].used;
    }
    t->point->is = t->result;
    return disk_point_commit(s, t->point, disk_history_failures(s) != t->failures, why, cap);
}

/* The next round goes on with the repaired blocks, and so can't find that damage again. */
static void remember_repairs(struct round_target *t, const struct disk_store *s)
{
    t->point->is.figures.repaired = t->result.figures.repaired;
    (void)disk_point_save(s, t->point);
}

static void conclude(struct disk_job *j, bool is_whole)
{
    struct round_target *t = j->target;
    struct disk_store *s = j->host->store;
    char why[DISK_WHY];

    disk_turn_begin(j->host, NULL);
    if (is_whole)
        j->err = commit(t, s, j->why, DISK_WHY);
    else if (t->result.figures.repaired)
        remember_repairs(t, s);
    t->point->pins--;
    if (j->err == VI_EFULL || j->err == VI_EQUOTA)
        (void)disk_point_remove(s, t->point, why, sizeof why);
    disk_turn_end(j->host);
}

static void run(struct disk_job *j)
{
    struct round_target *t = j->target;

    points_measure(j->host, &t->order.replica);
    conclude(j, receive_disks(t));
    if (j->err)
        return;

    /* The point counts even if the source doesn't hear of it. */
    (void)round_say(&t->line, (struct round_record){.kind = ROUND_STORED}, NULL);
    j->err = 0;
    j->why[0] = '\0';
    points_measure(j->host, &t->order.replica);
}

/* ---- in the loop's thread */

static void ended(struct disk_job *j)
{
    struct round_target *t = j->target, **place = &j->host->targets;

    while (*place != t)
        place = &(*place)->next;
    *place = t->next;

    disk_job_done(j); /* first, so that the peer hears the reason before it sees the stream end */
    disk_hasher_clear(&t->line.hasher);
    close(t->line.fd);
    free(t);
}

static void begun(struct disk_job *j)
{
    if (j->err)
        ended(j);
    else
        disk_job_apart(j, run, ended);
}

static bool has_place(const struct disk_host *h)
{
    unsigned n = 0;

    for (const struct round_target *t = h->targets; t; t = t->next)
        n++;
    return n < ROUNDS_MOST;
}

int round_receive(struct disk_host *h, const struct point_order *o, const struct disk_set *set,
                  int fd, disks_progress *progress, hv_done *done, void *arg)
{
    int err = VI_EAGAIN;
    struct round_target *t = has_place(h) ? calloc(1, sizeof *t) : NULL;
    struct disk_job *j = t ? disk_job_new(h, done, arg, &err) : NULL;

    if (!j) {
        free(t);
        close(fd);
        return err;
    }

    t->order = *o;
    t->set = *set;
    t->line.job = j;
    t->line.fd = fd;
    t->next = h->targets;
    h->targets = j->target = t;
    j->progress = progress;
    disk_job_submit(j, begin, begun);
    return 0;
}

void rounds_report_progress(struct disk_host *h)
{
    for (struct round_target *t = h->targets; t; t = t->next) {
        uint64_t done = t->done, to_do = t->to_do;

        if (to_do)
            t->line.job->progress(t->line.job->arg, done, to_do, to_do);
    }
}
