/* See scans.h.
 *
 * The agent knows exactly which scans fit, but hears of a migration only when its disks are copied,
 * and can then only end it. So where disks are at stake, the turn is taken here, before the offer.
 * Nobody knows what dom0 will have available by then, so this goes by its size. */
#include "peer/daemon/handover/scans.h"

#include <math.h>

#include "peer/daemon/handover/internal.h"

#define SCAN_COST      (6.0 / 1024) /* of a guest's maximum, as in xen/libxl/scanning.c */
#define AVAILABLE_PART 0.25

static bool has_disks_to_copy(const struct hv_guest *g)
{
    for (unsigned i = 0; i < g->n_disks; i++)
        if (g->disks[i].kind == HV_DISK_MOVABLE)
            return true;
    return false;
}

bool handover_awaits_scan(const struct daemon *d, const struct hv_guest *g)
{
    if (g->awaits_scan || !g->scan_ms || handover_has_guest(d->handovers, &g->uuid))
        return g->awaits_scan;

    double others_kb = 0, largest_kb = (double)g->max_kb;
    bool copies_disks = has_disks_to_copy(g);
    struct handover_view v;

    for (unsigned pos = 0; handover_next(d->handovers, &pos, &v);) {
        bool is_leaving = v.role == HANDOVER_SOURCE && !v.over && !v.undecided &&
                          v.state != HANDOVER_SOURCE_ABORTED;
        const struct hv_guest *other = is_leaving ? host_guest(d, &v.guest->uuid) : NULL;
        if (!other || !other->scan_ms)
            continue;

        others_kb += (double)other->max_kb;
        largest_kb = fmax(largest_kb, (double)other->max_kb);
        copies_disks |= v.guest->n_disks > 0;
    }

    /* The agent wants twice its cost for the scan that begins last, which may be any. */
    double needed_kb = SCAN_COST * ((double)g->max_kb + others_kb + largest_kb);
    return others_kb > 0 && copies_disks &&
           needed_kb > AVAILABLE_PART * (double)host_machine(d)->dom0_kb;
}
