/* The environments that this host knows: their definitions, their bridges, and who takes part.
 *
 * Definitions reach all members through the gossip's record store, and each host keeps them in its
 * own store, too. Every member creates the bridge of every environment that it knows, so that a
 * guest can be created on any host. A host takes part, which means that others send it the
 * environment's frames, as soon as it has one of the guests or expects one. */
#include "peer/daemon/envs/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/daemon/host/witness.h"

/* A removal's version has this bit, so that no change on a host that hasn't heard of it brings the
 * environment back. */
#define REMOVAL_COUNTS (UINT64_C(1) << 62)

/* ---- bridge and TAP ---- */

struct opening {
    struct daemon *d;
    struct vi_id env;
};

static void on_env_closed(void *arg, int err, const char *detail)
{
    (void)arg;
    if (err)
        vi_log(VI_LOG_WARN, "env", "the bridge of a removed environment can't be deleted: %s",
               detail);
}

static void on_opened(void *arg, int err, const char *detail, const struct agent_tap *tap)
{
    struct opening *o = arg;
    struct env *e = envs_by_id(o->d, &o->env);
    if (e)
        e->opening = false;
    if (err) {
        vi_log(VI_LOG_WARN, "env", "%s: its bridge can't be created: %s", e ? e->def.name : "?",
               detail);
        if (e) {
            e->retry_at = daemon_now() + 5 * VI_SEC;
            snprintf(e->problem, sizeof e->problem, "%s", detail);
            envs_warn(o->d);
        }
    } else if (!e) { /* the environment was removed meanwhile */
        close(tap->fd);
        (void)agent_env_close(host_agent(o->d), &o->env, true, on_env_closed, o->d);
    } else {
        e->open = true;
        e->problem[0] = '\0';
        envs_warn(o->d);
        o->d->envs->hooks->opened(o->d, e, tap->fd, tap->vnet);
        vi_log(VI_LOG_INFO, "env", "%s: bridge %s is ready", e->def.name, tap->bridge);
    }
    free(o);
}

static void open_env(struct daemon *d, struct env *e)
{
    struct opening *o = host_witness_only(d) ? NULL : calloc(1, sizeof *o);
    if (!o)
        return;
    o->d = d;
    o->env = e->def.id;
    e->opening = true;
    if (agent_env_open(host_agent(d), &e->def.id, (unsigned)d->cfg.overlay_mtu,
                       config_overlay_threads(&d->cfg), on_opened, o)) {
        e->opening = false;
        e->retry_at = daemon_now() + 5 * VI_SEC;
        free(o);
    }
}

/* A guest that has just come counts only with the next list. */
static bool has_incoming(struct daemon *d, const struct env *e)
{
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g))
        if (g->incoming && envs_has_guest(d, e, g))
            return true;
    return false;
}

/* Does this host have guests of it, as far as it knows? Their network must not vanish, nor a LAN
 * that it can carry to guests elsewhere, nor what a migration needs to end. */
static bool has_guests(struct daemon *d, const struct env *e)
{
    return !host_guests(d)->known || e->local_guests > e->lan.guests ||
           (e->lan.near && e->lan.others_lack) || envs_migrating(d, e) || has_incoming(d, e) ||
           d->envs->hooks->withholds(d, &e->def.id);
}

/* The warning that was just set says why. */
static void note_ignored(struct daemon *d)
{
    d->envs->ignores = true;
    snprintf(d->envs->ignored_because, WARNING_TEXT, "%s", daemon_warning(d, WARN_GUEST));
}

/* Those that still have no place or no bridge warn again. */
static void try_ignored(struct daemon *d)
{
    struct gossip_record r;
    d->envs->ignores = d->envs->has_made_way = false;
    if (!strcmp(daemon_warning(d, WARN_GUEST), d->envs->ignored_because))
        daemon_warn(d, WARN_GUEST, NULL);

    for (size_t pos = 0; gossip_record_next(d->gossip, &pos, &r);)
        if (r.kind == ENV_RECORD_DEFINITION && !envs_by_id(d, &r.key) &&
            !envs_spent(d, r.kind, r.bytes, r.len))
            envs_record(d, r.kind, &r.key);
}

void envs_turn(struct daemon *d, vi_time now)
{
    if (d->envs->has_made_way)
        try_ignored(d);
    if (d->envs->participants_due && now >= d->envs->participants_due)
        envs_participants(d);
    envs_changes_expire(d, now);
    if (d->envs->are_settled)
        return;

    d->envs->are_settled = true;
    for (struct env *e = envs_first(d); e; e = envs_next(d, e)) {
        if (e->removed && !has_guests(d, e))
            envs_record(d, ENV_RECORD_DEFINITION, &e->def.id); /* which may forget it */
        if (e->used && !e->open && !e->opening && e->retry_at <= now)
            open_env(d, e);
        if (e->used)
            envs_changes_turn(d, e, now);
        if (e->used && (e->removed || !e->open || e->compare_at))
            d->envs->are_settled = false;
    }
}

/* ---- definitions ---- */

static void forget_env(struct daemon *d, struct env *e)
{
    daemon_tell(d, EVENT_OF_ENV, e->def.name, "environment %s is removed", e->def.name);
    d->envs->hooks->closing(d, e);
    envs_changes_forget(d, e);
    envs_grant_forget(d, e);
    for (unsigned kind = ENV_RECORD_TEMPLATE; env_is_template(kind); kind++)
        envs_annex_forget(d, kind, e);
    envs_annex_forget(d, ENV_RECORD_PROTECTION, e);
    envs_annex_forget(d, ENV_RECORD_MIGRATION, e);
    if (e->open)
        (void)agent_env_close(host_agent(d), &e->def.id, true, on_env_closed, d);
    envs_undefine(d, e);

    const unsigned place = e->place; /* a loop over all environments goes on from there */
    memset(e, 0, offsetof(struct env, participants)); /* which is large, and counts for nothing */
    e->place = place;
}

static bool signed_here(const struct daemon *d, const struct env_definition *def)
{
    struct cert c;
    if (cert_decode(&c, def->cert, def->cert_len))
        return false;
    return identity_is_key_of(c.ed, &d->me.id);
}

/* Another host had created the environment, and this one didn't know it yet. If they want different
 * settings, the operator of the host whose definition doesn't count hears of it. */
static void say_settings(struct daemon *d, const struct env_definition *had,
                         const struct env_definition *def)
{
    if ((had->shares == def->shares && had->strict == def->strict) || !signed_here(d, had) ||
        signed_here(d, def) || def->version >= 2 * ENV_CHANGE_COUNTS)
        return;
    daemon_tell(d, EVENT_OF_ENV, def->name,
                "environment %s had been created on another host, and that host's settings "
                "count: %u shares, %s",
                def->name, def->shares, def->strict ? "strict" : "not strict");
}

/* The environment that has a bridge's name first keeps it. */
static bool bridge_is_taken(struct daemon *d, const struct env_definition *def)
{
    char bridge[ENV_BRIDGE_MAX];

    if (def->removed || envs_by_id(d, &def->id) ||
        !envs_by_bridge(d, env_bridge_name(&def->id, bridge)))
        return false;
    daemon_warn(
        d, WARN_GUEST,
        "environment %s can't be used on this host: another environment has the same bridge "
        "name %s. Remove this environment and create it again to get another one",
        def->name, bridge);
    note_ignored(d);
    return true;
}

static void take_definition(struct daemon *d, const struct env_definition *def)
{
    struct env *e = envs_by_id(d, &def->id);
    char bridge[ENV_BRIDGE_MAX];
    if (def->removed) {
        d->envs->has_made_way = d->envs->ignores;
        if (e && strcmp(def->home, d->me.cert.domain))
            daemon_warn(d, WARN_FEDERATION, NULL); /* if it still has too many, that comes again */
        if (e)
            forget_env(d, e);
        return;
    }
    if (e) {
        say_settings(d, &e->def, def);
        envs_define(d, e, def);
        e->removed = false;
        envs_bridge_load(d, e);
        d->envs->hooks->changed(d, e);
        envs_participants(d); /* other domains may be allowed now, or no longer */
        return;
    }
    if (bridge_is_taken(d, def))
        return;
    env_bridge_name(&def->id, bridge);
    for (unsigned i = 0; i < ENV_MAX; i++) {
        if (envs_at(d, i)->used)
            continue;
        if (!d->envs->env[i])
            d->envs->env[i] = calloc(1, sizeof *e);
        e = d->envs->env[i];
        if (!e) {
            daemon_warn(d, WARN_GUEST, "environment %s can't be used on this host: out of memory",
                        def->name);
            note_ignored(d);
            return;
        }
        d->envs->places += i == d->envs->places;
        e->used = true;
        d->envs->are_settled = false;
        e->known_since = daemon_now();
        e->place = i;
        envs_define(d, e, def);
        envs_bridge_load(d, e);
        envs_grant_load(d, e);
        envs_template_load(d, e);
        envs_protection_load(d, e);
        envs_migration_load(d, e);
        d->envs->hooks->known(d, e);
        daemon_tell(d, EVENT_OF_ENV, def->name, "environment %s is known, bridge %s", def->name,
                    def->bridge[0] ? def->bridge : bridge);
        if (def->bridge[0]) /* the last list says that the guests on it can't migrate */
            host_look_again(d);
        open_env(d, e);
        envs_participants(d);
        return;
    }
    daemon_warn(d, WARN_GUEST,
                "environment %s can't be used on this host, which knows %d others already: remove "
                "one that you don't need",
                def->name, ENV_MAX);
    note_ignored(d);
}

void envs_record(struct daemon *d, unsigned kind, const struct vi_id *key)
{
    struct gossip_record r;
    static struct env_definition def;
    struct env *e;
    if (!gossip_record_get(d->gossip, (uint8_t)kind, key, &r))
        return;
    if (kind == ENV_RECORD_TAKES_PART || kind == ENV_RECORD_ALSO_TAKES_PART) {
        envs_list_came(d, &r);
        return;
    }
    if (envs_is_orphaned(d, &r)) { /* it comes again, once this host can use the definition */
        gossip_record_drop(d->gossip, (uint8_t)kind, key);
        return;
    }
    d->envs->resigns_at = 0;
    envs_changes_record(d, &r);
    if (kind == ENV_RECORD_GRANT)
        envs_grant_came(d, &r);
    if (env_is_template(kind))
        envs_template_came(d, &r);
    if (kind == ENV_RECORD_PROTECTION)
        envs_protection_came(d, &r);
    if (kind == ENV_RECORD_MIGRATION)
        envs_migration_came(d, &r);
    if (kind != ENV_RECORD_DEFINITION || env_definition_decode(&def, r.bytes, r.len))
        return;
    e = envs_by_id(d, key);
    if (e && def.removed && has_guests(d, e)) {
        e->removed = true; /* the store keeps the definition, for a restart */
        d->envs->are_settled = false;
        return;
    }
    if (bridge_is_taken(d, &def)) /* it isn't stored, or it might come first at the next start */
        return;
    /* Another domain doesn't repeat for ever that it has removed an environment, so the store
     * doesn't keep that either. */
    if (def.removed && strcmp(def.home, d->me.cert.domain))
        daemon_store_delete(d, STORE_RECORD, key);
    else
        daemon_store_put(d, STORE_RECORD, key, r.bytes, r.len);
    take_definition(d, &def);
}

uint64_t envs_spent(void *d, uint8_t kind, const uint8_t *bytes, size_t len)
{
    struct env_definition def;
    struct env_annex head;
    if (kind == ENV_RECORD_CHANGE) /* in seconds, so that a full store keeps the removals */
        return decode_signed(env_annex, &head, bytes, len) ? 1 : 1 + head.version / VI_SEC;
    if (envs_is_orphaned(d, &(struct gossip_record){kind, .bytes = bytes, .len = len}))
        return 1;
    if (kind != ENV_RECORD_DEFINITION || env_definition_decode(&def, bytes, len) || !def.removed)
        return 0;
    /* A stored version may be a mere count, without a time. */
    return def.version < ENV_CHANGE_COUNTS ? 1
                                           : ENV_CHANGE_COUNTS - def.version % ENV_CHANGE_COUNTS;
}

/* own: those of this domain, or the others. */
static void load_definitions(struct daemon *d, bool own)
{
    static struct env_definition def;
    struct vi_id signer;
    struct cert c;
    for (struct store_rows r = store_rows(d->store, STORE_RECORD); store_next(&r);) {
        if (env_definition_decode(&def, r.value, r.len) ||
            cert_decode(&c, def.cert, def.cert_len) || own != !strcmp(def.home, d->me.cert.domain))
            continue;
        if (bridge_is_taken(d, &def)) {
            (void)store_delete(d->store, STORE_RECORD, &r.key);
            continue;
        }

        cert_peer_id(&signer, c.ed);
        int err = net_gossip_record(d, ENV_RECORD_DEFINITION, &r.key, &signer, def.version, r.value,
                                    r.len);
        if (!err)
            take_definition(d, &def);
        else if (err == VI_EFULL && def.removed)
            (void)store_delete(d->store, STORE_RECORD, &r.key); /* the domain has forgotten it */
    }
}

void envs_load(struct daemon *d)
{
    envs_load_lists(d);
    /* Of two stored definitions with one bridge, this domain's own counts. */
    load_definitions(d, true);
    load_definitions(d, false);
    envs_changes_load(d);
}

int envs_sign_definition(struct daemon *d, struct env_definition *def, char *why, size_t cap)
{
    struct env *e = envs_by_id(d, &def->id);
    uint8_t b[ENV_RECORD_MAX];
    size_t len;
    int n, err = net_check_env_right(d, why, cap);
    if (err)
        return err;
    if (e && e->removed)
        return vi_fail(VI_ESTATE, why, cap,
                       "%s was removed, and stays only until its guests on this host are gone",
                       def->name);
    if (bridge_is_taken(d, def))
        return vi_fail(VI_EEXIST, why, cap,
                       "its bridge would have the name of another one: choose another name");
    if (cert_encode(&d->me.cert, def->cert, sizeof def->cert, &len))
        return VI_EINVAL;
    def->cert_len = (unsigned)len;
    def->version += ENV_CHANGE_COUNTS;
    if (!envs_is_foreign(d, e) && !envs_is_harmless(d, def, &d->me.cert) &&
        net_check_operate(d, why, cap))
        return VI_EAUTH;
    if (def->removed && !strcmp(def->home, d->me.cert.domain))
        def->version |= REMOVAL_COUNTS;
    else if (e)
        def->version = envs_begin_version(d, e, def->version);
    n = encode_signed(env_definition, def, d->me.ed_sk, b, sizeof b);
    if (n < 0)
        return vi_fail(n, why, cap, "the environment's definition is too long: %s", vi_strerror(n));
    if (store_put(d->store, STORE_RECORD, &def->id, b, (size_t)n))
        return vi_fail(VI_EIO, why, cap, "%s", store_error(d->store));
    err = net_gossip_record(d, ENV_RECORD_DEFINITION, &def->id, &d->me.id, def->version, b,
                            (size_t)n);
    if (err == VI_EEXIST) /* the gossip has a later one, which this folder gets in the next turn */
        return vi_fail(VI_EAGAIN, why, cap, "another host has just changed %s: try again",
                       def->name);
    if (err)
        return vi_fail(err, why, cap, "the environment's definition can't be published: %s",
                       vi_strerror(err));
    take_definition(d, def);
    return 0;
}

static bool has_room(struct daemon *d, char *why, size_t cap)
{
    unsigned n = 0;

    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        n++;
    if (n >= ENV_MAX)
        snprintf(why, cap,
                 "there are %d environments, which is the most: remove one that you don't need",
                 ENV_MAX);
    return n < ENV_MAX;
}

/* Can an environment with these settings be created? */
static int check_new(struct daemon *d, const char *name, unsigned shares, char *why, size_t cap)
{
    const struct env *e;
    if (!env_name_valid(name))
        return vi_fail(
            VI_EINVAL, why, cap,
            "`%.40s` can't be an environment's name: use 1 to %d letters, digits, `.`, `_` "
            "and `-`, and begin with a letter or digit",
            name, ENV_NAME_MAX - 1);
    if (shares == 0 || shares > ENV_SHARES_MAX)
        return vi_fail(VI_EINVAL, why, cap, "%u is not a number of CPU shares: use 1 to %d", shares,
                       ENV_SHARES_MAX);
    e = envs_by_name(d, name);
    if (e && !e->removed && !strcmp(e->def.home, d->me.cert.domain))
        return vi_fail(VI_EEXIST, why, cap,
                       "there is an environment `%s` already, with the bridge %s: use that one, or "
                       "another name",
                       name, e->def.bridge[0] ? e->def.bridge : ENV_BRIDGE_OF(&e->def.id));
    return has_room(d, why, cap) ? 0 : VI_EFULL;
}

#define USUAL_SHARES 100 /* more than these take CPU time from other environments' guests */

static int create(struct daemon *d, const char *name, unsigned shares, bool strict,
                  const char *bridge, const struct vi_id *nonce, char *why, size_t cap)
{
    static struct env_definition def;
    int err = check_new(d, name, shares, why, cap);
    if (!err && shares > USUAL_SHARES)
        err = net_check_operate(d, why, cap);
    if (!err && bridge[0] && strict)
        err = vi_fail(VI_EINVAL, why, cap,
                      "an existing bridge can't be strict: Violin doesn't see its frames");
    if (!err && bridge[0])
        err = envs_may_declare(d, bridge, why, cap);
    if (err)
        return err;
    memset(&def, 0, sizeof def);
    snprintf(def.bridge, sizeof def.bridge, "%s", bridge);
    if (bridge[0])
        def.origin = d->me.id;
    snprintf(def.name, sizeof def.name, "%s", name);
    snprintf(def.home, sizeof def.home, "%s", d->me.cert.domain);
    def.shares = shares;
    def.strict = strict;
    def.version = ENV_CHANGE_COUNTS - (uint64_t)(vi_clock_wall() / VI_MSEC);
    if (nonce) {
        def.nonce = *nonce;
        env_definition_identify(&def);
    } else {
        envs_number(d, &def);
    }
    return envs_sign_definition(d, &def, why, cap);
}

int envs_create_alike(struct daemon *d, const char *name, unsigned shares, bool strict,
                      const char *bridge, char *why, size_t cap)
{
    return create(d, name, shares, strict, bridge, NULL, why, cap);
}

int envs_create(struct daemon *d, const char *name, unsigned shares, bool strict, char *why,
                size_t cap)
{
    struct vi_id nonce;

    vi_rng_id(&d->rng, &nonce);
    return create(d, name, shares, strict, "", &nonce, why, cap);
}

static struct vi_id nonce_of_successor(const struct vi_id *former)
{
    struct vi_id nonce;

    vi_id_hash(&nonce, "violin adopted environment", former->b, VI_ID_SIZE, NULL, 0);
    return nonce;
}

int envs_create_successor(struct daemon *d, const struct env_definition *former, const char *name,
                          char *why, size_t cap)
{
    const struct vi_id nonce = nonce_of_successor(&former->id);

    return create(d, name, former->shares, former->strict, "", &nonce, why, cap);
}

struct env *envs_successor(const struct daemon *d, const struct vi_id *former)
{
    const struct vi_id nonce = nonce_of_successor(former);

    for (struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (vi_id_equal(&e->def.nonce, &nonce) && !e->removed &&
            !strcmp(e->def.home, d->me.cert.domain))
            return e;
    return NULL;
}

static int set_allowed(struct daemon *d, const struct env *e, const char *domain, bool allow,
                       char *why, size_t cap)
{
    static struct env_definition def;
    unsigned at;
    if (!cert_name_ok(domain) || !strcmp(domain, e->def.home))
        return vi_fail(VI_EINVAL, why, cap,
                       "`%.64s` is not the name of another domain: `violin domains` shows them",
                       domain);
    if (strcmp(e->def.home, d->me.cert.domain))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain allows and denies it others",
                       e->def.name, e->def.home);
    if (allow && env_is_cardless(&e->def))
        return vi_fail(
            VI_EUNSUPPORTED, why, cap,
            "the guests of %s stay in this domain: without a network interface, another one "
            "couldn't tell them from its own",
            e->def.name);
    if (net_check_change_right(d, why, cap))
        return VI_EAUTH;
    def = e->def;
    for (at = 0; at < def.n_allowed && strcmp(def.allowed[at], domain); at++)
        ;
    if (allow == (at < def.n_allowed))
        return 0; /* nothing changes */
    if (allow && def.n_allowed == ENV_ALLOWED)
        return vi_fail(
            VI_EFULL, why, cap,
            "%s is allowed in %d other domains already, which is the most: use `violin env "
            "deny` first",
            e->def.name, ENV_ALLOWED);
    if (allow)
        snprintf(def.allowed[def.n_allowed++], sizeof def.allowed[0], "%s", domain);
    else
        memmove(def.allowed[at], def.allowed[at + 1],
                (size_t)(--def.n_allowed - at) * sizeof def.allowed[0]);
    return envs_sign_definition(d, &def, why, cap);
}

int envs_allow(struct daemon *d, const char *name, const char *domain, bool allow, char *why,
               size_t cap)
{
    const struct env *e = envs_by_name(d, name);
    struct env_value which = {.part = ENV_PART_ALLOWED};
    if (!e)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no environment `%.40s`: `violin env list` shows them", name);

    int err = set_allowed(d, e, domain, allow, why, cap);
    if (err)
        return err;
    snprintf(which.domain, sizeof which.domain, "%s", domain);
    envs_part_ordered(d, e, which);
    return 0;
}

int envs_limit(struct daemon *d, const char *name, enum env_part part, unsigned value, char *why,
               size_t cap)
{
    struct env *e = envs_by_name(d, name);
    static struct env_definition def;
    if (!e)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no environment `%.40s`: `violin env list` shows them", name);
    if (strcmp(e->def.home, d->me.cert.domain))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain limits it", e->def.name,
                       e->def.home);
    def = e->def;
    if (part == ENV_PART_SHARES)
        def.shares = value;
    else
        def.bandwidth = value;

    bool is_same = def.bandwidth == e->def.bandwidth && def.shares == e->def.shares;
    int err = is_same ? 0 : envs_sign_definition(d, &def, why, cap);
    if (!err)
        envs_part_ordered(d, e, (struct env_value){.part = part});
    return err;
}

int envs_remove(struct daemon *d, const char *name, char *why, size_t cap)
{
    const struct env *e = envs_to_remove(d, name);
    static struct env_definition def;
    if (!e)
        return vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no environment `%.40s`: `violin env list` shows them", name);
    if (strcmp(e->def.home, d->me.cert.domain) && d->envs->hooks->foreign.known(d, e->def.home))
        return vi_fail(VI_EAUTH, why, cap,
                       "%s belongs to the domain %s: only that domain removes it", e->def.name,
                       e->def.home);
    if (e->def.bridge[0] && !e->kept) {
        if (envs_may_undeclare(d, e, why, cap))
            return VI_EREFUSED;
    } else if (envs_count_users(d, e)) {
        return vi_fail(
            VI_ESTATE, why, cap,
            "%u host(s) have guests of %s, or had them a moment ago: stop or remove those that "
            "`violin guests --all` shows, then try again",
            envs_count_users(d, e), e->def.name);
    }
    def = e->def;
    def.removed = true;
    return envs_sign_definition(d, &def, why, cap);
}

/* ---- guests ---- */

struct env *envs_of_guest(const struct daemon *d, const struct hv_guest *g)
{
    if (g->n_vifs)
        return envs_by_bridge(d, g->vifs[0].bridge);
    return g->unread ? NULL : envs_by_declared(d, IFACE_NO_BRIDGE);
}

bool envs_has_guest(struct daemon *d, const struct env *e, const struct hv_guest *g)
{
    for (unsigned i = 0; i < g->n_vifs; i++)
        if (envs_by_bridge(d, g->vifs[i].bridge) == e)
            return true;
    return envs_of_guest(d, g) == e;
}

bool envs_joined_by(struct daemon *d, const struct hv_guest *g)
{
    const struct env *e = envs_of_guest(d, g);
    for (unsigned i = 1; i < g->n_vifs; i++)
        if (envs_by_bridge(d, g->vifs[i].bridge) != e)
            return true;
    return false;
}

/* A guest counts once in each environment that it has interfaces in. */
static void count_guest(struct daemon *d, const struct hv_guest *g)
{
    for (unsigned i = 0; i < g->n_vifs || i == 0; i++) {
        struct env *e = i ? envs_by_bridge(d, g->vifs[i].bridge) : envs_of_guest(d, g);
        bool declared = true;
        if (e && g->n_vifs)
            e->local_vifs += strcmp(g->vifs[i].bridge, e->lan.bridge) != 0;
        for (unsigned k = 0; e && k < g->n_vifs; k++) {
            if (envs_by_bridge(d, g->vifs[k].bridge) != e)
                continue;
            declared &= !strcmp(g->vifs[k].bridge, e->lan.bridge);
            e = k < i ? NULL : e;
        }
        if (e) {
            e->local_guests++;
            e->lan.guests += declared;
        }
    }
}

void envs_count_guests(struct daemon *d)
{
    unsigned all = 0;
    for (struct env *e = envs_first(d); e; e = envs_next(d, e))
        e->local_guests = e->local_vifs = e->lan.guests = 0;
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        all += envs_of_guest(d, g) != NULL;
        if (!g->incoming)
            count_guest(d, g);
    }
    host_set_env_guests(d, all);
    envs_publish(d);
    envs_warn(d);
}

static bool was_there(const struct hv_guest *list, const struct id_index *x,
                      const struct hv_guest *g)
{
    for (unsigned i = id_index_find(x, &g->uuid); i != ID_INDEX_NONE; i = id_index_next(x, i))
        if (list[i].incoming == g->incoming)
            return true;
    return false;
}

void envs_say_changes(struct daemon *d, const struct hv_guest *guests, unsigned n)
{
    struct id_index listed = {0};

    host_index_guests(&listed, guests, n);
    for (unsigned i = 0; i < n; i++) {
        struct env *e = envs_of_guest(d, &guests[i]);
        if (e && !guests[i].incoming &&
            !was_there(host_guests(d)->guest, &host_guests(d)->by_uuid, &guests[i]))
            daemon_tell(d, EVENT_OF_GUEST, guests[i].name, "guest %s of %s is on this host now, %s",
                        guests[i].name, e->def.name, hv_state_name(guests[i].state));
    }
    for (const struct hv_guest *g = host_first(d); g; g = host_next(d, g)) {
        struct env *e = envs_of_guest(d, g);
        if (e && !g->incoming && !was_there(guests, &listed, g))
            daemon_tell(d, EVENT_OF_GUEST, g->name, "guest %s of %s is no longer on this host",
                        g->name, e->def.name);
    }
}

static struct env *used_from(const struct daemon *d, unsigned place)
{
    while (place < d->envs->places && !d->envs->env[place]->used)
        place++;
    return place < d->envs->places ? d->envs->env[place] : NULL;
}

struct env *envs_first(const struct daemon *d)
{
    return used_from(d, 0);
}

struct env *envs_next(const struct daemon *d, const struct env *e)
{
    return used_from(d, e->place + 1);
}

unsigned envs_places(const struct daemon *d)
{
    return d->envs->places;
}

struct env *envs_at(const struct daemon *d, unsigned i)
{
    static struct env none;
    return d->envs->env[i] ? d->envs->env[i] : &none;
}

struct envs *envs_new(const struct envs_hooks *hooks)
{
    struct envs *e = calloc(1, sizeof *e);
    if (e)
        e->hooks = hooks;
    return e;
}

void envs_free(struct daemon *d)
{
    for (unsigned i = 0; d->envs && i < ENV_MAX; i++)
        free(d->envs->env[i]);
    if (d->envs)
        free(d->envs->guard);
    free(d->envs);
}
