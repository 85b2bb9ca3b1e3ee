/* The standby's side. See host_keep.h. */
#include "peer/base/log.h"
#include "xen/disks/copy/keep.h"
#include "xen/disks/host/host_internal.h"
#include "xen/disks/store/store_history.h"

void keep_drop_draft(struct disk_way *w)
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
    w->keeps.has_former = false;
    if (!draft_counts)
        keep_drop_draft(w);
    return true;
}

bool keep_answer(void *way, const struct keep_question *q)
{
    struct disk_way *w = way;
    struct disk_snap snap = q->snap;
    bool yes = false;

    /* The other host has no say about other disks. */
    snap.disk = w->id;
    snap.by = w->handover;

    disk_turn_begin_for(w->host, &w->id);
    switch (q->verb) {
    case KEEP_DRAFT: yes = take_draft(w, &snap); break;
    case KEEP_ONE: yes = keep_one(w, &snap, q->draft_counts); break;
    case KEEP_NO_MORE: yes = keep_no_more(w, q->draft_counts); break;
    }
    disk_turn_end(w->host);
    return yes;
}

/* A source that has named none by now has none, or is of an earlier release. */
void keep_caught_up(struct disk_way *w)
{
    if (w->keeps.has_former)
        (void)keep_answer(w, &(struct keep_question){.verb = KEEP_NO_MORE});
}
