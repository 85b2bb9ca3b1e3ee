/* At the source: what is offered of a guest that is off, and the watch that it stays so. Its record
 * takes the place of the hypervisor's description, unless it is saved. */
#include "peer/daemon/handover/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/handover/saved.h"
#include "peer/daemon/host/primaries.h"
#include "peer/daemon/host/saved.h"
#include "xen/storage_id.h"

static const char *obstacle_in(struct daemon *d, const struct hv_description *desc)
{
    if (!envs_by_id(d, &desc->vifs[0].environment))
        return "it is in no environment";
    for (unsigned i = 1; i < desc->n_vifs; i++)
        if (!envs_by_id(d, &desc->vifs[i].environment) && !envs_described_outside(desc))
            return "one of its network interfaces is not in an environment";

    /* Only the description of a running guest has a proof that tells its disk from a clone. */
    if (storage_count(desc->disks, desc->n_disks))
        return "it has a disk on shared storage, so it migrates only while it runs";
    for (unsigned i = 0; i < desc->n_disks; i++)
        if (desc->disks[i].kind == HV_DISK_MOVABLE && host_disk_guest(d, &desc->disks[i].id))
            return "another guest uses one of its disks";

    /* At its destination, its copy would count as the newer one. */
    return host_is_superseded(d, desc, NULL, 0) ? run_verdict_text(RUN_SUPERSEDED) : NULL;
}

const char *handover_off_obstacle(struct daemon *d, const struct guest_record *g)
{
    struct hv_description desc;
    if (g->saved.fault != SAVE_INTACT)
        return "its saved memory can't be restored: discard that with `violin guest stop --force`";
    return guest_described(g, &desc) ? obstacle_in(d, &desc)
                                     : "Violin doesn't know what it is made of";
}

/* Only the record knows a saved guest's environments, and the memory that it boots with. */
static int offer_saved(struct daemon *d, const struct kept_guest *kept,
                       const struct hv_description *saved, struct handover_guest *g,
                       struct hv_description *desc)
{
    const struct hv_saved *file = host_saved_file(d, &g->uuid);
    const struct hv_description recorded = *desc;

    *desc = *saved;
    for (unsigned i = 0; i == 0 || i < desc->n_vifs; i++)
        desc->vifs[i].environment = recorded.vifs[i].environment;
    if (g->kb)
        g->kb = file->memory_kb;
    g->wanted_kb = saved->wanted_kb ? saved->wanted_kb : saved->target_kb;

    d->streams->hooks->describe(d, &g->uuid, desc);
    desc->boot_kb = desc->wanted_kb = 0; /* these travel beside the description */
    return handover_saved_encode(g, &(struct offered_file){*file, kept->is.saved});
}

int handover_off_offer(struct daemon *d, const struct vi_id *guest, enum handover_off off,
                       const struct hv_description *saved, struct handover_guest *g,
                       struct hv_description *desc, const char **why)
{
    const struct kept_guest *kept = keeper_find(d->keeper, guest);
    *why = "the guest is gone, or isn't off any more";
    if (!kept || kept->is.want == WANT_NOTHING || kept->is.want == WANT_REMOVE || kept->busy ||
        host_guest(d, guest) || !host_owns(d, guest) || !guest_described(&kept->is, desc))
        return VI_ESTATE;
    if ((*why = handover_off_obstacle(d, &kept->is)))
        return VI_EUNSUPPORTED;

    *why = "it has just been saved, or lost its saved memory: try again";
    if (kept->is.saved.phase != (saved ? SAVE_DONE : SAVE_NONE) ||
        (saved && !host_saved_file(d, guest)))
        return VI_EAGAIN;

    *g = (struct handover_guest){.uuid = *guest,
                                 .env = desc->vifs[0].environment,
                                 .off = off,
                                 .kb = off == HANDOVER_STARTS ? desc->target_kb : 0,
                                 .boot_kb = desc->target_kb};
    snprintf(g->name, sizeof g->name, "%s", desc->name);
    for (; g->n_macs < desc->n_vifs && g->n_macs < TRANSFER_MACS; g->n_macs++)
        memcpy(g->macs[g->n_macs], desc->vifs[g->n_macs].mac, 6);

    desc->kept = kept->is.origin == ORIGIN_MADE;
    *why = "its description is larger than an offer can hold";
    if (saved && offer_saved(d, kept, saved, g, desc))
        return VI_EFULL;

    int n = hv_description_encode(desc, g->description, sizeof g->description);
    g->description_len = n > 0 ? (size_t)n : 0;
    return n > 0 ? 0 : n;
}

bool handover_uses_disk(const struct hv_guest *listed, const struct handover_guest *g)
{
    for (unsigned i = 0; i < listed->n_disks; i++)
        for (unsigned k = 0; k < g->n_disks; k++)
            if (listed->disks[i].kind == HV_DISK_MOVABLE &&
                vi_id_equal(&listed->disks[i].id, &g->disks[k].id))
                return true;
    return false;
}

static bool was_started(const struct daemon *d, const struct handover_guest *g)
{
    for (unsigned i = 0; i < host_guests(d)->n; i++)
        if (vi_id_equal(&host_guests(d)->guest[i].uuid, &g->uuid) ||
            handover_uses_disk(&host_guests(d)->guest[i], g))
            return true;
    return false;
}

/* The core looks only once, before GO. By then such a guest may have written, and ended again. */
void handover_off_watch(struct daemon *d)
{
    struct handover_view v;
    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        struct handover_event ev = {
            .kind = HANDOVER_EV_CANCEL, .id = v.id, .why = HANDOVER_WAS_STARTED};
        if (v.over || v.role != HANDOVER_SOURCE || !v.guest->off)
            continue;

        const struct kept_guest *g = keeper_find(d->keeper, &v.guest->uuid);
        bool is_discarded = v.guest->saved_len && g && !guest_is_saved(&g->is);
        if (is_discarded)
            ev.why = "its saved memory was discarded";
        if (is_discarded || was_started(d, v.guest))
            (void)handovers_step(d->handovers, daemon_now(), &ev);
    }
}
