/* See release.h. */
#include "peer/daemon/protect/release.h"

#include "peer/daemon/protect/internal.h"

#define ASKED_AGAIN_WITHIN (5 * VI_SEC)

/* An owner's replica goes only when a quorum has stored its end, and its mirrors have ended. */
bool protect_let_go(struct daemon *d, const struct vi_id *guest)
{
    struct survive_view v;
    bool is_protected = survive_find(d->survive, guest, &v);
    struct protected_guest *pg = is_protected ? protected_get(d, guest) : protected_find(d, guest);

    if (pg)
        pg->released_until = daemon_now() + ASKED_AGAIN_WITHIN;
    if (is_protected)
        (void)protect_interrupt(d, guest);
    return !is_protected;
}

void protect_do_guest_release(struct daemon *d, struct rpc_call *call)
{
    guests_release(d, call, protect_let_go);
}
