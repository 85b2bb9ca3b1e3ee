/* See hosts_abroad.h. */
#include "peer/daemon/provision/hosts_abroad.h"

#include "peer/base/err.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/remote/remote.h"

static const struct roster_host *partly_known_domain(const struct roster *r)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->reply == ROSTER_PARTLY)
            return h;
    return NULL;
}

/* The job itself deals with hosts and domains that are silent. */
static void on_roster(struct roster *r)
{
    const struct daemon *d = r->arg;
    const struct hosts_wait *w = r->call;
    const struct roster_host *h = partly_known_domain(r);

    if (d->stopping)
        rpc_error(w->call, VI_ECANCELED, "the peer is stopping");
    else if (h)
        rpc_error(w->call, VI_EAGAIN, "%s %s, and may have guests of it: try again in a moment",
                  h->domain, roster_reply_text(h->reply));
    else
        w->go_on(w->arg);
}

static bool may_be_abroad(struct daemon *d, const struct env *e)
{
    for (unsigned i = 0; i < FEDERATION_DOMAINS; i++)
        if (abroad_may_be_in(d, e, federation_domain_at(d, i)))
            return true;
    return false;
}

void provision_await_hosts(struct daemon *d, const struct env *e, struct hosts_wait *w)
{
    if (!e || e->protection.on || !may_be_abroad(d, e))
        w->go_on(w->arg);
    else if (!remote_ask_abroad(d, e, on_roster, w))
        rpc_error(w->call, VI_EAGAIN, "too many questions are under way: try again in a moment");
}
