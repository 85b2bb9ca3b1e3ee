/* The list of this host's disks, and its space. See disks.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "xen/disks/host/host_internal.h"
#include "xen/disks/kernel/stalled.h"
#include "xen/disks/store/store_snaps.h"

#define UPKEEPS_MAX 32 /* they pile up while their lists pass */

/* The kernel tells what a thin volume maps only after its pool's commit, which may have stalled. */
static bool may_measure(const struct disk_host *h, const char *volume)
{
    return !h->turns.passing && !stalled_in(volume, NULL, 0);
}

static void add_demands(struct disk_job *j)
{
    struct home_entries entries;

    disk_host_entries(j->host, &entries);
    for (struct disk_info *d = j->list; d < j->list + j->n; d++) {
        if (d->record.kind != DISK_TRUE && d->record.kind != DISK_STANDBY)
            continue;
        unsigned has = disk_store_properties(j->host->store, &d->record) | entries.declared;
        if (d->volume[0]) /* hosts without a pool take it, too */
            has &= ~DISK_THIN;
        disk_demand_write(d->wish, sizeof d->wish,
                          (struct disk_demand){.has = has, .needs = has & ~DISK_THIN});
    }
}

static void wish_for(const struct disk_host *h, struct disk_info *d)
{
    const struct disk_record *r = &d->record;
    struct home_wish wish = {.home = r->home, .used = r->sectors};
    uint64_t sectors;

    if (r->kind != DISK_TRUE)
        return;
    if (r->below[0] && ((r->home.kind == HOME_THIN && may_measure(h, r->below)) ||
                        r->home.kind == HOME_QCOW2 || r->home.kind == HOME_FILE))
        (void)home_measure(r->home.kind, r->below, &sectors, &wish.used);
    home_wish_encode(&wish, d->wish);
}

static void describe_adopted(const struct disk_host *h, struct disk_info *d)
{
    struct disk_info at_home = *d;
    struct disk_record *r = &at_home.record;

    if (r->home.kind != HOME_NONE || !r->below[0] || !home_of_path(&r->home, r->below, false))
        return;
    wish_for(h, &at_home);
    memcpy(d->adopted, at_home.wish, sizeof d->adopted);
}

static void describe_volume(const struct disk_host *h, struct disk_info *d)
{
    const struct disk_store *s = h->store;
    char bytes[DISK_PATH * 2];
    uint64_t sectors;

    if (!disk_store_is_pooled(s, &d->record))
        return;
    disk_store_bytes(s, &d->record, bytes);
    snprintf(d->volume, sizeof d->volume, "%.*s", DISK_PATH - 1, bytes);
    d->used = d->record.sectors;
    if (may_measure(h, d->volume))
        (void)home_measure(d->in_file ? HOME_FILE : HOME_THIN, d->volume, &sectors, &d->used);
}

/* The peer asks when a migration has brought all its disks. So no running guest waits for their
 * names. */
static void upkeep_work(struct disk_job *j)
{
    struct disk_host *h = j->host;

    disk_store_refresh(h->store);
    disk_store_tidy(h->store);
    disk_host_look(h);
    disk_uses_tend(h);
}

static void on_upkept(void *host, int err, const char *detail)
{
    (void)err, (void)detail;
    ((struct disk_host *)host)->n_upkeeps--;
}

/* It is a job of its own because it may wait for LVM, and its list can then pass it. */
static void submit_upkeep(struct disk_host *h)
{
    int err;
    struct disk_job *j = h->n_upkeeps < UPKEEPS_MAX ? disk_job_new(h, on_upkept, h, &err) : NULL;

    if (!j)
        return;
    h->n_upkeeps++;
    disk_uses_note_copies(h);
    disk_job_submit(j, upkeep_work, NULL);
}

static struct disk_space space_of(struct disk_host *h)
{
    if (!h->turns.passing)
        h->space = (struct disk_space){disk_store_room(h->store), disk_store_pool(h->store)};

    struct disk_space space = h->space;
    if (h->turns.passing && vi_clock_boottime() - h->turns.awaited->since >= TURN_LONG)
        stalled_describe(h->turns.awaited, space.pool.stalled, sizeof space.pool.stalled);
    else if (!space.pool.stalled[0])
        (void)stalled_in(NULL, space.pool.stalled, sizeof space.pool.stalled);
    return space;
}

/* A list that passes has the records as they were before the holder began. */
static void list_work(struct disk_job *j)
{
    struct disk_host *h = j->host;
    bool passes = h->turns.passing;

    j->space = space_of(h);
    disk_turn_keep(h); /* it must not be older than a job that is answered before it */

    unsigned n = passes ? h->n_seen : disk_store_count(h->store);
    /* To clear all of it would touch megabytes for each list. */
    j->list = malloc(DISKS_MAX * sizeof *j->list);
    if (!j->list) {
        j->err = VI_ENOMEM;
        return;
    }
    j->n = n;
    for (unsigned i = 0; i < n; i++) {
        struct disk_info *d = &j->list[i];
        char why[DISK_WHY];
        *d = (struct disk_info){.record = passes ? h->seen[i].record : *disk_store_at(h->store, i)};
        d->busy = disk_store_used(h->store, &d->record.id);
        (void)disk_store_holds(h->store, &d->record.id, &d->hold, why, sizeof why);
        d->in_file = disk_store_in_file(h->store, &d->record);

        d->partial = disk_store_is_partial(h->store, &d->record.id);
        bool may_be_half_made = passes && disk_turn_concerns(h, &d->record.id);
        d->missing = !may_be_half_made && disk_store_is_missing(h->store, &d->record);
        d->replaced = disk_store_seems_replaced(h->store, &d->record);
        if (d->record.kind == DISK_TRUE)
            d->capacity = d->replaced && !d->busy ? d->record.sectors
                                                  : disk_store_capacity(h->store, &d->record);
        d->since = disk_store_since(h->store, &d->record.id);
        d->snapshots = disk_snaps_named(h->store, &d->record.id);
        d->snapshots_kept = keep_count(h, &d->record.id);
        describe_adopted(h, d);
        describe_volume(h, d);
        for (unsigned k = 0; k < h->n_seen; k++)
            if (vi_id_equal(&h->seen[k].record.id, &d->record.id))
                memcpy(d->device, h->seen[k].device, sizeof d->device);
    }

    disk_found_list(j);
    for (struct disk_info *d = j->list; d < j->list + j->n; d++) {
        wish_for(h, d);
        if (d->record.kind == DISK_TRUE && disk_is_qcow2(&d->record))
            d->qcow2_snapshots = home_qcow2_snapshots(d->record.below);
    }
    add_demands(j);
}

static void listed(struct disk_job *j)
{
    for (unsigned i = 0; i < j->n; i++)
        j->list[i].busy |= disk_way_running(j->host, &j->list[i].record.id);
    disk_job_done(j);
}

int disk_list(struct disks *s, disks_list_done *done, void *arg)
{
    int err;
    struct disk_job *j = disk_job_new((struct disk_host *)s, NULL, arg, &err);
    if (!j)
        return err;
    j->list_done = done;
    j->passes = PASSES_AS_LIST;
    submit_upkeep(j->host);
    disk_job_submit(j, list_work, listed);
    return 0;
}
