/* Decides whether a record about an environment is valid: is it whole, and was it signed by a host
 * that may sign it? */
#include "peer/daemon/envs/internal.h"

#include <string.h>

/* Only its home knows the delegations of another domain's host, and judges them. */
static bool has_operated(const struct daemon *d, const struct cert *signer)
{
    return !net_ours(d, signer) || keyring_has_operated(d->keyring, signer);
}

/* An existing bridge has other hosts' guests from the start. */
static bool only_creates(const struct env_definition *def)
{
    return def->version < 2 * ENV_CHANGE_COUNTS && !def->bridge[0] && !def->n_allowed &&
           !def->bandwidth;
}

/* A host may create an environment, and remove it while nobody else has changed it. */
bool envs_is_harmless(struct daemon *d, const struct env_definition *def, const struct cert *signer)
{
    const struct env *e = envs_by_id(d, &def->id);
    struct cert creator;

    if (!def->removed)
        return only_creates(def);
    return !e || (only_creates(&e->def) && !cert_decode(&creator, e->def.cert, e->def.cert_len) &&
                  !memcmp(creator.ed, signer->ed, CERT_KEY));
}

/* A removal takes a lock with it, so a host with guests waits until they are gone. */
static bool may_sign_definition(struct daemon *d, const struct env_definition *def,
                                const struct cert *signer)
{
    const struct env *e = envs_by_id(d, &def->id);
    bool abandons_guests = def->removed && e && (e->local_guests || e->kept);

    return keyring_may_change_envs(d->keyring, signer) &&
           (has_operated(d, signer) || (envs_is_harmless(d, def, signer) && !abandons_guests));
}

bool envs_good_definition(struct daemon *d, const struct gossip *g, const struct gossip_record *in)
{
    struct env_definition e;
    struct cert c;
    if (env_definition_decode(&e, in->bytes, in->len) ||
        !(!strcmp(e.home, d->me.cert.domain) ? keyring_reads(d->keyring, e.cert, e.cert_len, &c)
                                             : d->envs->hooks->foreign.may_define(d, &e, &c)))
        return false;
    return vi_id_equal(&e.id, &in->key) && identity_is_key_of(c.ed, &in->origin) &&
           e.version == in->version && may_sign_definition(d, &e, &c) &&
           !strcmp(e.home, c.domain) && env_record_verify(in->bytes, in->len, c.ed) == 0 &&
           d->envs->hooks->foreign.has_room_for(d, g, &e);
}

/* Returns false if the environment is unknown. A new one's other records come right behind its
 * definition, which the gossip may have accepted without having handed it over yet. */
static bool find_definition(struct daemon *d, const struct vi_id *env, struct env_definition *out)
{
    const struct env *e = envs_by_id(d, env);
    struct gossip_record r;

    if (e)
        *out = e->def;
    if (e || d->envs->ignores) /* a definition that this host can't use stays in the gossip */
        return e != NULL;

    return gossip_record_get(d->gossip, ENV_RECORD_DEFINITION, env, &r) &&
           !env_definition_decode(out, r.bytes, r.len) && !out->removed;
}

/* Is the record signed by its origin, and may that host define the environment? The definition must
 * be known before. */
static bool signed_like_definition(struct daemon *d, const struct vi_id *env, const uint8_t *cert,
                                   unsigned cert_len, const struct gossip_record *in)
{
    static struct env_definition def;
    struct cert c;
    if (!find_definition(d, env, &def))
        return false;

    memcpy(def.cert, cert, sizeof def.cert);
    def.cert_len = cert_len;
    if (!(!strcmp(def.home, d->me.cert.domain) ? keyring_reads(d->keyring, cert, cert_len, &c)
                                               : d->envs->hooks->foreign.may_define(d, &def, &c)))
        return false;

    /* A template only says what new guests are made from. */
    return identity_is_key_of(c.ed, &in->origin) && keyring_may_change_envs(d->keyring, &c) &&
           (env_is_template(in->kind) || has_operated(d, &c)) && !strcmp(def.home, c.domain) &&
           env_record_verify(in->bytes, in->len, c.ed) == 0;
}

bool envs_good_rules(struct daemon *d, const struct gossip_record *in)
{
    static struct env_rules r;
    struct vi_id its;
    if (env_rules_decode(&r, in->bytes, in->len))
        return false;

    env_rules_key(&its, &r.env, r.page);
    return vi_id_equal(&its, &in->key) && r.version == in->version &&
           signed_like_definition(d, &r.env, r.cert, r.cert_len, in);
}

bool envs_good_grant(struct daemon *d, const struct gossip_record *in)
{
    struct env_grant_record g;
    struct vi_id its;
    if (decode_signed(env_grant_record, &g, in->bytes, in->len))
        return false;

    env_grant_key(&its, &g.head.env);
    return vi_id_equal(&its, &in->key) && g.head.version == in->version &&
           signed_like_definition(d, &g.head.env, g.head.cert, g.head.cert_len, in);
}

bool envs_good_migration(struct daemon *d, const struct gossip_record *in)
{
    struct env_migration_record m;
    struct vi_id its;
    if (decode_signed(env_migration_record, &m, in->bytes, in->len))
        return false;

    env_migration_key(&its, &m.head.env);
    return vi_id_equal(&its, &in->key) && m.head.version == in->version &&
           signed_like_definition(d, &m.head.env, m.head.cert, m.head.cert_len, in);
}

const struct env *envs_ruled_by(struct daemon *d, const struct gossip_record *r)
{
    static struct env_rules page;
    struct env_annex a;
    if (r->kind == ENV_RECORD_RULES)
        return env_rules_decode(&page, r->bytes, r->len) ? NULL : envs_by_id(d, &page.env);
    return decode_signed(env_annex, &a, r->bytes, r->len) ? NULL : envs_by_id(d, &a.env);
}

bool envs_is_orphaned(struct daemon *d, const struct gossip_record *r)
{
    bool adds_to_one = r->kind == ENV_RECORD_RULES || r->kind == ENV_RECORD_PROTECTION ||
                       r->kind == ENV_RECORD_MIGRATION || r->kind == ENV_RECORD_GRANT ||
                       env_is_template(r->kind);

    return adds_to_one && !envs_ruled_by(d, r);
}

/* Only the home domain knows an environment's protection. */
static bool good_protection(struct daemon *d, const struct gossip_record *in)
{
    struct env_protection_record p;
    struct env_definition def;
    struct vi_id its;
    struct cert c;
    if (env_protection_decode(&p, in->bytes, in->len) || !find_definition(d, &p.env, &def) ||
        strcmp(def.home, d->me.cert.domain) || !keyring_reads(d->keyring, p.cert, p.cert_len, &c))
        return false;
    env_protection_key(&its, &p.env);
    return vi_id_equal(&its, &in->key) && identity_is_key_of(c.ed, &in->origin) &&
           p.version == in->version && keyring_may_change_envs(d->keyring, &c) && net_ours(d, &c) &&
           has_operated(d, &c) && env_record_verify(in->bytes, in->len, c.ed) == 0;
}

static bool good_template(struct daemon *d, const struct gossip_record *in)
{
    struct env_template_part p;
    struct vi_id its;
    if (decode_signed(env_template_part, &p, in->bytes, in->len) ||
        in->kind != ENV_RECORD_TEMPLATE + p.number)
        return false;

    env_template_key(&its, &p.head.env, in->kind);
    return vi_id_equal(&its, &in->key) && p.head.version == in->version &&
           signed_like_definition(d, &p.head.env, p.head.cert, p.head.cert_len, in);
}

static bool good_change(struct daemon *d, const struct gossip_record *in)
{
    struct env_change c;
    struct vi_id its;
    struct cert signer;
    if (env_change_decode(&c, in->bytes, in->len) ||
        cert_decode(&signer, c.head.cert, c.head.cert_len) || !net_ours(d, &signer))
        return false;
    if (env_change_has_expired(&c, vi_clock_wall()))
        return false;

    env_change_key(&its, &c.head.env, &c.is);
    return vi_id_equal(&its, &in->key) && c.head.version == in->version &&
           signed_like_definition(d, &c.head.env, c.head.cert, c.head.cert_len, in);
}

/* A list of the environments in which a host takes part. Only lists of members are accepted:
 * anybody can make keys, and could fill the store with lists that these sign. */
static bool good_list(const struct daemon *d, const struct gossip_record *in)
{
    bool first = in->kind == ENV_RECORD_TAKES_PART;
    struct env_takes_part t;
    struct vi_id id, its;
    bool good = false;
    if (decode_signed(env_takes_part, &t, in->bytes, in->len))
        return false;
    cert_peer_id(&id, t.key);
    for (unsigned list = first ? 0 : 1; list < (first ? 1 : ENV_LISTS * ENV_LIST_PARTS) && !good;
         list++) {
        env_list_key(&its, &id, list);
        good = vi_id_equal(&its, &in->key);
    }
    return good && vi_id_equal(&id, &in->origin) && t.version == in->version &&
           net_is_listed(d, &id) && !keyring_revoked(d->keyring, &id) &&
           env_record_verify(in->bytes, in->len, t.key) == 0;
}

bool envs_accept(struct daemon *d, const struct gossip_record *in)
{
    switch (in->kind) {
    case ENV_RECORD_DEFINITION: return envs_good_definition(d, d->gossip, in);
    case ENV_RECORD_RULES: return envs_good_rules(d, in);
    case ENV_RECORD_GRANT: return envs_good_grant(d, in);
    case ENV_RECORD_PROTECTION: return good_protection(d, in);
    case ENV_RECORD_MIGRATION: return envs_good_migration(d, in);
    case ENV_RECORD_CHANGE: return good_change(d, in);
    case ENV_RECORD_TAKES_PART:
    case ENV_RECORD_ALSO_TAKES_PART: return good_list(d, in);
    default: return env_is_template(in->kind) && good_template(d, in);
    }
}

int envs_may_remove(struct daemon *d, const struct env *e, char *why, size_t cap)
{
    if (!e || envs_is_foreign(d, e))
        return 0;

    const struct env_definition removal = {.id = e->def.id, .removed = true};
    return envs_is_harmless(d, &removal, &d->me.cert) ? 0 : net_check_operate(d, why, cap);
}

static bool signer_outdated(const struct daemon *d, const struct cert *c, bool all)
{
    struct vi_id signer;
    cert_peer_id(&signer, c->ed);
    return keyring_revoked(d->keyring, &signer) || keyring_env_withdrawn(d->keyring, c->ed) ||
           (!vi_id_equal(&c->authority, &d->me.cert.authority) &&
            (all || vi_id_equal(&signer, &d->me.id)));
}

bool envs_signature_outdated(const struct daemon *d, const struct cert *c, bool all)
{
    return signer_outdated(d, c, all) || !has_operated(d, c);
}

bool envs_definition_outdated(struct daemon *d, const struct env_definition *def,
                              const struct cert *signer, bool all)
{
    return envs_is_harmless(d, def, signer) ? signer_outdated(d, signer, all)
                                            : envs_signature_outdated(d, signer, all);
}
