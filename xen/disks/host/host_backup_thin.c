/* A backup's snapshots in the pool. See host_set.h. They stay drafts, so the next agent removes any
 * that this one leaves. The guest's devices keep their tables. */
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "xen/disks/host/devices.h"
#include "xen/disks/host/host_set.h"
#include "xen/disks/host/points/points.h"
#include "xen/disks/kernel/freeze.h"
#include "xen/disks/store/store_history.h"

bool backup_thin_fits(struct disk_set_work *w)
{
    for (unsigned i = 0; i < w->set.n; i++) {
        w->drafts[i].snap.disk = w->set.disk[i].id;
        randombytes_buf(&w->drafts[i].snap.id, sizeof(struct vi_id));
    }
    if (w->round)
        round_prepare(w);
    return w->set.n && disk_history_has_space(w->job->host->store, w->drafts, w->set.n);
}

/* Once this host's disk has failed under a hold, only the standby is known to be right. */
static int take_one(struct disk_set_work *w, unsigned i, char *why, size_t cap)
{
    struct disk_store *store = w->job->host->store;
    struct snapshot *s = &w->saving[i].snapshot;
    enum disk_hold hold;
    int err = disk_snap_take(store, &w->drafts[i], why, cap);

    if (err || (err = disk_store_holds(store, &w->set.disk[i].id, &hold, why, cap)))
        return err;
    if (hold == DISK_OWN_FAILED)
        return vi_fail(VI_EIO, why, cap, DISK_OWN_FAILED_TEXT);

    disk_store_bytes(store, &w->drafts[i].bytes, s->room);
    s->fd = disk_open_direct(s->room);
    return s->fd < 0 ? vi_fail(VI_EIO, why, cap, "its snapshot can't be opened") : 0;
}

/* LVM itself takes a single volume at one instant. */
int backup_thin_take(struct disk_set_work *w, char *why, size_t cap)
{
    struct disk_host *h = w->job->host;
    char devices[BACKUP_DISKS_MAX][DISK_NAME];
    struct freeze f = {.devices = devices, .n = w->set.n};
    bool several = w->set.n > 1 && h->devices->are_blocks;

    for (unsigned i = 0; i < w->set.n; i++)
        memcpy(devices[i], w->saving[i].snapshot.device, DISK_NAME);
    disk_turn_begin(h, w->job);
    int err = disk_snaps_prepare(h->store, w->drafts, w->set.n, why, cap);
    disk_turn_end(h);
    if (!err && several)
        err = freeze_begin(&f, why, cap);

    disk_turn_begin(h, w->job);
    if (!err && !disk_history_has_space(h->store, w->drafts, w->set.n))
        err = vi_fail(VI_EAGAIN, why, cap, "its snapshots' space was just taken: try again");
    for (unsigned i = 0; i < w->set.n && !err; i++)
        if (!(err = take_one(w, i, why, cap)) && several && !freeze_thaw_next(&f))
            err = vi_fail(VI_EAGAIN, why, cap, "its disks went on too early: try again");
    freeze_end(&f);
    disk_turn_end(h);
    return err;
}

void backup_thin_end(struct disk_set_work *w)
{
    for (struct disk_saving *k = w->saving; k < w->saving + w->set.n; k++) {
        file_close_once(&k->snapshot.fd);
    }
    if (vi_id_is_zero(&w->set.point))
        disk_snaps_abandon(w->job->host->store, w->drafts, w->set.n);
    else
        point_backup_end(w);
}
