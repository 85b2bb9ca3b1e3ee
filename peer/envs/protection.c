/* Keeps, signs and publishes the record that says whether an environment's guests are restarted
 * elsewhere when their host dies.
 *
 * The store's copy counts until the gossip brings another one. The gossip forgets what a revoked
 * host has signed, and that must not end a protection. */
#include "peer/envs/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"

struct stored {
    struct vi_id key, signer;
    struct env_protection_record record;
    struct cert cert;
    size_t len;
    uint8_t bytes[ENV_RECORD_MAX];
};

/* Sets s->key in any case. False: the environment has never been protected. */
static bool read_stored(struct daemon *d, const struct env *e, struct stored *s)
{
    env_protection_key(&s->key, &e->def.id);
    if (store_get(d->store, STORE_RECORD, &s->key, s->bytes, sizeof s->bytes, &s->len) ||
        env_protection_decode(&s->record, s->bytes, s->len) ||
        cert_decode(&s->cert, s->record.cert, s->record.cert_len))
        return false;
    cert_peer_id(&s->signer, s->cert.ed);
    return true;
}

static bool same(const struct env_protection *a, const struct env_protection *b)
{
    return a->on == b->on && a->disks == b->disks && a->witnesses == b->witnesses;
}

static void take(struct daemon *d, struct env *e, const struct env_protection *p)
{
    const char *name = e->def.name;
    if (same(&e->protection, p))
        return;
    e->protection = *p;
    daemon_event_done(d, p->on
                             ? daemon_event(d, EVENT_OF_ENV, name,
                                            "environment %s is to be protected by %u witnesses%s",
                                            name, p->witnesses, p->disks ? ", with its disks" : "")
                             : daemon_event(d, EVENT_OF_ENV, name,
                                            "environment %s is no longer protected", name));
    d->envs->hooks->changed(d, e);
}

void envs_protection_came(struct daemon *d, const struct gossip_record *r)
{
    struct env_protection_record p;
    struct env *e = env_protection_decode(&p, r->bytes, r->len) ? NULL : envs_by_id(d, &p.env);
    if (!e)
        return;
    if (store_put(d->store, STORE_RECORD, &r->key, r->bytes, r->len))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
    take(d, e, &p.is);
}

void envs_protection_load(struct daemon *d, struct env *e)
{
    struct stored s;
    if (!read_stored(d, e, &s))
        return;
    e->protection = s.record.is;
    if (!keyring_revoked(d->keyring, &s.signer))
        (void)net_gossip_record(d, ENV_RECORD_PROTECTION, &s.key, &s.signer, s.record.version,
                                s.bytes, s.len);
}

void envs_protection_forget(struct daemon *d, const struct env *e)
{
    struct stored s;
    if (read_stored(d, e, &s) && store_delete(d->store, STORE_RECORD, &s.key))
        daemon_warn(d, WARN_STORE, "%s", store_error(d->store));
}

static int publish(struct daemon *d, struct env *e, const struct env_protection *p)
{
    struct env_protection_record next = {
        .env = e->def.id, .version = (uint64_t)vi_clock_wall(), .is = *p};
    uint8_t b[ENV_RECORD_MAX];
    struct gossip_record r;
    struct vi_id key;
    size_t len;
    int n, err;
    env_protection_key(&key, &e->def.id);
    if (gossip_record_get(d->gossip, ENV_RECORD_PROTECTION, &key, &r) && r.version >= next.version)
        next.version = r.version + 1;
    if (cert_encode(&d->me.cert, next.cert, sizeof next.cert, &len))
        return VI_EINVAL;
    next.cert_len = (unsigned)len;
    n = env_protection_encode(&next, d->me.ed_sk, b, sizeof b);
    if (n < 0)
        return n;
    err = net_gossip_record(d, ENV_RECORD_PROTECTION, &key, &d->me.id, next.version, b, (size_t)n);
    if (!err)
        envs_record(d, ENV_RECORD_PROTECTION, &key);
    return err;
}

int envs_may_protect(const struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (strcmp(e->def.home, d->me.cert.domain)) {
        snprintf(why, cap, "%s belongs to the domain %s: only that domain protects it", e->def.name,
                 e->def.home);
        return VI_EAUTH;
    }
    return envs_may_sign(d, why, cap);
}

int envs_protect(struct daemon *d, struct env *e, const struct env_protection *p, char *why,
                 size_t cap)
{
    int err = envs_may_protect(d, e, why, cap);
    if (err)
        return err;
    /* Also if nothing changes here: another host's earlier order may still be on its way. */
    err = publish(d, e, p);
    if (err)
        snprintf(why, cap, "the protection of %s can't be published: %s", e->def.name,
                 vi_strerror(err));
    return err;
}

void envs_protection_resign(struct daemon *d, struct env *e, bool all)
{
    struct stored s;
    int err;
    if (!(d->me.cert.caps & CERT_ENV) || !read_stored(d, e, &s) ||
        !envs_signature_outdated(d, &s.cert, all))
        return;
    err = publish(d, e, &e->protection);
    if (err)
        daemon_warn(d, WARN_GUEST, "the protection of %s can't be signed again: %s", e->def.name,
                    vi_strerror(err));
}
