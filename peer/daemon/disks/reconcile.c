/* Completes the record of a guest that Violin made if the agent has attached or detached a disk,
 * and its answer was lost in a restart. guests/migrated.c describes all other guests anew. */
#include "peer/daemon/disks/internal.h"

#include <string.h>

bool disks_have_vdev(const struct hv_disk *disks, unsigned n, const char *vdev)
{
    for (unsigned i = 0; i < n; i++)
        if (!strcmp(disks[i].vdev, vdev))
            return true;
    return false;
}

/* A detachment begins by disowning its disk. So a list that lacks one of the guest's own disks for
 * another reason never takes it away. A disk that fails is listed without its id, but with its
 * vdev. */
static bool was_detached(const struct guest_record *g, const struct hv_guest *have,
                         const struct hv_disk *k)
{
    return k->kind == HV_DISK_MOVABLE && !disks_have_vdev(have->disks, have->n_disks, k->vdev) &&
           !provision_owns(g, &k->id);
}

/* Only `xl block-attach` gives such a guest a volume directly, and that lasts until it stops. */
static bool was_attached(const struct daemon *d, const struct hv_description *recorded,
                         const struct hv_disk *k)
{
    if (k->kind != HV_DISK_MOVABLE || disks_have_vdev(recorded->disks, recorded->n_disks, k->vdev))
        return false;

    const struct disk_info *copy = host_disk(d, &k->id);
    return copy && !copy->direct;
}

/* What can't be written is tried again with the next list. */
static void follow_domain(struct daemon *d, const struct hv_guest *have)
{
    const struct kept_guest *g = keeper_kept(d->keeper, &have->uuid, ORIGIN_MADE);
    struct hv_description recorded;

    if (!g || host_has_job(d, &have->uuid, JOBS_MOVING | JOBS_PLUGGING) ||
        !guest_described(&g->is, &recorded))
        return;

    for (const struct hv_disk *k = recorded.disks; k < recorded.disks + recorded.n_disks; k++)
        if (was_detached(&g->is, have, k))
            (void)provision_detached(provision_core(d), &have->uuid, &k->id);
    for (const struct hv_disk *k = have->disks; k < have->disks + have->n_disks; k++)
        if (was_attached(d, &recorded, k))
            (void)provision_attached(provision_core(d), &have->uuid, &k->id, k->vdev);
}

void disks_reconcile(struct daemon *d)
{
    bool is_new = host_guests(d)->asked != d->disk_orders->reconciled;
    bool is_reliable = host_recovered(d) && host_guests_are_current(d) && host_disks(d)->known;

    if (!is_new || !is_reliable || host_polls_wait(d))
        return;

    d->disk_orders->reconciled = host_guests(d)->asked;
    for (const struct hv_guest *have = host_first(d); have; have = host_next(d, have))
        if (have->state == HV_RUNNING && !have->incoming && !have->unread)
            follow_domain(d, have);
}
