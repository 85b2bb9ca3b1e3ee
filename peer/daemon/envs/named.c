/* Environments at the control socket: the one that a call names, and the names of its hosts. */
#include "peer/daemon/envs/named.h"

#include "peer/base/err.h"

void envs_refuse_name(struct daemon *d, struct rpc_call *call, const char *name)
{
    if (!envs_refuse_ambiguous(d, call, name))
        rpc_error(call, VI_ENOTFOUND, "there is no environment `%s`; `violin env list` shows them",
                  name);
}

struct env *envs_named(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    struct env *e;
    e = envs_by_name(d, name);
    if (!e)
        envs_refuse_name(d, call, name);
    return e;
}

struct env *envs_named_in_full(struct daemon *d, struct rpc_call *call)
{
    const char *name = rpc_text(call, "name");
    char why[ENVS_NAMED_WHY];
    struct env *e = envs_named(d, call);

    if (!e || rpc_failed(call, envs_check_named(d, e, name, why, sizeof why), why))
        return NULL;
    return e;
}

void envs_write_hosts(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    put_array_of(w, "hosts", e->n_participants + (e->local_guests ? 1 : 0));
    if (e->local_guests)
        vi_write_str(w, d->me.name);
    for (unsigned i = 0; i < e->n_participants; i++)
        vi_write_str(w, net_member_name(d, &e->participants[i]));
}
