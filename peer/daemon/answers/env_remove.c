/* The method `env.remove`. A removal can't be taken back, and goes by what the gossip says about
 * who takes part. After a crash or a failover that may be stale, so the hosts are asked first. */
#include "peer/daemon/answers/answers.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/host/jobs.h"
#include "peer/daemon/provision/provision.h"
#include "peer/daemon/remote/remote.h"
#include "peer/daemon/remote/roster.h"

struct removal {
    struct rpc_call *call;
    char name[128];
    bool force;
};

/* An order to remove must name one environment. Answers the call if it doesn't. */
static bool names_one(struct daemon *d, struct rpc_call *call, const char *name)
{
    const struct env *e = envs_by_name(d, name), *other = e ? envs_same_name(d, e) : NULL;
    char bridge[2][ENV_BRIDGE_MAX];
    if (!other || !strcmp(name, env_bridge_name(&e->def.id, bridge[0])))
        return true;
    rpc_error(call, VI_EEXIST,
              "several environments are called %s: name the one that you mean by its bridge, such "
              "as %s or %s",
              e->def.name, bridge[0], env_bridge_name(&other->def.id, bridge[1]));
    return false;
}

static bool may_be_abroad(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    struct abroad_host h;
    for (unsigned pos = 0; abroad_next(d, e, &pos, &h);)
        if (!h.given_up)
            return true;
    return abroad_say_silent(d, e, why, cap);
}

/* To give up an existing bridge ends no guest, and only its home removes another's environment. */
static bool concerns_guests(const struct daemon *d, const struct env *e)
{
    return e && !e->def.bridge[0] && !strcmp(e->def.home, d->me.cert.domain);
}

static bool waits_for_absent(struct daemon *d, const struct env *e)
{
    char why[300];

    return concerns_guests(d, e) &&
           (envs_say_absent(d, e, why, sizeof why) || may_be_abroad(d, e, why, sizeof why));
}

static void remove_env(struct daemon *d, const struct removal *order)
{
    const struct env *e = envs_by_name(d, order->name);
    char why[300] = "";
    if (e &&
        rpc_failed(order->call, host_job_admit_env_removal(d, &e->def.id, why, sizeof why), why))
        return;

    int err = waits_for_absent(d, e) ? VI_ESTATE : envs_remove(d, order->name, why, sizeof why);
    if (err == VI_ESTATE) /* it has guests; those that Violin made are removed first */
        provision_remove(d, order->call, order->name, order->force);
    else if (err)
        rpc_error(order->call, err, "%s", why[0] ? why : vi_strerror(err));
    else
        rpc_answer_nothing(order->call);
}

/* ---- is the gossip up to date? ---- */

/* An earlier release doesn't tell a member whether it takes part. */
static bool takes_part(const struct roster *r, unsigned host)
{
    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++)
        if (row->host == host && row->is.vcpus && vi_id_equal(&row->is.env, &r->question.env))
            return true;
    return r->host[host].takes_part;
}

/* A member that takes part, although the gossip hasn't said so yet; or NULL. */
static const struct roster_host *unknown_participant(const struct roster *r, const struct env *e)
{
    for (unsigned i = 0; e && i < r->n_hosts; i++) {
        const struct roster_host *h = &r->host[i];
        bool is_other_member = !h->domain[0] && !vi_id_equal(&h->id, &r->self);

        if (is_other_member && takes_part(r, i) && !envs_has_host(e, &h->id))
            return h;
    }
    return NULL;
}

static void on_roster(struct roster *r)
{
    struct daemon *d = r->arg;
    const struct removal *order = r->call;
    char host[DAEMON_NAME];
    if (rpc_failed(order->call, d->stopping ? VI_ECANCELED : 0, "the peer is stopping"))
        return;

    const struct roster_host *h = unknown_participant(r, envs_by_id(d, &r->question.env));
    if (h)
        rpc_error(order->call, VI_EAGAIN,
                  "%s has only just told of its guests of %s: try again in a moment",
                  roster_host_name(r, h, host), order->name);
    else
        remove_env(d, order);
}

void answers_do_env_remove(struct daemon *d, struct rpc_call *call)
{
    struct removal *order = rpc_state(call, sizeof *order);
    uint64_t force = 0;
    if (!order || !rpc_param_text(call, "name", true, order->name, sizeof order->name) ||
        !rpc_param_uint(call, "force", 1, &force) || !names_one(d, call, order->name))
        return;

    const struct env *e = envs_by_name(d, order->name);
    order->call = call;
    order->force = force == 1;

    if (concerns_guests(d, e) && net_awaits_members(d))
        rpc_error(call, VI_EAGAIN,
                  "%s has only just started, and hasn't heard all hosts yet: try again",
                  d->me.name);
    else if (!concerns_guests(d, e) || waits_for_absent(d, e))
        remove_env(d, order);
    else if (!remote_ask_roster(d, &(struct roster_question){.env = e->def.id}, on_roster, order))
        rpc_busy(call);
}
