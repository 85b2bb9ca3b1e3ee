/* See failed.h. */
#include "peer/common/keeper/failed.h"

#include <stdio.h>
#include <string.h>

#include "peer/common/keeper/record.h"
#include "peer/common/keeper/settings.h"

#define LINE (sizeof GUEST_LACKS + VI_ID_TEXT)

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
    guest_note_lacked_disks(domain, outline);
}

static const char *line_of(const struct vi_id *disk, char out[LINE])
{
    snprintf(out, LINE, GUEST_LACKS "%s\n", ID_TEXT_OF(disk));
    return out;
}

void guest_note_lacked_disks(const struct hv_guest *domain, struct hv_description *d)
{
    char line[LINE];

    hv_options_drop(d->options, GUEST_LACKS);
    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks; k++)
        if (guest_disk_may_have_failed(domain, k))
            (void)hv_options_add(d->options, line_of(&k->id, line));
}

bool guest_lacks_disk(const struct hv_description *d, const struct vi_id *disk)
{
    char line[LINE];

    return hv_option(d->options, line_of(disk, line));
}
