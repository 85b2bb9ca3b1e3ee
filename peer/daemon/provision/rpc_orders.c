/* The control socket's methods that start, stop and remove an environment's nodes. */
#include "peer/daemon/provision/internal.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/envs/named.h"
#include "peer/daemon/federation/abroad.h"

static void order(struct daemon *d, struct rpc_call *call, const char *name,
                  enum provision_kind kind, bool force, unsigned least)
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

    bool has_absent = envs_say_absent(d, e, absent, sizeof absent);
    if (kind == PROVISION_REMOVE &&
        (has_absent || abroad_say_silent(d, e, absent, sizeof absent))) {
        rpc_error(call, VI_ESTATE, "nothing of %s is removed: %s", e->def.name, absent);
        return;
    }

    vi_rng_id(&d->rng, &job);
    err = provision_order(d->provision->core, daemon_now(), &job, &e->def.id, e->def.name, kind,
                          force, least, NULL, why, sizeof why);
    if (!err && has_absent && kind == PROVISION_START && e->protection.on)
        provision_order_ignore_absent(d->provision->core, &job);
    if (!rpc_failed(call, err, why))
        provision_answer_job(call, &job, NULL);
}

static void by_name(struct daemon *d, struct rpc_call *call, enum provision_kind kind)
{
    order(d, call, rpc_text(call, "name"), kind, rpc_flag(call, "force"), 0);
}

void provision_do_env_start(struct daemon *d, struct rpc_call *call)
{
    uint64_t run_time_s = rpc_number_or(call, "run_time_s", ENV_RUN_TIME_STAYS);
    struct env *e = envs_named(d, call);
    char why[300] = "";

    if (e && !rpc_failed(call, envs_set_run_time(d, e, run_time_s, why, sizeof why), why))
        by_name(d, call, PROVISION_START);
}

void provision_do_env_stop(struct daemon *d, struct rpc_call *call)
{
    by_name(d, call, PROVISION_STOP);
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
        order(d, call, name, PROVISION_REMOVE, force, (unsigned)least);
}

void provision_remove(struct daemon *d, struct rpc_call *call, const char *name, bool force)
{
    order(d, call, name, PROVISION_REMOVE, force, 0);
}
