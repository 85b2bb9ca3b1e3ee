/* See receivers.h. They are in the record of the settings for migration. */
#include "peer/daemon/envs/receivers.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/envs/internal.h"

enum env_receiver envs_domain_may(const struct env *e, const char *domain)
{
    if (!strcmp(e->def.home, domain))
        return RECEIVER_READS;
    if (!e->migration.n_receivers || !env_allows(&e->def, domain))
        return RECEIVER_NOTHING;
    return env_receiver_may(&e->migration, domain);
}

bool envs_have_reader(const struct daemon *d, const char *domain)
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (strcmp(e->def.home, domain) != 0 && envs_domain_may(e, domain) >= RECEIVER_READS)
            return true;
    return false;
}

bool envs_is_read_abroad(const struct env *e)
{
    for (unsigned i = 0; i < e->def.n_allowed; i++)
        if (envs_domain_may(e, e->def.allowed[i]) >= RECEIVER_READS)
            return true;
    return false;
}

static bool names_host(const struct env *e, const struct vi_id *host)
{
    return env_receiver_may(&e->migration, ID_TEXT_OF(host)) == RECEIVER_RECOVERS;
}

bool envs_may_recover(struct daemon *d, const struct env *e, const struct vi_id *host)
{
    bool is_ours = vi_id_equal(host, &d->me.id) || net_is_member(d, host);
    struct cert c = d->me.cert;

    if (!is_ours && !net_foreign(d, host, &c))
        return false;
    return names_host(e, host) || envs_domain_may(e, c.domain) == RECEIVER_RECOVERS;
}

int envs_set_receiver(struct daemon *d, struct env *e, const char *who, enum env_receiver may,
                      char *why, size_t cap)
{
    struct env_value which = {.part = ENV_PART_RECEIVER};
    struct env_migration next = e->migration;

    if (!env_receiver_set(&next, who, may))
        return vi_fail(VI_EFULL, why, cap,
                       "%s names %d receivers already, which is the most: use `violin env deny` "
                       "first",
                       e->def.name, ENV_RECEIVERS);

    int err = envs_set_migration(d, e, &next, 0, why, cap);
    if (err)
        return err;

    snprintf(which.domain, sizeof which.domain, "%s", who);
    envs_part_ordered(d, e, which);
    return 0;
}

static void write_domains(struct vi_writer *w, const struct env *e, enum env_receiver least)
{
    for (unsigned i = 0; i < e->def.n_allowed; i++)
        if (envs_domain_may(e, e->def.allowed[i]) >= least)
            vi_write_str(w, e->def.allowed[i]);
}

void envs_write_receivers(struct daemon *d, struct vi_writer *w, const struct env *e)
{
    struct gossip_member m;

    if (!e->migration.n_receivers)
        return;

    put_array(w, "replicas_in");
    write_domains(w, e, RECEIVER_READS);
    vi_close(w);

    put_array(w, "recovery_by");
    write_domains(w, e, RECEIVER_RECOVERS);
    for (size_t pos = 0; gossip_member_next(d->gossip, &pos, &m);)
        if (names_host(e, &m.id))
            vi_write_str(w, net_member_name(d, &m.id));
    vi_close(w);
}
