/* A guest's host enforces its lock. But an owner's command would have stopped the guest by then,
 * and owners don't get that host's words. So the lock is looked at first. */
#include "peer/daemon/owners/internal.h"

#include "peer/base/err.h"
#include "peer/base/fields.h"

static void on_shown(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    struct vi_reader shown;
    if (owner_failed(q, q->d->stopping ? VI_ECANCELED : err))
        return;

    vi_reader_init(&shown, bytes, len);
    if (!owner_env(q->d, &q->is, true))
        rpc_error(q->call, VI_EAUTH, "your grant has just ended");
    else if (vi_has_field(shown, "lock"))
        rpc_error(q->call, VI_EAUTH, "%s is locked against deletion and rollback: ask the operator",
                  q->name);
    else
        q->if_unlocked(q);
}

void owner_check_lock(struct owner_request *q, void (*then)(struct owner_request *q))
{
    q->if_unlocked = then;
    owner_call_host(q, "guest.show", PARAMS(P_UUID("guest", &q->guest)), on_shown);
}
