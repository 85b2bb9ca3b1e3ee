/* After a change of this host's guests, calls of the control socket wait for the list that shows
 * it. So the command that follows `migrate` or `xl create` in a script finds the guest. */
#include "peer/daemon/host/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/net/net.h"

/* For one list. `status` must answer while the agent hangs. */
#define WAIT_MOST (2 * VI_SEC)
/* For the first one. After that, the methods say what is wrong. */
#define START_MAX (15 * VI_SEC)

struct waiting_call {
    STAILQ_ENTRY(waiting_call) link;
    struct rpc_call *call;
    uint64_t change;
};

static bool must_wait(const struct daemon *d, uint64_t change)
{
    const struct host *h = d->host;
    bool list_comes = h->listing ? daemon_now() - h->look < WAIT_MOST : !h->next_list;

    return list_comes && !host_guests_show(d, change);
}

/* If these waited, the client's next call could go to the wrong host, or it could miss events. An
 * operation's own calls wait. */
static bool never_waits(const struct rpc_entry *e)
{
    return e->access & RPC_UNROUTED || !strcmp(e->name, "events.follow");
}

/* The hypervisor's first answer comes before its first list. */
static bool is_starting(const struct daemon *d)
{
    bool list_comes = host_hypervisor_there(d) && !host_guests(d)->known;

    return (!host_recovered(d) || list_comes) && daemon_now() - d->started < START_MAX;
}

/* The gossip has said good-bye, so a change would be stored and then fail to be published. Steps of
 * work that has begun still pass. */
static bool comes_too_late(const struct daemon *d, const struct rpc_entry *e)
{
    return d->stopping && e->access & RPC_CHANGES && !(e->access & RPC_UNRECORDED) &&
           !never_waits(e);
}

static bool takes(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e)
{
    struct waiting_call *w;
    char why[200];

    bool barred = e->access & RPC_ENVS_KEPT && keyring_env_withdrawn(d->keyring, d->me.cert.ed);
    if ((e->access & RPC_ENVS || barred) && net_check_env_right(d, why, sizeof why)) {
        rpc_error(call, VI_EAUTH, "%s", why);
        return true;
    }
    if (e->access & RPC_GUESTS && is_starting(d)) {
        rpc_error(call, VI_EAGAIN, "%s has only just started: try again in a moment", d->me.name);
        return true;
    }
    if (comes_too_late(d, e)) {
        rpc_error(call, VI_EAGAIN, "Violin is being stopped on %s: try again later", d->me.name);
        return true;
    }

    host_waiting_turn(d); /* those before it */
    if (d->stopping || never_waits(e) || !must_wait(d, d->host->changes) ||
        !(w = malloc(sizeof *w)))
        return false;

    *w = (struct waiting_call){.call = call, .change = d->host->changes};
    STAILQ_INSERT_TAIL(&d->host->waiting, w, link);
    return true;
}

static struct rpc_call *take_first(struct host *h)
{
    struct waiting_call *w = STAILQ_FIRST(&h->waiting);
    struct rpc_call *call = w->call;

    STAILQ_REMOVE_HEAD(&h->waiting, link);
    free(w);
    return call;
}

void host_waiting_turn(struct daemon *d)
{
    const struct waiting_call *w;

    /* They fail once the socket is closed, so that their commands ask the next peer instead. */
    if (d->stopping)
        return;
    while ((w = STAILQ_FIRST(&d->host->waiting)) && !must_wait(d, w->change))
        rpc_go_on(take_first(d->host), d);
}

void host_waiting_open(struct host *h)
{
    STAILQ_INIT(&h->waiting);
    rpc_calls_pass(takes);
}

void host_waiting_close(struct host *h)
{
    while (!STAILQ_EMPTY(&h->waiting))
        rpc_error(take_first(h), VI_ECANCELED, "the peer is stopping");
}
