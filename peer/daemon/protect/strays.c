/* Disks that no replica accounts for any more, because the store was lost. Such
 * a disk's writes would wait for ever, and its standby copy would keep its room. */
#include "peer/daemon/protect/internal.h"

#include "peer/base/log.h"

/* A replica whose recipe isn't known may have any disk. */
static bool is_accounted_for(const struct daemon *d, const struct vi_id *disk)
{
    const struct hv_guest *g = host_disk_guest(d, disk);
    struct survive_view v;

    for (unsigned pos = 0; survive_next(d->survive, &pos, &v);) {
        const struct protected_guest *pg = protected_find(d, &v.entry->guest);
        if (v.entry->disks && (!pg || pg->hash != v.entry->recipe))
            return true;
        if (pg && protected_has_disk(pg, disk))
            return true;
    }

    /* The guest may be one of a lost store, whose standby still counts. */
    return g && (!d->protect->fence_known || d->protect->fence.orphans);
}

static void on_settled(void *arg, int err, const char *detail)
{
    ((struct protect *)arg)->settling = false;
    if (err)
        vi_log(VI_LOG_INFO, "protect", "a disk's protection can't be ended yet: %s", detail);
}

void protect_settle_strays(struct daemon *d)
{
    const struct host_disks *all = host_disks(d);

    if (host_guests_unknown(d) || !host_recovered(d))
        return;

    for (const struct disk_info *k = all->disk; k < all->disk + all->n && !d->protect->settling;
         k++) {
        struct standby_disks one = {.n = 1, .disk = {{.id = k->record.id}}};
        bool held = k->hold != DISK_FREE;
        if (!(held || (k->record.kind == DISK_STANDBY && !k->busy)) ||
            is_accounted_for(d, &k->record.id))
            continue;
        d->protect->settling = true;
        (held ? standby_unmirror : standby_discard)(d, &one, on_settled, d->protect);
    }
}
