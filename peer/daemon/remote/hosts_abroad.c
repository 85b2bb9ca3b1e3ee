/* See hosts_abroad.h. */
#include "peer/daemon/remote/hosts_abroad.h"

#include <stdio.h>

#include "peer/base/err.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/remote/internal.h"

#define WAIT_MOST      (15 * VI_SEC) /* a command tries for 20 s */
#define REMEMBERED_FOR (5 * VI_MIN)

static const struct roster_host *partly_known_domain(const struct roster *r)
{
    for (const struct roster_host *h = r->host; h < r->host + r->n_hosts; h++)
        if (h->reply == ROSTER_PARTLY)
            return h;
    return NULL;
}

/* A host that has died there may never become known here, and must not block commands for ever. */
static bool has_waited_enough(struct daemon *d, const struct vi_id *env)
{
    struct partly_known *all = d->remote->partly, *p = all;
    vi_time now = daemon_now();

    for (unsigned i = 0; i < PARTLY_KNOWN && !vi_id_equal(&p->env, env); i++)
        if (vi_id_equal(&all[i].env, env) || all[i].last < p->last)
            p = &all[i];
    if (!vi_id_equal(&p->env, env) || now - p->last > REMEMBERED_FOR)
        *p = (struct partly_known){*env, .since = now};

    p->last = now;
    return now - p->since > WAIT_MOST;
}

static void forget_wait(struct daemon *d, const struct vi_id *env)
{
    for (unsigned i = 0; i < PARTLY_KNOWN; i++)
        if (vi_id_equal(&d->remote->partly[i].env, env))
            d->remote->partly[i] = (struct partly_known){0};
}

/* The job itself deals with hosts and domains that are silent. */
static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    struct hosts_wait *w = r->call;
    const struct roster_host *h = partly_known_domain(r);

    if (h)
        snprintf(w->missing, sizeof w->missing, "%.80s %s, and may have guests of it", h->domain,
                 roster_reply_text(h->reply));
    else
        forget_wait(d, &r->question.env);

    if (d->stopping)
        rpc_error(w->call, VI_ECANCELED, "the peer is stopping");
    else if (h && !has_waited_enough(d, &r->question.env))
        rpc_error(w->call, VI_EAGAIN, "%s: try again in a moment", w->missing);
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

void remote_await_hosts(struct daemon *d, const struct env *e, struct hosts_wait *w)
{
    if (!e || e->protection.on || !may_be_abroad(d, e))
        w->go_on(w->arg);
    else if (!remote_ask_abroad(d, e, on_roster, w))
        rpc_busy(w->call);
}
