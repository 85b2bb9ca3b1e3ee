/* See release.h. */
#include "peer/daemon/protect/release.h"

#include "peer/daemon/protect/internal.h"

#define ASKED_AGAIN_WITHIN (5 * VI_SEC)

/* An owner's replica goes only when a quorum has stored its end, and its mirrors have ended. */
static bool unprotect(struct daemon *d, const struct vi_id *guest)
{
    struct survive_view v;
    if (!survive_find(d->survive, guest, &v))
        return true;

    struct protected_guest *pg = protected_get(d, guest);
    if (pg)
        pg->released_until = daemon_now() + ASKED_AGAIN_WITHIN;
    (void)protect_interrupt(d, guest);
    return false;
}

void protect_do_guest_release(struct daemon *d, struct rpc_call *call)
{
    guests_release(d, call, unprotect);
}
