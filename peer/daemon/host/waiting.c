/* After a change of this host's guests, calls of the control socket wait for the list that shows
 * it. So the command that follows `migrate` or `xl create` in a script finds the guest. */
#include "peer/daemon/host/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/net/net.h"

/* For one list. `status` must answer while the agent hangs. */
#define WAIT_MOST (2 * VI_SEC)
/* For one list, if the call changes guests. By an old list, a snapshot would lack a new disk. */
#define CHANGE_WAIT_MOST (10 * VI_SEC)
/* For the first one. After that, the methods say what is wrong. */
#define START_MAX (15 * VI_SEC)

struct waiting_call {
    STAILQ_ENTRY(waiting_call) link;
    struct rpc_call *call;
    uint64_t change;
    vi_time most; /* for one list */
};

static bool must_wait(const struct daemon *d, const struct waiting_call *w)
{
    const struct host *h = d->host;
    bool list_comes = h->listing ? daemon_now() - h->look < w->most : !h->next_list;

    return list_comes && !host_guests_show(d, w->change);
}

static bool begins_a_change(const struct rpc_entry *e)
{
    return e->access & RPC_CHANGES && !(e->access & RPC_UNRECORDED);
}

static vi_time longest_wait(const struct rpc_entry *e)
{
    bool looks_for_users = !strcmp(e->name, "disk.remove") || !strcmp(e->name, "image.remove");
    bool goes_by_list = e->access & RPC_GUESTS || looks_for_users;

    return goes_by_list && begins_a_change(e) ? CHANGE_WAIT_MOST : WAIT_MOST;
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
    return d->stopping && begins_a_change(e) && !never_waits(e);
}

static bool takes(struct daemon *d, struct rpc_call *call, const struct rpc_entry *e)
{
    struct waiting_call *w;
    char why[200];

    if ((e->access & RPC_ENVS && net_check_env_right(d, why, sizeof why)) ||
        (e->access & RPC_OTHERS && net_check_operate(d, why, sizeof why))) {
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
    const struct waiting_call asked = {
        .call = call, .change = d->host->changes, .most = longest_wait(e)};
    if (d->stopping || never_waits(e) || !must_wait(d, &asked) || !(w = malloc(sizeof *w)))
        return false;

    *w = asked;
    STAILQ_INSERT_TAIL(&d->host->waiting, w, link);
    return true;
}

static struct rpc_call *take(struct host *h, struct waiting_call *w)
{
    struct rpc_call *call = w->call;

    STAILQ_REMOVE(&h->waiting, w, waiting_call, link);
    free(w);
    return call;
}

/* A call that waits longer doesn't hold up those behind it. */
static struct waiting_call *first_ready(const struct daemon *d)
{
    struct waiting_call *w;

    STAILQ_FOREACH (w, &d->host->waiting, link)
        if (!must_wait(d, w))
            return w;
    return NULL;
}

void host_waiting_turn(struct daemon *d)
{
    struct waiting_call *w;

    /* They fail once the socket is closed, so that their commands ask the next peer instead. */
    if (d->stopping)
        return;
    while ((w = first_ready(d)))
        rpc_go_on(take(d->host, w), d);
}

void host_waiting_open(struct host *h)
{
    STAILQ_INIT(&h->waiting);
    rpc_calls_pass(takes);
}

void host_waiting_close(struct host *h)
{
    while (!STAILQ_EMPTY(&h->waiting))
        rpc_error(take(h, STAILQ_FIRST(&h->waiting)), VI_ECANCELED, "the peer is stopping");
}
