/* What a migration means for the standby copy of a protected guest's disks, for the operator and
 * for policy/survive/. */
#include "peer/daemon/handover/internal.h"

#include "policy/survive/survive.h"

static const char *const gap_texts[] = {
    [GAP_NOT_WHOLE] = "until they are at the destination, because its standby isn't ready",
    [GAP_CANNOT_STAY] = "until a new standby is whole, because a qcow2 file or a partition can't "
                        "stay behind as one",
    [GAP_SALVAGE] = "until a new standby is whole, because they are salvaged",
    [GAP_OFF] = "until a new standby is whole, because the guest is off"};

static bool can_stay(struct daemon *d, const struct handover_guest *g)
{
    for (unsigned i = 0; i < g->n_disks; i++) {
        const struct disk_info *disk = host_disk(d, &g->disks[i].id);
        if (disk && !disk_can_stay(&disk->record))
            return false;
    }
    return true;
}

void second_copy_judge(struct daemon *d, const struct vi_id *id)
{
    struct transit *t = handover_transit(d, id);
    struct survive_view replica;
    struct handover_view v;

    if (!t || !handover_find(d->handovers, id, &v) ||
        !survive_find(d->survive, &v.guest->uuid, &replica) || !replica.entry->disks)
        return;

    if (v.guest->off)
        t->gap = GAP_OFF;
    else if (t->wish.salvage)
        t->gap = GAP_SALVAGE;
    else if (!can_stay(d, v.guest))
        t->gap = GAP_CANNOT_STAY;
    else if (!survive_has_standby(replica.entry))
        t->gap = GAP_NOT_WHOLE;
}

const char *second_copy_gap(const struct daemon *d, const struct vi_id *id)
{
    const struct transit *t = handover_transit(d, id);
    return t ? gap_texts[t->gap] : NULL;
}

bool handover_needs_copy(const struct daemon *d, const struct vi_id *guest)
{
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        const struct transit *t = v.over ? NULL : handover_transit(d, &v.id);
        if (t && t->gap > GAP_NOT_WHOLE && vi_id_equal(&v.guest->uuid, guest))
            return true;
    }
    return false;
}

void handover_standby_fills(struct daemon *d, const struct vi_id *id, uint64_t in_sync,
                            uint64_t bytes)
{
    struct transit *t = handover_transit(d, id);

    if (!t)
        return;
    if (!t->copying.disks_began)
        t->copying.disks_began = daemon_now();
    t->standby_in_sync = in_sync;
    t->disk_bytes = bytes > t->disk_bytes ? bytes : t->disk_bytes;
}
