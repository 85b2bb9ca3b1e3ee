/* Deletes a node for an owner's `rebuild`. Only what `env.resize` can make again may go, and only
 * what is the owner's. With `check`, nothing is deleted, and the node may still run. */
#include "peer/daemon/owners/internal.h"

/* False: the call has its error. */
static bool can_be_made_again(struct owner_request *q, const struct env *e)
{
    int number = grant_node_number(e->def.name, q->name);
    struct provision_spec spec;
    char why[300];

    if (number < 1)
        return rpc_refuse(q->call, VI_EAUTH, "%s is not a node, so it can't be rebuilt", q->name);
    if (!provision_template(e, &spec))
        return rpc_refuse(q->call, VI_ESTATE, "no new nodes can be made: ask the operator");
    if (provision_unsure(q->d, e, why, sizeof why))
        return rpc_refuse(q->call, VI_ESTATE,
                          "some hosts don't answer, so no node can be made: try again later");

    return !provision_check_grant(e, (unsigned)number, &spec, why, sizeof why) ||
           rpc_refuse(q->call, VI_EAUTH, "a new %s would exceed your grant: ask the operator",
                      q->name);
}

static void remove_node(struct owner_request *q)
{
    if (!q->check) {
        owner_begin_for_guest(q);
        return;
    }
    put_bool(rpc_begin_map(q->call), "removed", false);
    rpc_end(q->call);
}

static void on_snapshots(void *arg, int err, const void *bytes, size_t len)
{
    struct owner_request *q = arg;
    if (owner_failed(q, q->d->stopping ? VI_ECANCELED : err))
        return;

    const struct env *e = owner_env(q->d, &q->is, true);
    if (!e)
        rpc_error(q->call, VI_EAUTH, "your grant has just ended");
    else if (!owner_has_all_snapshots(e->grant.owner, bytes, len))
        rpc_error(q->call, VI_EAUTH,
                  "%s has snapshots that aren't yours, and would lose them: ask the operator",
                  q->name);
    else
        remove_node(q);
}

static void on_unlocked(struct owner_request *q)
{
    if (!can_be_made_again(q, envs_by_id(q->d, &q->is.env)))
        return;

    if (q->abroad) /* `env move` leaves a guest with snapshots at home */
        remove_node(q);
    else
        owner_list_snapshots(q, on_snapshots);
}

static void on_found(struct owner_request *q)
{
    owner_check_lock(q, on_unlocked);
}

void owner_do_remove(struct daemon *d, struct rpc_call *call)
{
    struct owner_request *q = owner_request_new(d, call);
    if (!q)
        return;
    q->check = rpc_flag(call, "check");

    if (envs_by_id(d, &q->is.env)->grant.may_rebuild)
        owner_find_guest(q, on_found);
    else
        rpc_error(call, VI_EAUTH, "your grant doesn't allow rebuilding: ask the operator");
}
