/* Finds the environment that a call at the control socket names. */
#include "peer/envs/named.h"

#include "peer/base/err.h"

struct env *envs_named(struct daemon *d, struct rpc_call *call)
{
    char name[128];
    struct env *e;
    if (!rpc_param_text(call, "name", true, name, sizeof name))
        return NULL;
    e = envs_by_name(d, name);
    if (!e)
        rpc_error(call, VI_ENOTFOUND, "there is no environment `%s`; `violin env list` shows them",
                  name);
    return e;
}
