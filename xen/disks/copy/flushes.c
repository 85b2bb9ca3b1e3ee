/* See flushes.h. The order of a change keeps the hold's promise: the standby syncs each write for
 * all the time in which it gets no flushes. */
#include "xen/disks/copy/flushes.h"

#include "peer/base/err.h"
#include "xen/disks/kernel/routes.h"

#define REQUESTS_LEAST 16 /* for a judgment */

/* The two disks then sync one after the other instead of together, so this host's must be faster
 * than the line. The gap between the limits keeps it from changing back and forth. */
bool flushes_are_saved(bool does, const struct flushes_load *load, vi_time round_trip)
{
    vi_time saving = (vi_time)load->flushes * round_trip;

    if (does)
        return 2 * load->flushes >= load->writes && load->flushing < saving;
    return 4 * load->flushes >= 3 * load->writes && 3 * load->flushing < 2 * saving;
}

void flushes_note_round_trip(struct flushes *f, vi_time took)
{
    if (!f->round_trip || took < f->round_trip)
        f->round_trip = took;
}

static int change(struct flushes *f, struct nbd *standby, bool saved)
{
    if (!saved && !nbd_send_flushes(standby, true))
        return 0; /* the standby must go on syncing */

    int err = nbd_sync_writes(standby, saved);
    f->needed = err == VI_EUNSUPPORTED;
    if (f->needed)
        return nbd_sync_writes(standby, false);

    if (!err && saved)
        (void)nbd_send_flushes(standby, false);
    f->saved = saved;
    return err;
}

int flushes_look(struct flushes *f, const char *device, struct nbd *standby)
{
    struct dm_writes writes, own_disk;

    if (f->needed || !dm_writes_of(route_name(device, ROUTE_WRITES).name, &writes) ||
        !dm_writes_of(route_name(device, ROUTE_OWN_FLUSHES).name, &own_disk))
        return 0;

    const struct flushes_load load = {.writes = writes.requests - f->writes.requests,
                                      .flushes = own_disk.requests - f->own_disk.requests,
                                      .flushing =
                                          (uint32_t)(own_disk.ms - f->own_disk.ms) * VI_MSEC};
    if (load.writes + load.flushes < REQUESTS_LEAST)
        return 0;
    f->writes = writes;
    f->own_disk = own_disk;

    bool saved = flushes_are_saved(f->saved, &load, f->round_trip);
    return saved == f->saved ? 0 : change(f, standby, saved);
}
