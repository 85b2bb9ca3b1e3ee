/* The control socket's methods that start, stop and remove an environment's nodes. */
#include "peer/daemon/provision/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/base/fields.h"
#include "peer/common/config/node_list.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/federation/abroad.h"
#include "peer/daemon/host/saved.h"

/* nodes: NULL for a REMOVE. */
static void order(struct daemon *d, struct rpc_call *call, const char *name,
                  enum provision_kind kind, bool force, unsigned least,
                  const struct provision_nodes *nodes)
{
    const struct env *e = envs_by_name(d, name);
    char why[PROVISION_WHY] = "", absent[PROVISION_WHY];
    struct vi_id job;
    int err;
    if (!e) {
        envs_refuse_name(d, call, name);
        return;
    }
    if (strcmp(e->def.home, d->me.cert.domain)) {
        rpc_error(call, VI_EAUTH,
                  "%s is at home in %s, and only that domain can start, stop and remove "
                  "its guests",
                  e->def.name, e->def.home);
        return;
    }
    if (kind == PROVISION_START &&
        rpc_failed(call, envs_check_grant(e, 0, NULL, why, sizeof why), why))
        return;

    uint64_t run_time_s = kind == PROVISION_START
                              ? rpc_number_or(call, "run_time_s", ENV_RUN_TIME_STAYS)
                              : ENV_RUN_TIME_STAYS;
    bool changes_run_time =
        run_time_s != ENV_RUN_TIME_STAYS && run_time_s != e->migration.run_time_s;
    if (changes_run_time && rpc_failed(call, net_check_change_right(d, why, sizeof why), why))
        return;

    bool has_absent = envs_say_absent(d, e, absent, sizeof absent);
    if (kind == PROVISION_REMOVE &&
        (has_absent || abroad_say_silent(d, e, absent, sizeof absent))) {
        rpc_error(call, VI_ESTATE, "nothing of %s is removed: %s", e->def.name, absent);
        return;
    }

    vi_rng_id(&d->rng, &job);
    if (nodes)
        err = provision_order_nodes(d->provision->core, daemon_now(), &job, &e->def.id, e->def.name,
                                    kind, force, nodes, why, sizeof why);
    else
        err = provision_order(d->provision->core, daemon_now(), &job, &e->def.id, e->def.name, kind,
                              force, least, NULL, why, sizeof why);
    if (!err && run_time_s != ENV_RUN_TIME_STAYS)
        provision_order_run_time(d->provision->core, &job, (uint32_t)run_time_s);
    if (!err && kind == PROVISION_STOP && rpc_flag(call, "save"))
        provision_order_save(d->provision->core, &job);
    if (!err && has_absent && kind == PROVISION_START && e->protection.on)
        provision_order_ignore_absent(d->provision->core, &job);
    if (!rpc_failed(call, err, why))
        provision_answer_job(call, &job, NULL);
}

static bool read_nodes(struct rpc_call *call, const struct env *e, struct provision_nodes *out)
{
    const char *text = rpc_text(call, "nodes");
    char names[PROVISION_GUESTS + 1][NODE_LIST_NAME];
    if (!vi_has_field(rpc_params(call), "nodes"))
        return true;

    int n = node_list_expand(text, names, PROVISION_GUESTS + 1);
    if (n <= 0)
        return rpc_refuse(call, VI_EINVAL, "`%.80s` is not a list of nodes, such as %s-[1-4,7]",
                          text, e->def.name);

    for (int i = 0; i < n; i++) {
        int number = node_list_number(e->def.name, names[i]);
        if (number < 0 || number > PROVISION_GUESTS)
            return rpc_refuse(call, VI_EINVAL,
                              "`%s` is not a node of %s: give its number, or use `violin guest`",
                              names[i], e->def.name);
        out->is_named[number] = true;
    }
    return true;
}

static void start_or_stop(struct daemon *d, struct rpc_call *call, enum provision_kind kind)
{
    const struct env *e = envs_named(d, call);
    struct provision_nodes nodes = {0};

    if (e && read_nodes(call, e, &nodes))
        order(d, call, rpc_text(call, "name"), kind, rpc_flag(call, "force"), 0, &nodes);
}

void provision_do_env_start(struct daemon *d, struct rpc_call *call)
{
    start_or_stop(d, call, PROVISION_START);
}

void provision_do_env_stop(struct daemon *d, struct rpc_call *call)
{
    if (rpc_flag(call, "save") && rpc_flag(call, "force"))
        rpc_error(call, VI_EINVAL, HOST_SAVE_OR_FORCE);
    else
        start_or_stop(d, call, PROVISION_STOP);
}

void provision_do_env_shrink(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    bool force = rpc_flag(call, "force");
    uint64_t least = rpc_number(call, "from");

    /* The operator's file doesn't follow the owner's `resize`. */
    const char *owner = envs_owner(envs_by_name(d, name));
    if (least < 1)
        rpc_error(call, VI_EINVAL, "`from` must be from 1 to %d", PROVISION_GUESTS);
    else if (owner[0] && !force)
        rpc_error(call, VI_ESTATE,
                  "%s has more guests than the file says, and its owner %s may have added them: "
                  "raise `guests`, or use `--force` to delete them with their disks",
                  name, owner);
    else
        order(d, call, name, PROVISION_REMOVE, force, (unsigned)least, NULL);
}

void provision_remove(struct daemon *d, struct rpc_call *call, const char *name, bool force)
{
    order(d, call, name, PROVISION_REMOVE, force, 0, NULL);
}
