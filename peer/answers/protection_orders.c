/* The control socket's methods that protect an environment, and end its protection. */
#include "peer/answers/internal.h"

#include "peer/base/err.h"

static void set(struct daemon *d, struct rpc_call *call, struct vi_reader *params,
                const struct env_protection *p)
{
    struct env *e = answers_env_named(d, call, params);
    char why[300];
    int err;
    if (!e)
        return;
    err = envs_protect(d, e, p, why, sizeof why);
    if (err)
        rpc_error(call, err, "%s", why);
    else
        rpc_answer_nothing(call);
}

void answers_do_env_protect(void *arg, struct rpc_call *call, struct vi_reader *params)
{
    uint64_t disks = 0, witnesses = ENV_WITNESSES;
    if (!rpc_param_uint(call, *params, "disks", 1, &disks) ||
        !rpc_param_uint(call, *params, "witnesses", UINT16_MAX, &witnesses))
        return;
    if (env_witnesses_valid(witnesses))
        set(arg, call, params, &(struct env_protection){true, disks == 1, (unsigned)witnesses});
    else
        rpc_error(call, VI_EINVAL, "`%u` is not a number of witnesses: use 3 or 5",
                  (unsigned)witnesses);
}

void answers_do_env_unprotect(void *arg, struct rpc_call *call, struct vi_reader *params)
{
    set(arg, call, params, &(struct env_protection){.on = false});
}
