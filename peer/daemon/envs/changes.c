/* Publishes and keeps the changes of change.h, and restores those that a record lacks.
 *
 * The record's signer restores them, since it has all changes that it made itself. Another host may
 * have the record without the change that explains it. So
 * others wait longer, and only act once they have the signer's change for that record. Should one
 * still restore an outdated change, the later one is restored in turn.
 */
#include "peer/daemon/envs/internal.h"

#include <string.h>

#include "gossip/extras.h"
#include "peer/base/err.h"

#define SIGNER_WAITS (2 * VI_SEC)
/* Up to a second for each member is added, so that few of them act. */
#define OTHERS_WAIT  (15 * VI_SEC)
#define EXPIRE_EVERY VI_HOUR

static bool may_change(const struct daemon *d, const struct env *e)
{
    return !e->removed && !envs_is_foreign(d, e) && net_may_change_envs(d);
}

/* The record that has this part, or zeros. A rule may be on any page, so the newest one counts. */
static struct gossip_record record_of(const struct daemon *d, const struct env *e,
                                      enum env_part part)
{
    unsigned kind = env_part_record(part), pages = part == ENV_PART_RULE ? ENV_PAGES : 1;
    struct gossip_record r, newest = {0};
    struct vi_id key = e->def.id;

    for (unsigned page = 0; page < pages; page++) {
        if (kind == ENV_RECORD_RULES)
            env_rules_key(&key, &e->def.id, page);
        else if (kind != ENV_RECORD_DEFINITION)
            envs_annex_key(&key, kind, e);
        if (gossip_record_get(d->gossip, (uint8_t)kind, &key, &r) && r.version > newest.version)
            newest = r;
    }
    return newest;
}

static bool next_change(const struct daemon *d, const struct env *e, size_t *pos,
                        struct env_change *c)
{
    struct gossip_record r;

    while (gossip_record_next(d->gossip, pos, &r))
        if (r.kind == ENV_RECORD_CHANGE && env_change_key_is_of(&r.key, &e->def.id) &&
            !env_change_decode(c, r.bytes, r.len) && vi_id_equal(&c->head.env, &e->def.id))
            return true;
    return false;
}

static enum env_remedy remedy_for(const struct daemon *d, const struct env *e,
                                  const struct env_change *c)
{
    if (!may_change(d, e) || !envs_part_lacks(e, &c->is))
        return ENV_REMEDY_NONE;
    return env_change_remedy(c, record_of(d, e, c->is.part).version, vi_clock_wall());
}

static bool is_signed_by(const struct env_change *c, const struct vi_id *host)
{
    struct cert signer;

    return !cert_decode(&signer, c->head.cert, c->head.cert_len) &&
           identity_is_key_of(signer.ed, host);
}

/* Does this host know why the part's record was signed? If not, what looks like a lost change may
 * be a later command. */
static bool is_explained(const struct daemon *d, const struct env *e, enum env_part part)
{
    struct gossip_record r = record_of(d, e, part);
    struct env_change c;

    bool was_dropped = part == ENV_PART_GUESTS && envs_grant_lacks_guests(&e->grant);
    if (was_dropped || vi_id_equal(&r.origin, &d->me.id))
        return true;
    for (size_t pos = 0; next_change(d, e, &pos, &c);)
        if (env_part_record(c.is.part) == r.kind && c.record_version >= r.version &&
            is_signed_by(&c, &r.origin))
            return true;
    return false;
}

void envs_compare_soon(struct daemon *d, struct env *e)
{
    vi_time now = daemon_now();

    if (!e->compare_at || e->compare_at > now + SIGNER_WAITS)
        e->compare_at = now + SIGNER_WAITS;
    d->envs->are_settled = false;
    e->step_in_at = now + OTHERS_WAIT + vi_rng_below(&d->rng, gossip_alive(d->gossip) + 1) * VI_SEC;
}

/* ---- publishing ---- */

static int sign_and_store(struct daemon *d, const struct vi_id *key, struct env_change *c)
{
    uint8_t b[ENV_RECORD_MAX];
    size_t cert_len;

    if (cert_encode(&d->me.cert, c->head.cert, sizeof c->head.cert, &cert_len))
        return VI_EINVAL;
    c->head.cert_len = (unsigned)cert_len;

    int len = encode_signed(env_change, c, d->me.ed_sk, b, sizeof b);
    if (len < 0)
        return len;
    int err =
        net_gossip_record(d, ENV_RECORD_CHANGE, key, &d->me.id, c->head.version, b, (size_t)len);
    return err ? err : daemon_store_put(d, STORE_RECORD, key, b, (size_t)len);
}

/* A failure doesn't fail the command, since the whole record has the value already. */
static void publish(struct daemon *d, const struct env *e, const struct env_value *v, uint64_t time)
{
    struct env_change c = {.head = {.env = e->def.id, .version = time},
                           .record_version = record_of(d, e, v->part).version,
                           .is = *v};
    struct gossip_record former;
    struct vi_id key;

    env_change_key(&key, &e->def.id, v);
    if (gossip_record_get(d->gossip, ENV_RECORD_CHANGE, &key, &former) && former.version >= time)
        c.head.version = former.version + 1;

    int err = sign_and_store(d, &key, &c);
    if (err)
        daemon_warn(d, WARN_GUEST,
                    "environment %s: the change of its %s can't be recorded, so a change on "
                    "another host may undo it: %s",
                    e->def.name, env_part_name(v->part), vi_strerror(err));
}

void envs_part_ordered(struct daemon *d, const struct env *e, struct env_value which)
{
    /* A restored change keeps its time, or it would beat a later one that is on its way. */
    if (d->envs->restoring || !may_change(d, e))
        return;

    envs_part_read(e, &which);
    publish(d, e, &which, (uint64_t)vi_clock_wall());
}

bool envs_part_has_change(const struct daemon *d, const struct env *e, struct env_value which)
{
    struct gossip_record r;
    struct vi_id key;

    env_change_key(&key, &e->def.id, &which);
    return gossip_record_get(d->gossip, ENV_RECORD_CHANGE, &key, &r);
}

/* Replaces a change by one that agrees with the record. Any later command still wins. */
static void supersede(struct daemon *d, const struct env *e, const struct env_change *c)
{
    struct env_value v = c->is;

    if (envs_part_lacks(e, &v))
        envs_part_read(e, &v);
    publish(d, e, &v, c->head.version + 1);
}

static void yield_to_unmarked_records(struct daemon *d, const struct env *e)
{
    struct env_change c;

    for (size_t pos = 0; next_change(d, e, &pos, &c);)
        if (remedy_for(d, e, &c) == ENV_REMEDY_YIELD)
            supersede(d, e, &c);
}

/* As the next signer, this host would restore the change, and so might undo a later command. */
static void yield_to_absent_signers(struct daemon *d, const struct env *e)
{
    struct env_change c;

    for (size_t pos = 0; next_change(d, e, &pos, &c);) {
        struct vi_id signer = record_of(d, e, c.is.part).origin;
        if (remedy_for(d, e, &c) != ENV_REMEDY_RESTORE || net_is_alive(d, &signer) ||
            is_explained(d, e, c.is.part))
            continue;

        daemon_warn(d, WARN_GUEST,
                    "environment %s was also changed on %s, which is absent: check its %s",
                    e->def.name, net_member_name(d, &signer), env_part_name(c.is.part));
        supersede(d, e, &c);
    }
}

uint64_t envs_begin_version(struct daemon *d, struct env *e, uint64_t least)
{
    /* Afterwards nobody could tell that these values are of an unmarked record. */
    yield_to_unmarked_records(d, e);
    yield_to_absent_signers(d, e);
    envs_compare_soon(d, e);
    return env_version_marked(least);
}

/* ---- restoring ---- */

static void restore(struct daemon *d, struct env *e, const struct env_change *c, bool last_try)
{
    const char *name = e->def.name, *part = env_part_name(c->is.part);
    char why[300] = "";

    d->envs->restoring = true;
    int err = envs_part_set(d, e, &c->is, why, sizeof why);
    d->envs->restoring = false;

    if (!err) {
        daemon_tell(d, EVENT_OF_ENV, name,
                    "environment %s was changed on two hosts: the change of its %s is merged", name,
                    part);
    } else if (last_try) {
        daemon_warn(d, WARN_GUEST,
                    "environment %s was changed on two hosts, and the change of its %s must be "
                    "repeated: %s",
                    name, part, why[0] ? why : vi_strerror(err));
        supersede(d, e, c);
    }
}

static void restore_all(struct daemon *d, struct env *e, bool steps_in, bool last_try)
{
    struct env_change c;

    for (size_t pos = 0; next_change(d, e, &pos, &c);) {
        enum env_remedy remedy = remedy_for(d, e, &c);
        if (remedy == ENV_REMEDY_NONE)
            continue;

        struct vi_id signer = record_of(d, e, c.is.part).origin;
        if (!steps_in && !vi_id_equal(&signer, &d->me.id))
            e->compare_at = e->compare_at ? e->compare_at : e->step_in_at;
        else if (remedy == ENV_REMEDY_YIELD)
            supersede(d, e, &c);
        else if (is_explained(d, e, c.is.part))
            restore(d, e, &c, last_try);
    }
}

/* For hosts that have never seen the list of guests. */
static void mend_grant(struct daemon *d, struct env *e, bool steps_in)
{
    if (!may_change(d, e) || !envs_grant_needs_mending(d, e))
        return;

    if (steps_in)
        envs_grant_sign_again(d, e);
    else if (!e->compare_at)
        e->compare_at = e->step_in_at;
}

void envs_changes_turn(struct daemon *d, struct env *e, vi_time now)
{
    bool steps_in = now >= e->step_in_at;

    if (!e->compare_at || now < e->compare_at)
        return;

    /* One change may need another: a limit needs its owner, a rule the place of a removed one. */
    e->compare_at = 0;
    restore_all(d, e, steps_in, false);
    restore_all(d, e, steps_in, true);
    mend_grant(d, e, steps_in);
}

/* ---- keeping ---- */

static struct env *env_of(struct daemon *d, const struct gossip_record *r)
{
    const struct env *e;

    switch (r->kind) {
    case ENV_RECORD_DEFINITION: return envs_by_id(d, &r->key);
    case ENV_RECORD_RULES:
    case ENV_RECORD_PROTECTION:
    case ENV_RECORD_MIGRATION:
    case ENV_RECORD_GRANT:
    case ENV_RECORD_CHANGE: e = envs_ruled_by(d, r); return e ? envs_at(d, e->place) : NULL;
    default: return NULL;
    }
}

void envs_changes_record(struct daemon *d, const struct gossip_record *r)
{
    struct env *e = env_of(d, r);
    if (!e)
        return;

    if (r->kind == ENV_RECORD_CHANGE)
        daemon_store_put(d, STORE_RECORD, &r->key, r->bytes, r->len);
    envs_compare_soon(d, e);
}

static bool read_row(const struct store_rows *r, struct env_change *c, struct cert *signer)
{
    return !env_change_decode(c, r->value, r->len) &&
           !cert_decode(signer, c->head.cert, c->head.cert_len);
}

static void forget(struct daemon *d, const struct vi_id *key)
{
    gossip_extra_drop(d->gossip, key);
    daemon_store_delete(d, STORE_RECORD, key);
}

/* The store also has those that have lost their place in the gossip. */
void envs_changes_expire(struct daemon *d, vi_time now)
{
    struct env_change c;

    if (now < d->envs->next_expiry)
        return;

    d->envs->next_expiry = now + EXPIRE_EVERY;
    for (struct store_rows r = store_rows(d->store, STORE_RECORD); store_next(&r);)
        if (!env_change_decode(&c, r.value, r.len) && env_change_has_expired(&c, vi_clock_wall()))
            forget(d, &r.key);
}

void envs_changes_load(struct daemon *d)
{
    struct env_change c;
    struct vi_id signer;
    struct cert cert;

    gossip_extras_declare(d->gossip, ENV_RECORD_CHANGE);
    for (struct store_rows r = store_rows(d->store, STORE_RECORD); store_next(&r);) {
        if (!read_row(&r, &c, &cert))
            continue;
        struct env *e = envs_by_id(d, &c.head.env);
        if (!e || env_change_has_expired(&c, vi_clock_wall())) {
            (void)store_delete(d->store, STORE_RECORD, &r.key);
            continue;
        }

        cert_peer_id(&signer, cert.ed);
        if (!keyring_revoked(d->keyring, &signer))
            (void)net_gossip_record(d, ENV_RECORD_CHANGE, &r.key, &signer, c.head.version, r.value,
                                    r.len);
        envs_compare_soon(d, e);
    }
}

void envs_changes_forget(struct daemon *d, const struct env *e)
{
    struct env_change c;
    struct vi_id key;

    for (size_t pos = 0; next_change(d, e, &pos, &c);) {
        env_change_key(&key, &e->def.id, &c.is);
        forget(d, &key);
    }
}

/* Otherwise a host that was away would refuse the latest change, and restore the one before. Only
 * the store still has what a revoked host has signed. */
void envs_changes_resign(struct daemon *d, bool all)
{
    struct env_change c;
    struct cert cert;

    for (struct store_rows r = store_rows(d->store, STORE_RECORD); store_next(&r);) {
        const struct env *e = read_row(&r, &c, &cert) ? envs_by_id(d, &c.head.env) : NULL;
        if (!e || !may_change(d, e) || env_change_has_expired(&c, vi_clock_wall()))
            continue;

        if (envs_signature_outdated(d, &cert, all))
            supersede(d, e, &c);
    }
}
