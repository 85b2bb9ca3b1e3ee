/* See failed.h. */
#include "peer/common/keeper/failed.h"

#include "peer/common/keeper/record.h"

bool guest_disk_may_have_failed(const struct hv_guest *domain, const struct hv_disk *recorded)
{
    const struct hv_disk *k = guest_disk_by_vdev(domain->disks, domain->n_disks, recorded->vdev);

    return recorded->kind == HV_DISK_MOVABLE && k && k->kind == HV_DISK_LOCAL &&
           !guest_disk_by_id(domain->disks, domain->n_disks, &recorded->id);
}

void guest_keep_failed_disks(const struct hv_guest *domain, const struct hv_description *was,
                             struct hv_description *outline)
{
    for (struct hv_disk *k = outline->disks; k < outline->disks + outline->n_disks; k++) {
        const struct hv_disk *had = guest_disk_by_vdev(was->disks, was->n_disks, k->vdev);

        if (had && guest_disk_may_have_failed(domain, had))
            *k = *had;
    }
}
