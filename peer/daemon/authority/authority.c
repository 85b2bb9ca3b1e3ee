/* Takes statements about keys, from the gossip or made here, keeps them in the store and acts on
 * them: a revoked peer is forgotten, and a new authority is trusted. */
#include "peer/daemon/authority/internal.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/daemon/core/rpc_fields.h"

#define RECHECKS 24 /* 5 s apart; the members get their new certificates within a minute or so */

/* ---- certificates that the store has of members ---- */

static bool kept_cert(void *arg, const struct vi_id *peer, struct cert *c)
{
    struct daemon *d = arg;
    uint8_t b[1 + GOSSIP_ADDR_MAX + CERT_MAX];
    struct known_peer p;
    size_t len;
    if (store_get(d->store, STORE_PEER, peer, b, sizeof b, &len) ||
        !net_known_peer_read(&p, b, len))
        return false;
    *c = p.cert;
    return true;
}

/* ---- opening ---- */

static int load_statements(struct daemon *d, unsigned kind)
{
    struct store_rows r = store_rows(d->store, STORE_STATEMENT);
    while (store_next(&r))
        if (r.len > 1 && r.value[0] == kind)
            (void)keyring_take(d->keyring, kind, r.value + 1, r.len - 1);
    return r.err;
}

static void load_times(struct daemon *d)
{
    d->keyring->times = (struct keyring_times){.seen = store_number(d->store, "clock-seen", 0),
                                               .latest = store_number(d->store, "clock-latest", 0),
                                               .off_since = store_number(d->store, "off-since", 0),
                                               .back_at = store_number(d->store, "back-at", 0)};
}

static void follow_clock(struct daemon *d)
{
    const struct keyring_times *t = &d->keyring->times;
    struct keyring_times was = *t;
    if (!keyring_saw(d->keyring, vi_clock_wall()))
        return;

    /* `seen` comes last: after a crash between these, the leap is noticed again. */
    if (t->back_at != was.back_at) {
        daemon_keep_number(d, "off-since", t->off_since);
        daemon_keep_number(d, "back-at", t->back_at);
    }
    daemon_keep_number(d, "clock-latest", t->latest);
    daemon_keep_number(d, "clock-seen", t->seen);
}

int authority_open(struct daemon *d, char *why, size_t cap)
{
    const uint8_t *authority;
    struct authority *a = d->authority;
    trust_init(&a->trust, d->me.cert.domain, d->me.authority);
    keyring_init(&a->ring, &d->me, &a->trust);
    d->keyring = &a->ring;
    d->keyring->arg = d;
    d->keyring->kept = kept_cert;
    if (load_statements(d, KEY_RECORD_ROLLOVER) || load_statements(d, KEY_RECORD_DELEGATION) ||
        load_statements(d, KEY_RECORD_REVOCATION))
        return vi_fail(VI_EIO, why, cap, "%s", store_error(d->store));
    (void)keyring_tick(d->keyring, vi_clock_wall());
    /* The certificate names its authority. The file `authority.pub` may still be the older one's if
     * the peer was killed between writing the two. */
    authority = trust_own_key(d->keyring->trust, &d->me.cert.authority, NULL);
    if (authority)
        memcpy(d->me.authority, authority, CERT_KEY);
    if (cert_verify(&d->me.cert, d->me.authority, d->me.cert.not_before) == VI_EAUTH)
        return identity_bad_cert(d->cfg.state_dir, "cert",
                                 "is damaged, or `authority.pub` is: its signature is wrong", why,
                                 cap);
    load_times(d);
    if (store_unread(d->store))
        return VI_EIO;
    follow_clock(d);
    d->authority->enforce = true;
    /* A stored environment may be signed by a host without `operate`, which new members refuse. The
     * wait lets later changes arrive first. */
    d->authority->sign_again_at = daemon_now() + VI_MIN;
    authority_issue_recover(d);
    return 0;
}

void authority_free(struct daemon *d)
{
    if (!d->authority)
        return;
    if (d->authority->waiting)
        rpc_error(d->authority->waiting, VI_ECANCELED, "the peer is stopping");
    keyring_free(&d->authority->ring);
    invites_free(d->authority->invites);
    free(d->authority);
    d->authority = NULL;
}

/* ---- statements ---- */

static uint64_t version_of(unsigned kind, const uint8_t *bytes, size_t len, struct vi_id *key)
{
    struct revocation r;
    struct delegation e;
    struct rollover o;
    if (kind == KEY_RECORD_REVOCATION && !revocation_decode(&r, bytes, len)) {
        statement_key(key, kind, r.key);
        return r.issue;
    }
    if (kind == KEY_RECORD_DELEGATION && !delegation_decode(&e, bytes, len)) {
        statement_key(key, kind, e.d.issuer);
        return (uint64_t)e.d.not_before;
    }
    if (kind == KEY_RECORD_ROLLOVER && !rollover_decode(&o, bytes, len)) {
        statement_key(key, kind, o.before);
        return rollover_version(&o);
    }
    return 0;
}

static int put_record(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len)
{
    struct vi_id key;
    uint64_t version = version_of(kind, bytes, len, &key);
    if (!version || !keyring_accept(d->keyring, kind, &key, &key, version, bytes, len))
        return VI_EAUTH; /* a retired authority's: no other peer would accept it */
    return net_gossip_record(d, kind, &key, &key, version, bytes, len);
}

void authority_load(struct daemon *d)
{
    for (struct store_rows r = store_rows(d->store, STORE_STATEMENT); store_next(&r);)
        if (r.len > 1)
            (void)put_record(d, r.value[0], r.value + 1, r.len - 1);
}

static int keep(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len)
{
    uint8_t b[1 + STATEMENT_MAX];
    struct vi_id key;
    if (!version_of(kind, bytes, len, &key))
        return VI_EPROTO;
    b[0] = (uint8_t)kind;
    memcpy(b + 1, bytes, len);
    return daemon_store_put(d, STORE_STATEMENT, &key, b, len + 1);
}

/* If the delegation is this host's own, it may do more or less from now on. */
static void own_delegation(struct daemon *d, const struct delegation *e)
{
    char why[300];
    uint8_t b[CERT_DELEG_MAX];
    size_t len;
    if (memcmp(e->d.issuer, d->me.ed_pk, CERT_KEY) ||
        (d->me.has_delegation && !memcmp(&d->me.delegation, &e->d, sizeof e->d)))
        return;
    if (cert_delegation_encode(&e->d, b, sizeof b, &len))
        return;
    if (identity_write_file(d->cfg.state_dir, "delegation", b, len, why, sizeof why))
        daemon_warn(d, WARN_STORE, "%s", why);
    d->me.delegation = e->d;
    d->me.has_delegation = true;
    if (e->d.caps & ~d->me.cert.caps & CERT_ENV)
        d->authority->rest_until = 0;
    daemon_tell(d, EVENT_OF_KEYS, d->me.name, "this host may now act for the authority: %s",
                CAPS_TEXT_OF(e->d.caps));
}

/* What the host signed a moment before it lost a right may have reached only some members. These
 * sign it again, so that all agree. A member that hears of the loss late must not: it may have
 * accepted later changes. */
static void plan_to_sign_again(struct daemon *d, const struct cert_delegation *e)
{
    if ((e->caps & DELEGATION_NO_ENV || !caps_operate(e->caps)) &&
        llabs(vi_clock_wall() - e->not_before) < VI_MIN)
        d->authority->sign_again_at = daemon_now() + 10 * VI_SEC;
}

/* Acts on a new statement. */
static void changed(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len)
{
    struct revocation r;
    struct delegation e;
    struct rollover o;
    struct vi_id id;
    char text[VI_ID_TEXT];
    if (kind == KEY_RECORD_REVOCATION && !revocation_decode(&r, bytes, len)) {
        cert_peer_id(&id, r.key);
        vi_id_format(&id, text);
        text[8] = 0;
        d->authority->enforce = true;
        daemon_tell(d, EVENT_OF_REVOKED, r.host[0] ? r.host : text, "%s (%s) was revoked by %s%s%s",
                    r.host[0] ? r.host : "a host", text, authority_issuer(d, r.delegated, &r.by),
                    r.why[0] ? ": " : "", r.why);
    } else if (kind == KEY_RECORD_DELEGATION && !delegation_decode(&e, bytes, len)) {
        own_delegation(d, &e);
        plan_to_sign_again(d, &e.d);
    } else if (kind == KEY_RECORD_ROLLOVER && !rollover_decode(&o, bytes, len)) {
        daemon_tell(d, EVENT_OF_KEYS, d->me.cert.domain,
                    o.retired ? "an authority of %s is retired" : "%s has a new authority",
                    d->me.cert.domain);
        d->authority->next = 0;
        d->authority->rechecks = RECHECKS;
        if (o.retired)
            daemon_warn(d, WARN_ROLLOVER, NULL);
    }
}

bool authority_accept(struct daemon *d, const struct gossip_record *in)
{
    if (keyring_accept(d->keyring, in->kind, &in->key, &in->origin, in->version, in->bytes,
                       in->len))
        return true;
    if (in->kind == KEY_RECORD_ROLLOVER && keyring_contradicts(d->keyring, in->bytes, in->len))
        daemon_warn(d, WARN_ROLLOVER,
                    "an authority of this domain has named two successors: its key is stolen, or "
                    "two rollovers were made at once; this host follows the one it heard of first");
    return false;
}

static void take(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len)
{
    int err = keyring_take(d->keyring, kind, bytes, len);
    if (err == VI_EEXIST)
        return;
    if (err) {
        vi_log(VI_LOG_WARN, "keys", "a statement about a key can't be accepted: %s",
               vi_strerror(err));
        return;
    }
    (void)keep(d, kind, bytes, len);
    changed(d, kind, bytes, len);
}

void authority_record(struct daemon *d, unsigned kind, const struct vi_id *key)
{
    struct gossip_record r;
    uint8_t b[STATEMENT_MAX];
    if (kind < KEY_RECORD_REVOCATION || kind > KEY_RECORD_ROLLOVER) /* another folder's record */
        return;
    if (!gossip_record_get(d->gossip, (uint8_t)kind, key, &r) || r.len > sizeof b)
        return;
    memcpy(b, r.bytes, r.len); /* the gossip may free its copy with its next step */
    take(d, kind, b, r.len);
}

int authority_publish(struct daemon *d, unsigned kind, const uint8_t *bytes, size_t len)
{
    struct vi_id key;
    uint64_t version = version_of(kind, bytes, len, &key);
    int err;
    if (!version || !keyring_accept(d->keyring, kind, &key, &key, version, bytes, len))
        return VI_EAUTH;
    err = keep(d, kind, bytes, len);
    if (err)
        return err;
    err = keyring_take(d->keyring, kind, bytes, len);
    if (err && err != VI_EEXIST)
        return err;
    if (!err)
        changed(d, kind, bytes, len);
    err = net_gossip_record(d, kind, &key, &key, version, bytes, len);
    return err == VI_EEXIST ? 0 : err;
}

/* ---- judgements ---- */

/* Has another member that name? Members that have left or are held dead don't count. */
static bool name_taken(struct daemon *d, const struct vi_id *peer, const char *host)
{
    struct gossip_member m;
    size_t pos = 0;
    while (gossip_member_next(d->gossip, &pos, &m))
        if (member_may_live(&m) && !strcmp(m.name, host) && !vi_id_equal(&m.id, peer))
            return true;
    return false;
}

static bool authority_refuses_join(void *arg, const uint8_t ed[CERT_KEY], const char *host,
                                   char *why, size_t cap)
{
    struct daemon *d = arg;
    struct vi_id id;
    const struct revoked *e;
    cert_peer_id(&id, ed);
    e = blocklist_find(&d->keyring->revoked, &id);
    if (e)
        snprintf(why, cap,
                 "this host's key was revoked%s%.60s; to join with new ones, remove `key` from its "
                 "state folder",
                 e->r.why[0] ? ": " : "", e->r.why);
    else if (name_taken(d, &id, host))
        snprintf(
            why, cap,
            "`%.40s` is a living member: choose another name with --host, or end that one first",
            host);
    else
        return false;
    return true;
}

bool authority_authority(struct daemon *d, uint8_t secret[64])
{
    uint8_t pk[CERT_KEY];
    size_t len;
    if (identity_read_file(d->cfg.state_dir, "authority", secret, 64, &len) || len != 64 ||
        !identity_key_whole(secret))
        return false;
    crypto_sign_ed25519_sk_to_pk(pk, secret);
    if (memcmp(pk, trust_newest(d->keyring->trust), CERT_KEY) == 0)
        return true;
    sodium_memzero(secret, 64);
    return false;
}

const char *authority_issuer(struct daemon *d, bool delegated, const struct cert_delegation *by)
{
    struct vi_id id;
    struct cert c;
    static char name[CERT_NAME_MAX + 1];
    if (!delegated)
        return "the authority";
    cert_peer_id(&id, by->issuer);
    if (!(d->gossip && net_is_listed(d, &id)) && kept_cert(d, &id, &c)) {
        memcpy(name, c.host, sizeof name);
        return name;
    }
    return net_member_name(d, &id);
}

/* ---- enforcement ---- */

static void turn_out(struct daemon *d, struct revoked *e)
{
    struct mesh_peer_info info;
    uint8_t b[STATEMENT_MAX];
    size_t len;
    if (mesh_peer_find(mesh_io_core(d->mesh), &e->peer, &info)) {
        /* Tell the peer that it was revoked. After this, nothing more is sent to it. */
        if (info.up && revocation_encode(&e->r, b, sizeof b, &len) == 0)
            calls_tell(d->calls, &e->peer, CALL_REVOKED, b, len);
    }
    net_forget(d, &e->peer);
    d->authority->hooks->turned_out(d, &e->peer);
    daemon_store_delete(d, STORE_PEER, &e->peer);
}

static void enforce(struct daemon *d)
{
    struct blocklist *b = &d->keyring->revoked;
    d->authority->enforce = false;
    for (unsigned i = 0; i < b->n; i++) {
        if (b->e[i].enforced)
            continue;
        b->e[i].enforced = true;
        if (vi_id_equal(&b->e[i].peer, &d->me.id)) {
            const char *when = LOCAL_TIME_OF(b->e[i].r.at / VI_SEC, "%F %R");

            mesh_io_mute(d->mesh); /* the others would only refuse its handshakes */

            daemon_warn(
                d, WARN_REVOKED,
                "this host's key was revoked (%s)%s%.100s; to come back, join again with new keys",
                when, b->e[i].r.why[0] ? ": " : "", b->e[i].r.why);
        } else {
            turn_out(d, &b->e[i]);
        }
    }
}

void authority_told(struct daemon *d, const uint8_t *body, size_t len)
{
    struct revocation r;
    struct vi_id key;
    if (revocation_decode(&r, body, len))
        return;
    statement_key(&key, KEY_RECORD_REVOCATION, r.key);
    if (keyring_accept(d->keyring, KEY_RECORD_REVOCATION, &key, &key, r.issue, body, len))
        (void)authority_publish(d, KEY_RECORD_REVOCATION, body, len);
}

void authority_turn(struct daemon *d, vi_time now)
{
    struct authority *k = d->authority;
    if (k->enforce)
        enforce(d);
    if (now < k->next)
        return;
    k->next = now + VI_SEC;
    follow_clock(d);
    if (keyring_tick(&k->ring, vi_clock_wall()))
        daemon_tell(d, EVENT_OF_KEYS, d->me.cert.domain,
                    "an old authority of %s is no longer trusted", d->me.cert.domain);
    /* Members may have had their new certificates before this host knew the new authority. */
    if (k->rechecks && now >= k->recheck_at) {
        net_recheck(d);
        k->rechecks--;
        k->recheck_at = now + 5 * VI_SEC;
    }
    if (k->sign_again_at && now >= k->sign_again_at) {
        k->sign_again_at = 0;
        k->hooks->sign_again(d, false);
    }
    if (now >= k->next_authority) {
        k->next_authority = now + 10 * VI_SEC;
        authority_issue_turn(d);
    }
    authority_renew_turn(d, now);
}

/* ---- members ---- */

/* The member's certificate, or NULL if it can't be read. Valid until the next call. */
static const struct cert *shown(const struct gossip_member *m)
{
    static struct cert c;
    return cert_decode(&c, m->cert, m->cert_len) ? NULL : &c;
}

void authority_write_member(struct daemon *d, struct vi_writer *w, const struct gossip_member *m)
{
    uint32_t caps = keyring_caps(d->keyring, m->key, vi_clock_wall());
    const struct cert *c = shown(m);
    if (caps)
        put_text(w, "capabilities", CAPS_TEXT_OF(caps));
    if (c) {
        put_bool(w, "may_change_environments", keyring_may_change_envs(d->keyring, c));
        put_text(w, "issued_by", authority_issuer(d, c->delegated, &c->by));
        put_number(w, "cert_until", (double)c->not_after / 1e6);
    }
}

struct authority *authority_new(const struct authority_hooks *hooks)
{
    struct authority *a = calloc(1, sizeof *a);
    if (a)
        a->hooks = hooks;
    return a;
}

/* ---- hosts that join ---- */

int authority_open_invites(struct daemon *d)
{
    d->authority->invites = invites_new(d->store, &d->me);
    if (!d->authority->invites)
        return VI_ENOMEM;
    authority_configure(d);
    return 0;
}

void authority_configure(struct daemon *d)
{
    invites_rules(d->authority->invites, (vi_time)d->cfg.cert_lifetime * VI_SEC,
                  authority_refuses_join, d);
    invites_on_rights(d->authority->invites, authority_give_operate);
}

bool authority_psk(void *arg, const struct vi_id *token, uint8_t psk[32])
{
    struct daemon *d = arg;
    return invites_secret(d->authority->invites, token, psk);
}

size_t authority_admission(struct daemon *d, const struct mesh_effect *fx, uint8_t out[JOIN_MAX],
                           char admitted[CERT_NAME_MAX + 1])
{
    return invites_admit(d->authority->invites, vi_clock_wall(), &fx->token, fx->x, fx->data,
                         fx->len, out, admitted);
}
