/* Keeps and publishes the records that add to an environment's definition: its protection, and its
 * settings for migration.
 *
 * The store's copy counts until the gossip brings another one. The gossip forgets what a revoked
 * host has signed, and that must not undo what an operator has ordered. */
#include "peer/daemon/envs/internal.h"

#include "peer/base/err.h"

void envs_annex_key(struct vi_id *key, unsigned kind, const struct env *e)
{
    if (env_is_template(kind))
        env_template_key(key, &e->def.id, kind);
    else if (kind == ENV_RECORD_PROTECTION)
        env_protection_key(key, &e->def.id);
    else if (kind == ENV_RECORD_GRANT)
        env_grant_key(key, &e->def.id);
    else
        env_migration_key(key, &e->def.id);
}

bool envs_annex_read(struct daemon *d, unsigned kind, const struct env *e, struct stored_annex *s)
{
    envs_annex_key(&s->key, kind, e);
    return !store_get(d->store, STORE_RECORD, &s->key, s->bytes, sizeof s->bytes, &s->len) &&
           !decode_signed(env_annex, &s->head, s->bytes, s->len) &&
           !cert_decode(&s->cert, s->head.cert, s->head.cert_len);
}

bool envs_annex_load(struct daemon *d, unsigned kind, const struct env *e, struct stored_annex *s)
{
    struct vi_id signer;
    if (!envs_annex_read(d, kind, e, s))
        return false;

    cert_peer_id(&signer, s->cert.ed);
    if (!keyring_revoked(d->keyring, &signer))
        (void)net_gossip_record(d, kind, &s->key, &signer, s->head.version, s->bytes, s->len);
    return true;
}

void envs_annex_forget(struct daemon *d, unsigned kind, const struct env *e)
{
    struct stored_annex s;
    if (envs_annex_read(d, kind, e, &s))
        daemon_store_delete(d, STORE_RECORD, &s.key);
}

bool envs_annex_outdated(struct daemon *d, unsigned kind, const struct env *e, bool all)
{
    struct stored_annex s;
    return net_may_change_envs(d) && envs_annex_read(d, kind, e, &s) &&
           envs_signature_outdated(d, &s.cert, all);
}

int envs_annex_begin(struct daemon *d, unsigned kind, const struct env *e, struct env_annex *next)
{
    struct gossip_record r;
    struct vi_id key;
    size_t len;

    envs_annex_key(&key, kind, e);
    next->env = e->def.id;
    next->version = (uint64_t)vi_clock_wall();
    if (gossip_record_get(d->gossip, (uint8_t)kind, &key, &r) && r.version >= next->version)
        next->version = r.version + 1;

    if (cert_encode(&d->me.cert, next->cert, sizeof next->cert, &len))
        return VI_EINVAL;
    next->cert_len = (unsigned)len;
    return 0;
}

int envs_annex_publish(struct daemon *d, unsigned kind, const struct env *e, uint64_t version,
                       const uint8_t *bytes, int len)
{
    struct vi_id key;
    int err;
    if (len < 0)
        return len;

    envs_annex_key(&key, kind, e);
    err = net_gossip_record(d, kind, &key, &d->me.id, version, bytes, (size_t)len);
    if (!err)
        envs_record(d, kind, &key);
    return err;
}
