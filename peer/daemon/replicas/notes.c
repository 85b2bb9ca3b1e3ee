/* Keeps a copy of each point's description in the pool, where it outlives the system disk. Of the
 * store's and the pool's, the one with more edits counts.
 *
 * So the same turn gives a point its note, and a host that was
 * reinstalled or restored its descriptions and its schedules. */
#include <stdio.h>
#include <string.h>

#include "peer/daemon/replicas/internal.h"

#define AGAIN VI_MIN

/* 0: the store has none. */
static uint32_t stored_revision(const struct point *p)
{
    return p->label.name[0] ? p->label.edits + 1 : 0;
}

bool notes_know_more(const struct point *p)
{
    return p->is.is_whole && p->is.note_revision > stored_revision(p);
}

static bool is_to_be_read(const struct point *p, vi_time now)
{
    return notes_know_more(p) && now >= p->note_again;
}

static bool is_to_be_written(const struct daemon *d, const struct point *p, vi_time now)
{
    if (p->is.note_revision >= stored_revision(p) || p->is.is_damaged || now < p->note_again)
        return false;

    const struct replication *of = replicas_of_env(d, &p->is.env);
    return of && !of->is.is_removed;
}

bool notes_are_unread(const struct daemon *d)
{
    for (unsigned i = 0; i < d->replicas->n_points; i++)
        if (is_to_be_read(&d->replicas->points[i], daemon_now()))
            return true;
    return false;
}

bool notes_are_due(const struct daemon *d)
{
    return d->replicas->notes.may_be_due;
}

const char *replicas_note_problem(const struct daemon *d)
{
    return d->replicas->notes.problem[0] ? d->replicas->notes.problem : NULL;
}

/* p is NULL if the point is gone. */
static void conclude(struct daemon *d, struct point *p, int err, const char *detail)
{
    struct notes *n = &d->replicas->notes;

    n->point = (struct vi_id){0};
    if (p)
        p->note_again = err ? daemon_now() + AGAIN : 0;
    if (p && err && err != VI_ENOTFOUND && err != VI_ECANCELED)
        snprintf(n->problem, sizeof n->problem, "%s", detail[0] ? detail : vi_strerror(err));
}

/* ---- writing ---- */

static void on_written(void *daemon, int err, const char *detail)
{
    struct daemon *d = daemon;
    struct point *p = points_find(d, &d->replicas->notes.point);

    if (p && !err)
        p->is.note_revision = d->replicas->notes.revision;
    conclude(d, p, err, detail);
}

static void write_note(struct daemon *d, const struct point *p)
{
    struct disks *agent = host_disks(d)->ops;
    struct point_note note = {.point = p->is.id, .revision = stored_revision(p)};
    struct noted_point is = {.of = replicas_of_env(d, &p->is.env)->is};

    is.of.n_gone = is.of.n_lacking = 0;
    d->replicas->notes.revision = note.revision;

    int err = points_read_row(d, &p->is.id, &is.row);
    if (!err) {
        note.len =
            (unsigned)codec_encode_fitting(&noted_point_codec, &is, note.bytes, sizeof note.bytes);
        err = agent->ops->write_note(agent, &note, on_written, d);
    }
    if (err)
        on_written(d, err, "");
}

/* ---- reading ---- */

/* Its rounds would prune points, so they wait for an operator. The newest point comes first, and
 * has the latest settings. */
static int take_schedule(struct daemon *d, struct replication_record *is)
{
    if (replicas_of_env(d, &is->env))
        return 0;
    if (store_count(d->store, STORE_REPLICATION) >= REPLICATIONS_MAX)
        return VI_EFULL;

    is->is_stopped = is->is_found = true;
    if (!replication_put(d, is))
        return VI_EIO;
    daemon_record(d, EVENT_OF_ENV, is->name, "restore points of %s were found in `disk-pool`",
                  is->name);
    return 0;
}

static int take_note(struct daemon *d, struct point *p, const struct point_note *note)
{
    struct noted_point is;
    struct manifest m;

    int err = noted_point_decode(&is, &p->is.env, note->bytes, note->len);
    if (!err)
        err = manifest_decode(&m, is.row.description.manifest, strlen(is.row.description.manifest));
    if (err)
        return err;
    if (!vi_id_equal(&m.guest.uuid, &is.row.label.guest.uuid) || m.disks.n != p->is.n ||
        is.row.label.edits + 1 != p->is.note_revision)
        return VI_EPROTO;

    if ((err = take_schedule(d, &is.of)) || (err = points_store_row(d, &p->is.id, &is.row)))
        return err;
    points_reload(d, p);
    return 0;
}

static void on_read(void *daemon, int err, const char *detail, const struct point_note *note)
{
    struct daemon *d = daemon;
    struct point *p = points_find(d, &d->replicas->notes.point);

    if (p && !err && (err = take_note(d, p, note)) != 0)
        detail = "the description of a point in `disk-pool` can't be used, so it isn't listed";
    conclude(d, p, err, detail);
    prune_consider(d, NULL);
}

static void read_note(struct daemon *d, const struct point *p)
{
    struct disks *agent = host_disks(d)->ops;
    int err = agent->ops->read_note(agent, &p->is.id, on_read, d);

    if (err)
        on_read(d, err, "", NULL);
}

/* ---- the turn ---- */

void notes_turn(struct daemon *d, vi_time now)
{
    struct notes *n = &d->replicas->notes;
    const struct point *unwritten = NULL;
    bool has_failed = false;

    if (!notes_are_due(d) || !vi_id_is_zero(&n->point))
        return;

    for (unsigned i = 0; i < d->replicas->n_points; i++) {
        const struct point *p = &d->replicas->points[i];

        if (is_to_be_read(p, now)) {
            n->point = p->is.id;
            read_note(d, p);
            return;
        }
        if (!unwritten && is_to_be_written(d, p, now))
            unwritten = p;
        has_failed |= p->note_again != 0;
    }

    if (unwritten) {
        n->point = unwritten->is.id;
        write_note(d, unwritten);
        return;
    }
    n->may_be_due = false;
    if (!has_failed)
        n->problem[0] = '\0';
}
