/* Keeps a guest that has come from a backup. */
#include "peer/daemon/guests/internal.h"

#include "peer/common/keeper/started.h"

int guests_restored(struct daemon *d, const struct hv_description *desc,
                    const struct handover_disk *disks, unsigned n)
{
    struct guest_record r =
        desc->kept ? guests_made_record(desc, disks, n)
                   : (struct guest_record){.uuid = desc->uuid, .origin = ORIGIN_MIGRATED};
    const struct kept_guest *replaces = guest_status(d->keeper, &desc->uuid).kept;
    struct hv_description checked = *desc;

    guest_forget_started(&checked); /* the restore hasn't judged that description */
    r.renews = replaces && replaces->is.renews;
    int err = guest_describe(&r, &checked);
    if (!err)
        err = keeper_arrived_off(d->keeper, vi_clock_wall(), &r, false);

    struct kept_guest *g = keeper_find(d->keeper, &desc->uuid);
    if (err && g && !replaces)
        (void)keeper_forget(d->keeper, g);
    if (!err)
        provision_disk_back(d, &desc->uuid);
    provision_guests_changed(d);
    guests_tell(d);
    return err;
}
