/* The source's end of a round. It has a backup's snapshots, and tells what differs from the
 * receiver's newest point.
 *
 * Thin snapshots become the next base. The former base stays until the receiver has stored its
 * point, so a round that fails leaves the next one as little to read. */
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "peer/base/log.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/zeros.h"
#include "xen/disks/store/points/store_bases.h"
#include "xen/disks/store/store_history.h"

void round_prepare(struct disk_set_work *w)
{
    const struct disk_store *s = w->job->host->store;
    struct round_source *r = w->round;

    r->is_pooled = true;
    r->failures = disk_history_failures(s);
    for (unsigned i = 0; i < w->set.n; i++) {
        const struct disk_record *copy = disk_store_find(s, &w->set.disk[i].id);
        struct disk_snap *snap = &w->drafts[i].snap;

        r->is_pooled &= copy && disk_store_is_pooled(s, copy);
        snap->id = w->drafts[0].snap.id;
        snap->guest = r->receiver;
        snap->guests = SNAP_FOR_RECEIVER;
    }
}

/* ---- what has changed */

/* Pins the first of the receiver's bases that is here. Returns its number from 1, or 0. */
static unsigned choose_base(struct disk_set_work *w, const struct round_line *l, unsigned i,
                            struct history_pin *base)
{
    struct disk_host *h = w->job->host;
    const struct vi_id *disk = &w->set.disk[i].id;
    char why[DISK_WHY];
    size_t n = 0;

    disk_turn_begin(h, NULL);
    while (base->fd < 0 && n < l->heard.length) {
        struct vi_id id;
        memcpy(&id, l->brought + n++ * VI_ID_SIZE, sizeof id);

        const struct disk_snap *snap = disk_base_find(h->store, disk, &w->round->receiver, &id);
        if (snap && !disk_snap_path(h->store, snap, base->path, why, sizeof why)) {
            base->snap = *snap;
            base->fd = open(base->path, O_RDONLY | O_CLOEXEC);
        }
    }
    disk_bases_keep_only(h->store, disk, &w->round->receiver, &base->snap.id);
    disk_turn_end(h);
    return base->fd < 0 ? 0 : (unsigned)n;
}

/* Volumes are rounded up, so what a disk has gained may have been in its base's volume. */
static void mark_growth(const struct round_line *l, struct marks *m, const struct history_pin *base)
{
    uint64_t first = base->snap.sectors, end;

    if (disk_sectors(base->path, &end))
        end = l->sectors;
    if (first < MIN(end, l->sectors))
        round_mark(m, (struct disk_range){first, end - first});
}

static void mark_by_pool(struct disk_set_work *w, struct round_line *l, unsigned i, struct marks *m,
                         struct round_record *disk)
{
    struct history_pin base = {.fd = -1};

    disk->offset = choose_base(w, l, i, &base);
    disk->way = disk->offset ? POINT_BY_CHANGES : POINT_NO_BASE;
    if (!round_mark_changes(l, m, disk->offset ? base.path : NULL, w->saving[i].snapshot.room))
        disk->way = POINT_NO_DELTA;

    if (base.fd >= 0) {
        mark_growth(l, m, &base);
        close(base.fd);
    }
}

/* What is a hole now was one at the instant, because nothing is discarded under a snapshot. */
static void mark_all_but_holes(const struct round_line *l, struct marks *m, int file)
{
    uint64_t size = l->sectors * DISK_SECTOR;

    for (uint64_t at = 0; (at += zeros_hole_at(file, at)) < size; at += ROUND_PIECE)
        round_mark(m, (struct disk_range){at / DISK_SECTOR, ROUND_PIECE / DISK_SECTOR});
}

static bool tell_changes(struct disk_set_work *w, struct round_line *l, unsigned i)
{
    struct round_record range = {.kind = ROUND_CHANGED};
    struct round_record disk = {.kind = ROUND_DISK,
                                .length = w->saving[i].sector_size,
                                .way = w->round->is_pooled ? POINT_NO_SNAPSHOT : POINT_NO_POOL};
    struct marks changed;
    bool well = true;

    if (!marks_init(&changed, l->sectors))
        return disk_job_fail(l->job, VI_ENOMEM, "out of memory");

    if (w->thin)
        mark_by_pool(w, l, i, &changed, &disk);
    else
        mark_all_but_holes(l, &changed, w->saving[i].file);

    while (well && round_take_range(l, &changed, ROUND_RANGE_MAX, &range))
        well = round_say(l, range, NULL);
    marks_free(&changed);
    return well && round_say(l, disk, NULL);
}

/* ---- the data */

static bool answer(struct disk_set_work *w, struct round_line *l, unsigned i)
{
    struct round_record r = l->heard;
    uint8_t states[ROUND_BLOCKS];

    if (r.kind != ROUND_HASHES && r.kind != ROUND_BLANK)
        return round_is_out_of_order(l);
    if (!backup_read(w, i, r.length, r.offset))
        return false;

    round_compare(&l->hasher, w->data, r.length, r.kind == ROUND_HASHES ? l->brought : NULL,
                  states);
    r.kind = ROUND_ANSWER;
    bool well = round_say(l, r, states);

    for (size_t at = 0, n; well && at < r.length; at += n) {
        n = round_run(states, r.length, at);
        if (states[at / DISK_BLOCK] == BLOCK_DATA)
            well = round_pass(l, true, w->data + at, n);
    }
    return well;
}

static bool send_disk(struct disk_set_work *w, struct round_line *l, unsigned i)
{
    l->sectors = w->set.disk[i].sectors;
    if (!round_expect(l, ROUND_BASES) || !tell_changes(w, l, i))
        return false;

    while (round_hear(l))
        if (l->heard.kind == ROUND_NEXT || !answer(w, l, i))
            break;
    return !w->job->err;
}

/* ---- the next base */

/* Returns its id, or zero if the guest has left or lost a disk meanwhile. */
static struct vi_id keep_as_base(struct disk_set_work *w)
{
    struct disk_host *h = w->job->host;
    char why[DISK_WHY];
    bool keeps = w->thin;

    disk_turn_begin(h, NULL);
    for (struct snap_draft *d = w->drafts; keeps && d < w->drafts + w->set.n; d++) {
        disk_bases_make_place(h->store, &d->snap.disk);
        d->doubtful = disk_history_failures(h->store) != w->round->failures;

        const struct disk_record *copy = disk_store_find(h->store, &d->snap.disk);
        keeps = copy && copy->kind == DISK_TRUE;
    }
    keeps = keeps && !disk_snaps_commit(h->store, w->drafts, w->set.n, why, sizeof why);
    disk_turn_end(h);
    return keeps ? w->drafts[0].snap.id : (struct vi_id){0};
}

/* A migration that has begun meanwhile takes the former one along. */
static void drop_former_base(struct disk_set_work *w, const struct vi_id *next)
{
    struct disk_host *h = w->job->host;

    disk_turn_begin(h, NULL);
    for (unsigned i = 0; i < w->set.n && !w->gives_way; i++)
        disk_bases_keep_only(h->store, &w->set.disk[i].id, &w->round->receiver, next);
    disk_turn_end(h);
}

/* ---- the round */

static bool may_wait(struct disk_job *j)
{
    return j->set->let_go || backup_may_go_on(j->set);
}

static void reach(struct disk_set_work *w, enum point_stage stage)
{
    w->round->stage = (int)stage;
    uv_async_send(&w->job->host->wake);
}

static bool send_disks(struct disk_set_work *w, struct round_line *l)
{
    w->is_detached = w->thin;
    reach(w, w->thin ? POINT_DETACHED : POINT_TAKEN);

    bool well = round_expect(l, ROUND_KEY) && round_use_key(l, l->brought);
    for (unsigned i = 0; well && i < w->set.n; i++)
        well = send_disk(w, l, i);
    return well && backup_was_of_one_instant(w);
}

static void tell_failure(struct round_line *l)
{
    const struct round_record r = {.kind = ROUND_FAILED,
                                   .offset = l->job->err == VI_EAGAIN,
                                   .length = (uint32_t)strnlen(l->job->why, BACKUP_TEXT_MAX)};

    if (!l->is_torn)
        (void)round_say(l, r, l->job->why);
}

void round_send(struct disk_job *j)
{
    struct disk_set_work *w = j->set;
    struct round_line l = {.job = w->job, .fd = w->fd, .may_wait = may_wait};
    bool is_whole = !w->job->err && send_disks(w, &l);
    const struct vi_id base = is_whole ? keep_as_base(w) : (struct vi_id){0};

    backup_end_snapshots(w);
    disk_hasher_clear(&l.hasher);
    if (!is_whole) {
        tell_failure(&l);
        return;
    }

    reach(w, POINT_DETACHED);
    if (round_say(&l, (struct round_record){.kind = ROUND_WHOLE}, &base) &&
        round_expect(&l, ROUND_STORED))
        drop_former_base(w, &base);
}
