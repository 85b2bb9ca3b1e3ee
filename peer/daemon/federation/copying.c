/* Copies records between the domain's gossip and that of the representatives.
 *
 * A host refuses the settings of an environment that it doesn't know, and gets them again only
 * seconds later. So definitions go first, and a lender knows a job's `run-time` at once. */
#include "peer/daemon/federation/internal.h"

#include <string.h>

static int put(struct gossip *g, unsigned kind, const struct vi_id *key, const struct vi_id *origin,
               uint64_t version, const uint8_t *bytes, size_t len, vi_time age)
{
    return gossip_put_record(g, daemon_now(), kind, key, origin, version, bytes, len, age);
}

/* Is it an environment that may span domains? */
static bool shared_tag(struct daemon *d, const uint8_t tag[ENV_TAG_SIZE])
{
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (!memcmp(e->def.id.b, tag, ENV_TAG_SIZE))
            return e->def.n_allowed || strcmp(e->def.home, d->me.cert.domain);
    return false;
}

static bool names_shared_env(struct daemon *d, unsigned n, const uint8_t *tags)
{
    for (unsigned i = 0; i < n; i++)
        if (shared_tag(d, tags + (size_t)i * ENV_TAG_SIZE))
            return true;
    return false;
}

/* Are these rules or settings of an environment whose home is our domain (ours), or another one
 * (not ours)? */
static bool rules_of(struct daemon *d, const struct gossip_record *r, bool ours)
{
    const struct env *e = envs_ruled_by(d, r);
    return e && ours == !strcmp(e->def.home, d->me.cert.domain) && (!ours || e->def.n_allowed);
}

/* Domains that have heard of an environment must also hear of its last `env deny`, and its end. */
static bool has_gone_out(const struct daemon *d, const struct gossip_record *r)
{
    struct gossip_record earlier;

    return gossip_record_get(d->federation->gossip, r->kind, &r->key, &earlier);
}

/* The representatives' gossip is only in memory. If both sides have lost a definition, the host
 * domain reminds the home that it has gone out. */
static bool definition_goes_out(struct daemon *d, const struct gossip_record *r)
{
    struct env_definition e;

    if (env_definition_decode(&e, r->bytes, r->len))
        return false;
    if (strcmp(e.home, d->me.cert.domain) != 0)
        return !e.removed && federation_knows(d, e.home) && !has_gone_out(d, r);
    return (e.n_allowed && !e.removed) || has_gone_out(d, r);
}

/* Does a record of the domain's gossip concern other domains? */
static bool goes_out(struct daemon *d, const struct gossip_record *r)
{
    struct federation_presence p;
    struct cert c;
    if (r->kind == ENV_RECORD_DEFINITION)
        return definition_goes_out(d, r);
    if (r->kind == ENV_RECORD_RULES || r->kind == ENV_RECORD_MIGRATION ||
        r->kind == ENV_RECORD_GRANT)
        return rules_of(d, r, true);
    if (r->kind != FEDERATION_RECORD_PRESENCE ||
        decode_signed(federation_presence, &p, r->bytes, r->len) ||
        cert_decode(&c, p.cert, p.cert_len) || strcmp(c.domain, d->me.cert.domain))
        return false;
    return !p.n || names_shared_env(d, p.n, (const uint8_t *)p.envs);
}

/* Does a record of the representatives' gossip concern our domain? */
static bool comes_in(struct daemon *d, const struct gossip_record *r)
{
    struct env_definition e;
    struct federation_presence p;
    struct cert c;
    if (r->kind == FEDERATION_RECORD_STATEMENT)
        return true;
    if (r->kind == ENV_RECORD_DEFINITION)
        return !env_definition_decode(&e, r->bytes, r->len) && strcmp(e.home, d->me.cert.domain) &&
               (env_allows(&e, d->me.cert.domain) || envs_by_id(d, &e.id));
    if (r->kind == ENV_RECORD_RULES || r->kind == ENV_RECORD_MIGRATION ||
        r->kind == ENV_RECORD_GRANT)
        return rules_of(d, r, false);
    /* The representatives' gossip keeps the presence of a host that has been revoked since. */
    if (r->kind != FEDERATION_RECORD_PRESENCE || federation_gone(d, &r->origin) ||
        decode_signed(federation_presence, &p, r->bytes, r->len) ||
        cert_decode(&c, p.cert, p.cert_len) || !strcmp(c.domain, d->me.cert.domain))
        return false;

    /* One that names only environments of third domains withdraws the one before it, too. */
    const struct federation_host *known = federation_host_of(d, &r->origin);
    const struct presence_page *was = known ? &known->page[p.page] : NULL;
    return names_shared_env(d, p.n, (const uint8_t *)p.envs) ||
           (was && (!p.n || names_shared_env(d, was->n, (const uint8_t *)was->envs)));
}

/* Copies our domain's revocations and rollovers, so that the other domains heed them. */
static void statement_out(struct daemon *d, const struct gossip_record *r)
{
    uint8_t b[1 + STATEMENT_MAX];
    struct vi_id key;
    if ((r->kind != KEY_RECORD_REVOCATION && r->kind != KEY_RECORD_ROLLOVER) ||
        r->len > STATEMENT_MAX)
        return;
    b[0] = r->kind;
    memcpy(b + 1, r->bytes, r->len);
    vi_id_hash(&key, "violin statement of a domain", b, r->len + 1, NULL, 0);
    (void)put(d->federation->gossip, FEDERATION_RECORD_STATEMENT, &key, &key, 1, b, r->len + 1, 0);
}

/* The limits are checked again here, because the domain's gossip may have records that the
 * representatives' gossip hasn't. */
static bool has_room(struct daemon *d, const struct gossip_record *r)
{
    struct env_definition e;
    struct federation_presence p;
    struct cert c;
    if (r->kind == ENV_RECORD_DEFINITION)
        return !env_definition_decode(&e, r->bytes, r->len) &&
               federation_room_definition(d, d->gossip, &e);
    return r->kind != FEDERATION_RECORD_PRESENCE ||
           (!decode_signed(federation_presence, &p, r->bytes, r->len) &&
            !cert_decode(&c, p.cert, p.cert_len) &&
            federation_room_presence(d, d->gossip, &r->key, p.page, c.domain));
}

static void copy_out(struct daemon *d, bool definitions)
{
    struct gossip_record r;

    for (size_t pos = 0; gossip_record_next(d->gossip, &pos, &r);) {
        if ((r.kind == ENV_RECORD_DEFINITION) != definitions)
            continue;

        statement_out(d, &r);
        if (goes_out(d, &r))
            (void)put(d->federation->gossip, r.kind, &r.key, &r.origin, r.version, r.bytes, r.len,
                      r.age);
    }
}

static void copy_in(struct daemon *d, bool definitions)
{
    struct gossip_record r, have;
    uint8_t b[GOSSIP_RECORD_MAX];

    for (size_t pos = 0; gossip_record_next(d->federation->gossip, &pos, &r);) {
        if ((r.kind == ENV_RECORD_DEFINITION) != definitions ||
            (gossip_record_get(d->gossip, r.kind, &r.key, &have) && have.version >= r.version) ||
            !comes_in(d, &r))
            continue;
        memcpy(b, r.bytes, r.len);
        if (!has_room(d, &r) ||
            put(d->gossip, r.kind, &r.key, &r.origin, r.version, b, r.len, r.age))
            continue;
        if (r.kind < FEDERATION_RECORD_TRUST)
            envs_record(d, r.kind, &r.key);
        else
            federation_take(d, r.kind, b, r.len, r.age);
    }
}

void represent_take_definitions(struct daemon *d)
{
    copy_in(d, true);
}

void represent_copy(struct daemon *d)
{
    copy_out(d, true);
    copy_out(d, false);
    copy_in(d, true);
    copy_in(d, false);
}
