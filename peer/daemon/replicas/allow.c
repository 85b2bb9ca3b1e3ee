/* The method `env.receiver`, at an environment's home: who may keep replicas of it, and who may
 * recover it from them. */
#include <string.h>
#include <sys/param.h>

#include "peer/base/fail.h"
#include "peer/daemon/envs/receivers.h"
#include "peer/daemon/replicas/internal.h"

struct permission {
    char env[DAEMON_NAME], who[CERT_NAME_MAX + 1];
    uint64_t allow, recover;
};

/* A member that is absent may be the very one whose right is to be taken back. */
static bool find_member(struct daemon *d, const char *name, struct vi_id *id)
{
    struct gossip_member m;
    unsigned found = 0;

    if (!vi_id_parse(id, name))
        return true;
    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        if (!strcmp(net_member_name(d, &m.id), name) && !found++)
            *id = m.id;
    return found == 1;
}

static int set_for_member(struct daemon *d, struct env *e, const struct permission *p,
                          const struct vi_id *member, char *why, size_t cap)
{
    if (!p->recover)
        return vi_fail(VI_EINVAL, why, cap,
                       "%s is a member, and may keep replicas while it has the right `operate`: "
                       "see `violin delegate`",
                       p->who);
    return envs_set_receiver(d, e, ID_TEXT_OF(member),
                             p->allow ? RECEIVER_RECOVERS : RECEIVER_NOTHING, why, cap);
}

/* The other domain hears of the environment only if that is allowed there. */
static int set_for_domain(struct daemon *d, struct env *e, const struct permission *p, char *why,
                          size_t cap)
{
    enum env_receiver had = envs_domain_may(e, p->who);
    enum env_receiver named = p->recover ? RECEIVER_RECOVERS : RECEIVER_READS;
    int err = p->allow ? envs_allow(d, p->env, p->who, true, why, cap) : 0;

    if (err)
        return err;
    return envs_set_receiver(d, e, p->who, p->allow ? MAX(had, named) : MIN(had, named - 1), why,
                             cap);
}

static int set(struct daemon *d, const struct permission *p, char *why, size_t cap)
{
    struct env *e = envs_by_name(d, p->env);
    struct vi_id member;

    if (!e)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no environment `%s`: `violin env list` shows them", p->env);
    if (strcmp(e->def.home, d->me.cert.domain) != 0)
        return vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain allows replicas of it",
                       e->def.name, e->def.home);
    if (net_check_change_right(d, why, cap))
        return VI_EAUTH;

    bool is_other = strcmp(p->who, e->def.home) != 0;
    if (is_other && (federation_find(d, p->who) || env_allows(&e->def, p->who)))
        return set_for_domain(d, e, p, why, cap);
    if (find_member(d, p->who, &member))
        return set_for_member(d, e, p, &member, why, cap);
    return vi_fail(VI_ENOTFOUND, why, cap,
                   "`%s` is neither a federated domain nor one member: see `violin domains` and "
                   "`violin members`",
                   p->who);
}

void replicas_do_receiver(struct daemon *d, struct rpc_call *call)
{
    struct permission p = {.allow = 1};
    char why[REPLICA_WHY];

    p.allow = rpc_number_or(call, "allow", p.allow);
    p.recover = rpc_flag(call, "recover");
    if (!rpc_copy_text(call, "name", p.env, sizeof p.env) ||
        !rpc_copy_text(call, "receiver", p.who, sizeof p.who) ||
        rpc_failed(call, set(d, &p, why, sizeof why), why))
        return;

    envs_write_receivers(d, rpc_begin_map(call), envs_by_name(d, p.env));
    rpc_end(call);
}
