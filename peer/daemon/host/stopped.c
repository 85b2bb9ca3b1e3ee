/* See stopped.h. */
#include "peer/daemon/host/stopped.h"

#include "peer/daemon/host/internal.h"
#include "policy/survive/survive.h"

bool host_stop_is_unconfirmed(void *daemon, const struct vi_id *guest)
{
    const struct daemon *d = daemon;
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    bool is_stopped = g && (g->is.want == WANT_STOP || g->is.want == WANT_KILL);
    struct survive_view v;

    /* A migration takes the wanted state along. */
    if (!is_stopped || host_is_moving(d, guest) || !host_guest_protected(d, guest))
        return false;
    return survive_find(d->survive, guest, &v) && !v.off_has_spread;
}
