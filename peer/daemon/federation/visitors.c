/* See visitors.h. */
#include "peer/daemon/federation/visitors.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/common/keeper/settings.h"
#include "peer/daemon/apart/apart.h"
#include "peer/daemon/envs/lookup.h"

/* All that an environment's home may call here. What has no row is refused. A recovered guest is
 * open only to the rows with RPC_READ until somebody chooses. */
static const struct visit_rule rules[] = {
    {"guest.show", VISIT_GUEST, RPC_READ, "guest", "guest", VISIT_PLAIN},
    {"explain", VISIT_GUEST, RPC_READ, "guest", "guest", VISIT_PLAIN},
    {"guest.start", VISIT_GUEST, RPC_OPERATE, "guest", "guest yes anywhere", VISIT_NEEDS_QUOTA},
    {"guest.stop", VISIT_GUEST, RPC_OPERATE, "guest", "guest force save", VISIT_PLAIN},
    {"guest.reboot", VISIT_GUEST, RPC_OPERATE, "guest", "guest", VISIT_PLAIN},
    {"guest.remove", VISIT_GUEST, RPC_OPERATE, "guest", "guest check", VISIT_NOTES_DISKS},
    {"guest.lock", VISIT_GUEST, RPC_OPERATE, "guest", "guest", VISIT_PLAIN},
    {"guest.unlock", VISIT_GUEST, RPC_OPERATE, "guest", "guest", VISIT_PLAIN},
    {"guest.console", VISIT_GUEST, RPC_OPERATE, "guest", "guest position", VISIT_PLAIN},
    {"guest.screen", VISIT_GUEST, RPC_OPERATE, "guest", "guest", VISIT_PLAIN},
    {"guest.file", VISIT_GUEST, RPC_OPERATE, "guest", "guest here", VISIT_PLAIN},
    {"guest.backup", VISIT_GUEST, RPC_OPERATE, "guest", "guest stream to room without clone",
     VISIT_PLAIN},
    {"guest.recall", VISIT_GUEST, RPC_OPERATE | RPC_ENVS, "guest", "guest to", VISIT_PLAIN},
    {"handover.show", VISIT_HANDOVER, RPC_READ, "id", "id", VISIT_PLAIN},
    {"handover.cancel", VISIT_HANDOVER, RPC_OPERATE, "guest", "guest", VISIT_PLAIN},
    {"disk.remove", VISIT_DISK, RPC_OPERATE, "disk", "disk force unused", VISIT_PLAIN},
    {"env.recall", VISIT_ENV, RPC_OPERATE | RPC_ENVS, "env", "env", VISIT_PLAIN},
    {"env.move.show", VISIT_RECALL, RPC_READ, "id", "id", VISIT_PLAIN},
    {"env.move.cancel", VISIT_RECALL, RPC_OPERATE | RPC_ENVS, "id", "id", VISIT_PLAIN},
    {"env.look", VISIT_JOB, RPC_READ, "", "", VISIT_PLAIN},
    {"env.make", VISIT_JOB, RPC_OPERATE | RPC_ENVS, "", "", VISIT_PLAIN},
    {"env.start", VISIT_JOB, RPC_OPERATE | RPC_ENVS, "", "", VISIT_PLAIN},
    {"env.stop", VISIT_JOB, RPC_OPERATE | RPC_ENVS, "", "", VISIT_PLAIN},
    {"env.remove", VISIT_JOB, RPC_OPERATE | RPC_ENVS, "", "", VISIT_PLAIN}};

const struct visit_rule *visit_rule_of(const char *method)
{
    for (unsigned i = 0; i < ARRAY_SIZE(rules); i++)
        if (!strcmp(rules[i].method, method))
            return &rules[i];
    return NULL;
}

int visit_judge(struct daemon *d, const struct vi_id *from, const struct visit_rule *r, char *why,
                size_t cap)
{
    struct cert c;
    if (!r || !net_foreign(d, from, &c))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s doesn't allow another domain this command: `violin env move` recalls "
                       "its guests",
                       d->me.cert.domain);

    int err = r->access ? visit_may(d, from, r->access) : 0;
    if (err != VI_EAUTH)
        return err;
    return vi_fail(err, why, cap, "%s needs the %s to change guests in %s: see `violin delegate`",
                   c.host, r->access & RPC_ENVS ? "rights `operate` and `env`" : "right `operate`",
                   d->me.cert.domain);
}

bool visit_from_home(struct daemon *d, const struct vi_id *from, const struct env *e)
{
    struct cert c;
    return e && net_foreign(d, from, &c) && !strcmp(c.domain, e->def.home);
}

const struct env *visitor_env(const struct daemon *d, const struct vi_id *guest)
{
    struct found_guest g;
    if (!host_find_by_id(d, guest, &g) || !g.kept)
        return NULL;

    const struct env *e = envs_by_id(d, &g.kept->is.env);
    struct hv_description desc;
    if (!e || !strcmp(e->def.home, d->me.cert.domain) || !guest_described(&g.kept->is, &desc) ||
        guest_is_hosts_own(desc.options))
        return NULL;

    /* Another domain chooses its guests' UUIDs, so a domain with that UUID may be somebody else's.
     */
    return envs_of_found(d, &g) == e ? e : NULL;
}

/* While it is made or migrates, a visitor has no record here. */
static const struct env *visitor_present_env(const struct daemon *d, const struct vi_id *guest)
{
    const struct hv_guest *listed = host_guest(d, guest);
    const struct env *e = listed && listed->visits ? envs_of_guest(d, listed) : NULL;

    return envs_is_foreign(d, e) ? e : visitor_env(d, guest);
}

const struct env *visitor_disk_env(const struct daemon *d, const struct vi_id *disk)
{
    const struct hv_guest *listed = host_disk_guest(d, disk);
    const struct kept_guest *g;
    struct hv_description desc;
    if (listed)
        return visitor_present_env(d, &listed->uuid);

    for (unsigned pos = 0; (g = keeper_next(d->keeper, &pos));)
        if (envs_is_foreign(d, envs_by_id(d, &g->is.env)) && guest_described(&g->is, &desc) &&
            guest_disk_by_id(desc.disks, desc.n_disks, disk))
            return visitor_env(d, &g->is.uuid);
    return NULL;
}

const char *visitor_home(const struct daemon *d, const struct vi_id *guest)
{
    const struct env *e = visitor_present_env(d, guest);

    return e ? e->def.home : NULL;
}

const char *visitor_disk_home(const struct daemon *d, const struct vi_id *disk)
{
    const struct env *e = visitor_disk_env(d, disk);

    return e ? e->def.home : NULL;
}

void visitor_describe(struct daemon *d, const struct vi_id *guest, struct hv_description *out)
{
    const struct hv_guest *listed = host_guest(d, guest);
    const struct env *e = listed ? envs_of_guest(d, listed) : NULL;

    guest_set_hosts_own(out->options,
                        e && strcmp(e->def.home, d->me.cert.domain) && !visitor_env(d, guest));
}

const struct env *visitor_or_own_env(struct daemon *d, const struct vi_id *guest)
{
    const struct kept_guest *g = keeper_find(d->keeper, guest);
    const struct hv_guest *listed = host_guest(d, guest);
    const struct env *e = listed ? envs_of_guest(d, listed) : NULL;

    if (!e && g)
        e = envs_by_id(d, &g->is.env);
    return e && !strcmp(e->def.home, d->me.cert.domain) ? e : visitor_env(d, guest);
}

const struct env *visitor_granted_env(struct daemon *d, const struct vi_id *guest, const char *name)
{
    bool is_out_of_reach = visitor_env(d, guest) && apart_withholds(d, guest);

    return is_out_of_reach ? NULL : envs_if_granted(visitor_or_own_env(d, guest), name);
}
