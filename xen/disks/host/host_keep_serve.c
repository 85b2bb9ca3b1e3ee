/* The standby's side. See host_keep.h. */
#include "peer/base/log.h"
#include "xen/disks/copy/keep.h"
#include "xen/disks/host/host_internal.h"
#include "xen/disks/store/store_history.h"

/* Long enough for the drafts of some other disks, which come at the same time. */
#define TURN_WAIT (5 * VI_SEC)

static void keep_drop_draft(struct disk_way *w)
{
    if (w->keeps.draft.snap.name[0])
        disk_snaps_abandon(w->host->store, &w->keeps.draft, 1);
    w->keeps.draft = (struct snap_draft){0};
}

static void log_failure(const struct disk_way *w, const struct disk_snap *snap, const char *why)
{
    vi_log(VI_LOG_WARN, "disk", "the standby copy of %s doesn't get the snapshot %s: %s", w->name,
           snap->name, why);
}

static bool take_draft(struct disk_way *w, const struct disk_snap *snap)
{
    char why[DISK_WHY];

    keep_drop_draft(w);
    w->keeps.draft.snap = *snap;
    if (!disk_history_draft(w->host->store, &w->keeps.draft, why, sizeof why))
        return true;

    log_failure(w, snap, why);
    keep_drop_draft(w);
    return false;
}

static bool keep_one(struct disk_way *w, const struct disk_snap *snap, bool draft_counts)
{
    struct disk_store *s = w->host->store;
    struct keep_standby *k = &w->keeps;
    char why[DISK_WHY];

    if (k->n == SNAPS_A_DISK)
        return false;
    k->named[k->n++] = snap->id;

    if (draft_counts && k->draft.snap.name[0] && vi_id_equal(&k->draft.snap.id, &snap->id)) {
        k->draft.doubtful = disk_history_failures(s) != w->failures;
        if (disk_snaps_commit(s, &k->draft, 1, why, sizeof why))
            log_failure(w, snap, why);
        keep_drop_draft(w);
    }
    return disk_history_keep(s, snap);
}

static bool keep_no_more(struct disk_way *w, bool draft_counts)
{
    disk_snaps_keep_only(w->host->store, &w->id, w->keeps.named, w->keeps.n);
    w->keeps.n = 0;
    if (!draft_counts)
        keep_drop_draft(w);
    return true;
}

static bool must_stop(struct disk_way *w)
{
    pthread_mutex_lock(&w->host->lock);
    bool stop = w->stop;
    pthread_mutex_unlock(&w->host->lock);
    return stop;
}

/* The guest's writes and a failover wait for this thread. So it waits only once for a busy store.
 */
static bool take_turn(struct disk_way *w)
{
    const vi_time until = vi_clock_boottime() + (w->keeps.is_busy ? 0 : TURN_WAIT);

    while (!disk_turn_try_for(w->host, &w->id))
        if (must_stop(w) || (w->keeps.caught_up && vi_clock_boottime() >= until))
            return false;
    return true;
}

/* The source names all snapshots again when its KEEP_NO_MORE gets a no. */
static void skip(struct disk_way *w, const struct keep_question *q)
{
    struct keep_standby *k = &w->keeps;

    if (q->verb == KEEP_DRAFT) {
        k->draft.snap.id = (struct vi_id){0}; /* an earlier draft must not count as this one */
        log_failure(w, &q->snap, "this host is busy with other disks");
        return;
    }
    k->missed_one = q->verb == KEEP_ONE;
    k->n = 0;
}

bool keep_answer(void *way, const struct keep_question *q)
{
    struct disk_way *w = way;
    struct disk_snap snap = q->snap;
    bool yes = false;

    /* The other host has no say about other disks. */
    snap.disk = w->id;
    snap.by = w->handover;

    w->keeps.has_former = false;
    w->keeps.is_busy = w->keeps.missed_one || !take_turn(w);
    if (w->keeps.is_busy) {
        skip(w, q);
        return false;
    }

    switch (q->verb) {
    case KEEP_DRAFT: yes = take_draft(w, &snap); break;
    case KEEP_ONE: yes = keep_one(w, &snap, q->draft_counts); break;
    case KEEP_NO_MORE: yes = keep_no_more(w, q->draft_counts); break;
    }
    disk_turn_end(w->host);
    return yes;
}

void keep_drop_former(struct disk_way *w)
{
    if (w->keeps.caught_up && w->keeps.has_former)
        disk_snaps_keep_only(w->host->store, &w->id, NULL, 0);
    w->keeps.has_former = false;
}

/* A source that has named none by now has none. */
void keep_caught_up(struct disk_way *w)
{
    w->keeps.caught_up = true;
    if (w->keeps.has_former && take_turn(w)) {
        keep_drop_former(w);
        disk_turn_end(w->host);
    }
}

static void abandon_work(struct disk_job *j)
{
    disk_store_abandon(j->host->store, &j->record);
}

/* The job names no disk, so that a failover passes it. Without a job, the draft goes when the store
 * opens again. */
void keep_drop_draft_later(struct disk_way *w)
{
    if (!w->keeps.draft.snap.name[0])
        return;

    int err;
    struct disk_job *j = disk_job_new(w->host, hv_ignore, NULL, &err);
    if (j) {
        j->record = w->keeps.draft.bytes;
        disk_job_submit(j, abandon_work, NULL);
    }
    w->keeps.draft = (struct snap_draft){0};
}
