/* Which host owns a guest, for the folders that have no other business with its record. The store
 * keeps it, so that a guest that starts on a host which has given it away is recognised as an old
 * copy. */
#include "peer/daemon/host/internal.h"

const struct guest_owner *host_owner_find(const struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    return g && g->is.owner.known ? &g->is.owner : NULL;
}

uint64_t host_guest_epoch(const struct daemon *d, const struct vi_id *guest)
{
    const struct guest_owner *o = host_owner_find(d, guest);
    return o ? o->epoch : 1;
}

bool host_owns(const struct daemon *d, const struct vi_id *guest)
{
    return keeper_owns(d->keeper, guest);
}

void host_owner_set(struct daemon *d, const struct vi_id *guest, const struct vi_id *owner,
                    uint64_t epoch)
{
    (void)keeper_set_owner(d->keeper, vi_clock_wall(), guest, owner, epoch);
}

void host_owner_learn(struct daemon *d, const struct vi_id *guest, const struct vi_id *owner,
                      uint64_t epoch)
{
    host_owner_set(d, guest, owner, epoch);
    d->host->hooks->given(d, guest);
    host_look_again(d);
}
