/* The side of the guest's host. See host_keep.h.
 *
 * Only a mirror's thread talks to the standby. It must never wait for the store, or the standby
 * would seem silent. So the store's thread hands it all that it needs. */
#include <time.h>

#include "xen/disks/copy/keep.h"
#include "xen/disks/host/host_internal.h"

#define DRAFT_WAIT   (3 * VI_SEC) /* well below FREEZE_MS */
#define HURRIED_WAIT (250 * VI_MSEC)
#define TOLD_WAIT    (10 * VI_SEC)
#define TELL_AGAIN   (2 * VI_SEC)

/* ---- with the host's lock */

/* Mirrors may end meanwhile. False: the time is over. */
static bool await_news(struct disk_host *h, const struct timespec *until)
{
    return !pthread_cond_clockwait(&h->kept, &h->lock, CLOCK_MONOTONIC, until);
}

static struct disk_way *holder_of(const struct disk_host *h, const struct vi_id *disk)
{
    for (struct disk_way *w = h->keepers; w; w = w->keep.next)
        if (w->keep.holds && vi_id_equal(&w->id, disk))
            return w;
    return NULL;
}

static void wake(struct disk_way *w)
{
    w->written = true;
    pthread_cond_signal(&w->wake);
}

static void list_snapshots(struct disk_way *w)
{
    const struct disk_snap *snap;

    w->keep.n = 0;
    for (unsigned i = 0; (snap = disk_snap_at(w->host->store, i)) && w->keep.n < SNAPS_A_DISK; i++)
        if (snap->name[0] && vi_id_equal(&snap->disk, &w->id))
            w->keep.snaps[w->keep.n++] = *snap;
}

/* ---- other threads than the mirror's */

void keep_begin(struct disk_way *w)
{
    struct disk_host *h = w->host;

    pthread_mutex_lock(&h->lock);
    list_snapshots(w);
    w->keep.changes = w->keep.n > 0;
    w->keep.next = h->keepers;
    h->keepers = w;
    pthread_mutex_unlock(&h->lock);
}

void keep_end(struct disk_way *w)
{
    struct disk_host *h = w->host;
    struct disk_way **p = &h->keepers;

    pthread_mutex_lock(&h->lock);
    while (*p && *p != w)
        p = &(*p)->keep.next;
    if (*p)
        *p = w->keep.next;
    pthread_cond_broadcast(&h->kept);
    pthread_mutex_unlock(&h->lock);
}

void keep_draft(struct disk_host *h, const struct disk_snap *snap, bool *hurries)
{
    const struct timespec until =
        disk_deadline(CLOCK_MONOTONIC, *hurries ? HURRIED_WAIT : DRAFT_WAIT);

    pthread_mutex_lock(&h->lock);
    struct disk_way *w = holder_of(h, &snap->disk);
    if (w) {
        w->keep.draft = *snap;
        w->keep.draft_is = DRAFT_DUE;
        w->keep.draft_is_open = true;
        wake(w);
    }

    for (bool in_time = true; in_time && w && w->keep.draft_is == DRAFT_DUE;) {
        in_time = await_news(h, &until);
        *hurries |= !in_time;
        w = holder_of(h, &snap->disk);
    }

    /* The guest goes on now, so a question that is still on its way may come after new writes. */
    if (w)
        w->keep.draft_is = w->keep.draft_is == DRAFT_SENT ? DRAFT_COUNTS : DRAFT_NONE;
    pthread_mutex_unlock(&h->lock);
}

void keep_changed(struct disk_host *h, const struct vi_id *disk, const struct vi_id *id)
{
    pthread_mutex_lock(&h->lock);
    for (struct disk_way *w = h->keepers; w; w = w->keep.next) {
        if (!vi_id_equal(&w->id, disk))
            continue;
        if (vi_id_equal(&w->keep.draft.id, id))
            w->keep.draft_is_open = false;
        list_snapshots(w);
        w->keep.changes++;
        wake(w);
    }
    pthread_mutex_unlock(&h->lock);
}

unsigned keep_count(struct disk_host *h, const struct vi_id *disk)
{
    pthread_mutex_lock(&h->lock);
    const struct disk_way *w = holder_of(h, disk);
    unsigned kept = w ? w->keep.kept : 0;
    pthread_mutex_unlock(&h->lock);
    return kept;
}

static bool all_have_heard(const struct disk_host *h, const struct snap_order *o)
{
    for (unsigned i = 0; i < o->n; i++) {
        const struct disk_way *w = holder_of(h, &o->part[i].disk);
        if (w && w->keep.told != w->keep.changes)
            return false;
    }
    return true;
}

void keep_await(struct disk_host *h, const struct snap_order *o)
{
    const struct timespec until = disk_deadline(CLOCK_MONOTONIC, TOLD_WAIT);

    pthread_mutex_lock(&h->lock);
    while (!all_have_heard(h, o) && await_news(h, &until))
        ;
    pthread_mutex_unlock(&h->lock);
}

/* ---- the mirror's thread */

void keep_holds(struct disk_way *w)
{
    pthread_mutex_lock(&w->host->lock);
    w->keep.holds = true;
    pthread_mutex_unlock(&w->host->lock);
}

/* Sets k->kept and k->again_at. */
static void name_all(struct disk_copy *copy, struct keep_source *k)
{
    const struct keep_question no_more = {KEEP_NO_MORE, .draft_counts = k->draft_is_open};

    k->kept = 0;
    for (const struct disk_snap *snap = k->snaps; snap < k->snaps + k->n; snap++) {
        bool is_drafted = k->draft_is == DRAFT_COUNTS && vi_id_equal(&snap->id, &k->draft.id);
        k->kept += disk_copy_ask(copy, &(struct keep_question){KEEP_ONE, is_drafted, *snap});
    }
    k->again_at = disk_copy_ask(copy, &no_more) ? 0 : vi_clock_boottime() + TELL_AGAIN;
}

void keep_tend(struct disk_way *w)
{
    struct disk_host *h = w->host;

    pthread_mutex_lock(&h->lock);
    struct keep_source k = w->keep;
    pthread_mutex_unlock(&h->lock);

    bool drafts = k.draft_is == DRAFT_DUE;
    bool repeats = k.again_at && !drafts && vi_clock_boottime() >= k.again_at;
    bool names = k.told != k.changes || repeats;
    if (!names && !drafts)
        return;

    if (names)
        name_all(w->copy, &k);
    bool sent =
        drafts && disk_copy_ask(w->copy, &(struct keep_question){KEEP_DRAFT, .snap = k.draft});

    pthread_mutex_lock(&h->lock);
    w->keep.told = k.changes;
    w->keep.kept = k.kept;
    w->keep.again_at = k.again_at;
    if (drafts && w->keep.draft_is == DRAFT_DUE && vi_id_equal(&w->keep.draft.id, &k.draft.id))
        w->keep.draft_is = sent ? DRAFT_SENT : DRAFT_NONE;
    pthread_cond_broadcast(&h->kept);
    pthread_mutex_unlock(&h->lock);
}
