/* See host_turns.h. */
#include "xen/disks/host/host_turns.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/assert.h"
#include "peer/base/text.h"
#include "xen/disks/host/host_set.h"
#include "xen/disks/kernel/stalled.h"

#define JOIN_LOOK (20 * VI_MSEC)

/* ---- who may pass */

static bool job_concerns(const struct disk_job *j, const struct vi_id *disk)
{
    for (unsigned i = 0; j->set && i < j->set->set.n; i++)
        if (vi_id_equal(&j->set->set.disk[i].id, disk))
            return true;
    return vi_id_equal(&j->id, disk) || (j->snaps && disk_snaps_concern(j->snaps, disk));
}

bool disk_turn_concerns(const struct disk_host *h, const struct vi_id *disk)
{
    const struct disk_turns *t = &h->turns;

    return vi_id_equal(&t->disk, disk) || (t->job && job_concerns(t->job, disk));
}

static bool is_named(const char *path, const char *subject)
{
    return !strcmp(path, subject) || vi_text_ending(path, subject);
}

/* Any holder may be removing a stale copy, setting a copy aside, or giving a true one its name. */
static bool is_left_alone(const struct disk_host *h, const struct vi_id *disk)
{
    const struct disk_record *r = disk_store_find(h->store, disk);
    const char *subject = h->turns.awaited->subject;

    if (!r || r->kind == DISK_OLD || (r->kind != DISK_TRUE && disk_is_misnamed(r)))
        return false;

    bool is_subject =
        is_named(disk_store_outside(h->store, r).path, subject) || is_named(r->home.path, subject);
    return !is_subject && !disk_turn_concerns(h, disk);
}

/* Call it with the host's lock. One disk's jobs keep their order. */
static bool may_pass(const struct disk_host *h, const struct disk_job *j)
{
    vi_time now = vi_clock_boottime();

    if (j->passes == PASSES_AS_LIST)
        return now - j->submitted >= TURN_LONG || now - h->turns.awaited->since >= TURN_LONG;
    if (j->passes == PASSES_NEVER || !is_left_alone(h, &j->id))
        return false;

    for (const struct disk_job *earlier = h->queue; earlier != j; earlier = earlier->next)
        if (job_concerns(earlier, &j->id))
            return false;
    return j->passes == PASSES_AT_ONCE || !disk_is_at_home(disk_store_find(h->store, &j->id));
}

/* ---- who can't pass, and must not wait */

/* Without a record here, its disk is yet to be made. */
static bool can_do_without_group(const struct disk_host *h, const struct disk_job *j)
{
    const struct awaited *command = h->turns.awaited;
    bool has_record = false;

    if (vi_id_is_zero(&j->id) && !j->set && !j->snaps) /* upkeep, and lists */
        return false;

    for (const struct disk_seen *d = h->seen; d < h->seen + h->n_seen; d++) {
        if (!job_concerns(j, &d->record.id))
            continue;
        if (disk_turn_concerns(h, &d->record.id) || stalled_may_concern(command, d->record.below) ||
            stalled_may_concern(command, d->volume.path))
            return false;
        has_record = true;
    }
    if (has_record)
        return true;

    const char *place = j->path[0] ? j->path : h->pool.name;
    return !stalled_may_concern(command, place) && !stalled_may_concern(command, j->wish);
}

static bool holds_others_up(struct disk_host *h)
{
    bool does = false;

    if (vi_clock_boottime() - h->turns.awaited->since < TURN_LONG)
        return false;

    pthread_mutex_lock(&h->lock);
    for (const struct disk_job *j = h->queue; j && !does; j = j->next)
        does = !may_pass(h, j) && can_do_without_group(h, j);
    pthread_mutex_unlock(&h->lock);
    return does;
}

/* ---- the holder */

static struct disk_job *take_passer(struct disk_host *h)
{
    struct disk_job **place = &h->queue;

    pthread_mutex_lock(&h->lock);
    while (*place && (h->end || !may_pass(h, *place)))
        place = &(*place)->next;
    struct disk_job *j = disk_job_dequeue(h, place);
    pthread_mutex_unlock(&h->lock);
    return j;
}

static void let_pass(struct disk_host *h, struct disk_job *j)
{
    unsigned records = disk_store_count(h->store);

    h->turns.passing = true;
    h->turns.passer = j->id;
    j->work(j);
    VI_ASSERT(disk_store_count(h->store) == records);
    disk_host_look(h);
    h->turns.passing = false;

    disk_job_finish(j);
}

static bool on_waiting(void *host, const struct awaited *command)
{
    struct disk_host *h = host;

    pthread_mutex_lock(&h->turns.lock);
    h->turns.awaited = command;
    for (struct disk_job *j; command && (j = take_passer(h));)
        let_pass(h, j);
    bool gives_up = command && holds_others_up(h);
    pthread_mutex_unlock(&h->turns.lock);
    return !gives_up;
}

static void become_holder(struct disk_host *h, const struct disk_job *job)
{
    h->turns.job = job;
    h->turns.disk = (struct vi_id){0};
    waiting_set_hook(on_waiting, h);
}

void disk_turn_begin(struct disk_host *h, const struct disk_job *job)
{
    pthread_mutex_lock(&h->store_lock);
    become_holder(h, job);
}

void disk_turn_begin_for(struct disk_host *h, const struct vi_id *disk)
{
    disk_turn_begin(h, NULL);
    h->turns.disk = *disk;
}

void disk_turn_keep(struct disk_host *h)
{
    if (!h->turns.passing)
        waiting_set_hook(NULL, NULL);
}

void disk_turn_end(struct disk_host *h)
{
    if (h->turns.passing) {
        h->turns.passing = false;
        pthread_mutex_unlock(&h->turns.lock);
        return;
    }
    waiting_set_hook(NULL, NULL);
    pthread_mutex_unlock(&h->store_lock);
}

/* ---- other threads */

/* Only a command can identify a zvol or an inactive volume, and it may wait for the holder's. */
static bool needs_awaited_tool(const struct disk_host *h, const struct vi_id *disk)
{
    const struct disk_place at = disk_store_outside(h->store, disk_store_find(h->store, disk));
    struct disk_home home;

    if (!home_of_spelling(&home, at.path, false))
        return false;
    if (!strcmp(h->turns.awaited->program, "zfs"))
        return home.kind == HOME_ZVOL;
    return home.kind == HOME_LVM && access(at.path, F_OK) != 0;
}

static bool try_to_pass(struct disk_host *h, const struct vi_id *disk, bool has_limit)
{
    if (pthread_mutex_trylock(&h->turns.lock))
        return false;
    if (!h->turns.awaited || !is_left_alone(h, disk) ||
        (has_limit && needs_awaited_tool(h, disk))) {
        pthread_mutex_unlock(&h->turns.lock);
        return false;
    }

    h->turns.passing = true;
    h->turns.passer = *disk;
    return true;
}

static bool try_to_hold(struct disk_host *h)
{
    const struct timespec until = disk_deadline(CLOCK_REALTIME, JOIN_LOOK);
    return !pthread_mutex_timedlock(&h->store_lock, &until);
}

bool disk_turn_try_for(struct disk_host *h, const struct vi_id *disk)
{
    if (!try_to_hold(h))
        return false;

    become_holder(h, NULL);
    h->turns.disk = *disk;
    return true;
}

bool disk_turn_join(struct disk_host *h, const struct vi_id *disk, vi_time until)
{
    while (!try_to_hold(h) && !try_to_pass(h, disk, until != 0))
        if (until && vi_clock_boottime() >= until)
            return false;
    return true;
}
