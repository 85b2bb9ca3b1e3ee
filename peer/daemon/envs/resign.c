/* Signs the environments' records again whose signers new members would no longer believe. */
#include "peer/daemon/envs/internal.h"

#include <string.h>

#include "peer/base/log.h"

#define RESIGN_AGAIN (5 * VI_MIN) /* without news, since a record may have failed to be stored */

/* Otherwise a host that was away would refuse the removal, and keep the environment. */
static void resign_removals(struct daemon *d)
{
    struct env_definition def;
    struct gossip_record r;
    struct cert c;
    char why[300];

    for (size_t pos = 0; gossip_record_next(d->gossip, &pos, &r);)
        if (r.kind == ENV_RECORD_DEFINITION && !env_definition_decode(&def, r.bytes, r.len) &&
            def.removed && !cert_decode(&c, def.cert, def.cert_len) &&
            (keyring_env_withdrawn(d->keyring, c.ed) ||
             (net_ours(d, &c) && !keyring_has_operated(d->keyring, &c))))
            (void)envs_sign_definition(d, &def, why, sizeof why);
}

void envs_resign(struct daemon *d, bool all)
{
    static struct env_definition def;
    char why[300] = "";
    struct cert c;
    if (!net_may_change_envs(d))
        return;

    resign_removals(d);
    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (cert_decode(&c, e->def.cert, e->def.cert_len) || strcmp(c.domain, d->me.cert.domain))
            continue;
        envs_grant_resign(d, e, all);
        envs_template_resign(d, e, all);
        envs_protection_resign(d, e, all);
        envs_migration_resign(d, e, all);
        if (!envs_definition_outdated(d, &e->def, &c, all))
            continue;
        def = e->def;
        if (envs_sign_definition(d, &def, why, sizeof why))
            vi_log(VI_LOG_WARN, "env", "the definition of %s can't be signed again: %s", def.name,
                   why);
    }
    envs_changes_resign(d, all);
}

void envs_resign_if_due(struct daemon *d, vi_time now)
{
    bool has_new_statement = d->envs->statements_seen != d->keyring->n_taken;
    if (!net_may_change_envs(d) || (now < d->envs->resigns_at && !has_new_statement))
        return;

    d->envs->resigns_at = now + RESIGN_AGAIN;
    d->envs->statements_seen = d->keyring->n_taken;
    envs_resign(d, false);
}
