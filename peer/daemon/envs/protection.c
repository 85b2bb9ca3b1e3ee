/* Keeps, signs and publishes the record that says whether an environment's guests are restarted
 * elsewhere when their host dies. */
#include "peer/daemon/envs/internal.h"

#include <string.h>

#include "peer/base/fail.h"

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
    daemon_store_put(d, STORE_RECORD, &r->key, r->bytes, r->len);
    take(d, e, &p.is);
}

void envs_protection_load(struct daemon *d, struct env *e)
{
    struct env_protection_record p;
    struct stored_annex s;
    if (envs_annex_load(d, ENV_RECORD_PROTECTION, e, &s) &&
        !env_protection_decode(&p, s.bytes, s.len))
        e->protection = p.is;
}

static int publish(struct daemon *d, struct env *e, const struct env_protection *p)
{
    struct env_protection_record next = {.env = e->def.id, .is = *p};
    uint8_t b[ENV_RECORD_MAX];
    struct env_annex head;
    int err = envs_annex_begin(d, ENV_RECORD_PROTECTION, e, &head);
    if (err)
        return err;

    next.version = envs_begin_version(d, e, head.version);
    next.cert_len = head.cert_len;
    memcpy(next.cert, head.cert, head.cert_len);
    return envs_annex_publish(d, ENV_RECORD_PROTECTION, e, next.version, b,
                              env_protection_encode(&next, d->me.ed_sk, b, sizeof b));
}

int envs_may_protect(const struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (strcmp(e->def.home, d->me.cert.domain))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain protects it", e->def.name,
                       e->def.home);
    return net_check_env_right(d, why, cap);
}

int envs_protect(struct daemon *d, struct env *e, const struct env_protection *p, char *why,
                 size_t cap)
{
    unsigned usual_witnesses = e->protection.on ? e->protection.witnesses : ENV_WITNESSES;
    int err = envs_may_protect(d, e, why, cap);
    if (err)
        return err;
    /* Also if nothing changes here: another host's earlier order may still be on its way. */
    err = publish(d, e, p);
    if (err)
        return vi_fail(err, why, cap, "the protection of %s can't be published: %s", e->def.name,
                       vi_strerror(err));

    envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_PROTECTION});
    if (p->witnesses != usual_witnesses)
        envs_part_ordered(d, e, (struct env_value){.part = ENV_PART_WITNESSES});
    return 0;
}

void envs_protection_resign(struct daemon *d, struct env *e, bool all)
{
    int err;
    if (!envs_annex_outdated(d, ENV_RECORD_PROTECTION, e, all))
        return;
    err = publish(d, e, &e->protection);
    if (err)
        daemon_warn(d, WARN_GUEST, "the protection of %s can't be signed again: %s", e->def.name,
                    vi_strerror(err));
}
