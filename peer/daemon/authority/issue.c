/* Makes statements about keys: revocations, delegations and rollovers. The authority makes them on
 * the host that has its secret key in the state folder; some of them a delegate can make, too.
 *
 * A rollover replaces the authority's key in these steps, so that a crash never loses one:
 *   1. write the new key to the file `authority.next`;
 *   2. store the statement that names it as the successor;
 *   3. copy the old key to `authority.old`, which stays until the old authority is retired;
 *   4. write the new key to `authority`, and remove `authority.next`.
 * The next start finishes an interrupted rollover if the statement was stored, and undoes it if
 * not. */
#include "peer/daemon/authority/internal.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/text.h"

static const char no_authority[] =
    "the authority's secret key isn't on this host (`authority` in the state folder); "
    "run this where it is, or restore it: violin authority import";

static void remove_file(const struct daemon *d, const char *name)
{
    (void)unlink(PATH_OF("%s/%s", d->cfg.state_dir, name));
}

/* ---- finding a member by what the operator typed ---- */

struct wanted {
    const char *text;
    size_t hex; /* how many digits of an id the text has; 0: it is a name */
    const struct keyring *ring;
    unsigned found;
    struct vi_id id;
    uint8_t ed[CERT_KEY];
    char host[CERT_NAME_MAX + 1];
};

static void consider(struct wanted *w, const struct cert *c)
{
    struct vi_id id;
    cert_peer_id(&id, c->ed);
    if (strcmp(c->domain, w->ring->trust->domain) ||
        (strcmp(c->host, w->text) && !(w->hex && !strncasecmp(ID_TEXT_OF(&id), w->text, w->hex))))
        return;
    if (blocklist_find(&w->ring->revoked, &id))
        return; /* a revoked host's name may belong to another host now */
    w->found++;
    w->id = id;
    memcpy(w->ed, c->ed, CERT_KEY);
    memcpy(w->host, c->host, sizeof w->host);
}

/* Not those that find_member() has considered, with today's name. */
static void consider_kept(struct daemon *d, struct wanted *w)
{
    struct gossip_member m;
    struct known_peer p;
    for (struct store_rows r = store_rows(d->store, STORE_PEER); store_next(&r);)
        if (!(gossip_member_find(d->gossip, &r.key, &m) && m.cert_len) &&
            net_known_peer_read(&p, r.value, r.len))
            consider(w, &p.cert);
}

/* Finds a member by its name or the beginning of its id, even if it has been gone for long. */
static int find_member(struct daemon *d, const char *text, struct wanted *w, char *why, size_t cap)
{
    struct gossip_member m;
    struct cert c;
    size_t pos = 0, n = strlen(text);
    memset(w, 0, sizeof *w);
    w->text = text;
    w->ring = d->keyring;
    if (n >= 8 && n <= 32 && strspn(text, "0123456789abcdefABCDEF") == n)
        w->hex = n;
    while (gossip_member_next(d->gossip, &pos, &m))
        if (!cert_decode(&c, m.cert, m.cert_len)) {
            /* The certificate has the name that the host joined with, and the gossip the beginning
             * of today's. Another host may be called by the old name by now. */
            if (strncmp(c.host, m.name, GOSSIP_NAME_MAX) != 0 && cert_name_ok(m.name))
                memcpy(c.host, m.name, sizeof m.name);
            consider(w, &c);
        }
    if (w->found == 0 || w->hex)
        consider_kept(d, w);
    if (w->found == 1)
        return 0;
    if (w->found)
        snprintf(why, cap,
                 "more than one member is called `%.64s`; give its id (`violin members --json` "
                 "shows it)",
                 text);
    else
        snprintf(why, cap,
                 "`%.64s` is not a member: give its name, or at least the first 8 digits of its id",
                 text);
    return w->found ? VI_EEXIST : VI_ENOTFOUND;
}

bool authority_find_host(struct daemon *d, const char *who, struct vi_id *peer)
{
    struct wanted w;
    char why[200];
    if (find_member(d, who, &w, why, sizeof why))
        return false;

    *peer = w.id;
    return true;
}

/* ---- revocations ---- */

/* Signs with the authority's key if it is on this host, else with this host's delegation. The
 * authority's revocations have higher issue numbers than any delegate's. */
static int sign_revocation(struct daemon *d, struct revocation *r)
{
    struct vi_id authority;
    const struct cert_delegation *mine;
    uint8_t secret[64];
    int err;
    if (authority_authority(d, secret)) {
        cert_authority_id(&authority, trust_newest(d->keyring->trust));
        r->issue = (r->issue >= REVOKE_ISSUE_AUTHORITY ? r->issue : REVOKE_ISSUE_AUTHORITY) + 1;
        err = revocation_sign(r, &authority, NULL, secret);
        sodium_memzero(secret, sizeof secret);
        return err;
    }
    mine = keyring_mine(d->keyring, CERT_REVOKE, vi_clock_wall(), &authority);
    if (!mine || r->issue >= REVOKE_ISSUE_AUTHORITY - 1)
        return VI_EAUTH;
    r->issue++;
    return revocation_sign(r, &authority, mine, d->me.ed_sk);
}

static int say_revocation(struct daemon *d, struct revocation *r)
{
    uint8_t b[STATEMENT_MAX];
    size_t len;
    int err = sign_revocation(d, r);
    if (!err)
        err = revocation_encode(r, b, sizeof b, &len);
    return err ? err : authority_publish(d, KEY_RECORD_REVOCATION, b, len);
}

/* A host that joins now would not believe revocations by a delegate that was revoked itself, or by
 * an older authority. These are signed again. */
static void sign_revocations_again(struct daemon *d)
{
    struct blocklist *b = &d->keyring->revoked;
    struct vi_id newest;
    cert_authority_id(&newest, trust_newest(d->keyring->trust));
    for (unsigned i = 0; i < b->n; i++) {
        struct revocation r = b->e[i].r;
        if (vi_id_equal(&r.authority, &newest) &&
            !(r.delegated && blocklist_has_key(b, r.by.issuer)))
            continue;
        if (say_revocation(d, &r))
            vi_log(VI_LOG_WARN, "keys", "the revocation of %s can't be signed again", r.host);
    }
}

int authority_revoke(struct daemon *d, const char *who, const char *text, struct vi_id *peer,
                     char *why, size_t cap)
{
    struct revocation r = {.at = vi_clock_wall()};
    struct wanted w;
    uint8_t secret[64];
    int err;
    if (!authority_authority(d, secret) &&
        !keyring_mine(d->keyring, CERT_REVOKE, vi_clock_wall(), NULL))
        return vi_fail(
            VI_EAUTH, why, cap,
            "this host may not revoke: it has neither the authority's key nor the capability "
            "`revoke` (violin delegate)");
    sodium_memzero(secret, sizeof secret);
    if (strlen(text) > REVOKE_WHY_MAX)
        return vi_fail(VI_EINVAL, why, cap, "the reason (--why) may have at most %d bytes",
                       REVOKE_WHY_MAX);
    err = find_member(d, who, &w, why, cap);
    if (err)
        return err;
    if (vi_id_equal(&w.id, &d->me.id))
        return vi_fail(VI_EINVAL, why, cap, "`%.64s` is this host; revoke it from another host",
                       who);
    if (d->keyring->revoked.n >= REVOKED_MAX)
        return vi_fail(VI_EFULL, why, cap,
                       "%d keys are revoked already, and no more can be; begin anew with another "
                       "authority (violin authority rollover)",
                       REVOKED_MAX);
    memcpy(r.domain, d->me.cert.domain, sizeof r.domain);
    memcpy(r.host, w.host, sizeof r.host);
    memcpy(r.key, w.ed, CERT_KEY);
    memcpy(r.why, text, strlen(text));
    err = say_revocation(d, &r);
    if (err)
        return vi_fail(err, why, cap,
                       err == VI_EINVAL ? "the reason must be text without control characters"
                                        : "the statement can't be published: %s",
                       vi_strerror(err));
    *peer = w.id;
    sign_revocations_again(d);
    d->authority->hooks->sign_again(d, false);
    return 0;
}

/* ---- delegations ---- */

static int say_delegation(struct daemon *d, const uint8_t ed[CERT_KEY], uint32_t caps, vi_time from,
                          vi_time not_after, const uint8_t secret[64])
{
    const struct delegation *have = keyring_delegation(d->keyring, ed);
    struct delegation e = {0};
    uint8_t b[STATEMENT_MAX];
    size_t len;
    int err;
    if (have && from <= have->d.not_before)
        from = have->d.not_before + 1; /* the newest counts, even if this clock is slow */
    if (!have && !memcmp(ed, d->me.ed_pk, CERT_KEY) && d->me.has_delegation &&
        from <= d->me.delegation.not_before)
        from = d->me.delegation.not_before + 1;
    memcpy(e.domain, d->me.cert.domain, sizeof e.domain);
    cert_authority_id(&e.authority, trust_newest(d->keyring->trust));
    err = cert_delegate(&e.d, e.domain, ed, from, not_after > from ? not_after : from + VI_SEC,
                        caps, secret);
    if (!err)
        err = delegation_encode(&e, b, sizeof b, &len);
    return err ? err : authority_publish(d, KEY_RECORD_DELEGATION, b, len);
}

int authority_delegate(struct daemon *d, const char *who, uint32_t caps, vi_time ttl,
                       struct vi_id *peer, char *why, size_t cap)
{
    struct wanted w;
    uint8_t secret[64];
    int err;
    if (!authority_authority(d, secret))
        return vi_fail(VI_EAUTH, why, cap, "%s", no_authority);
    err = find_member(d, who, &w, why, cap);
    if (!caps || (!(caps & (CERT_ENV | CERT_OPERATE)) && keyring_env_withdrawn(d->keyring, w.ed)))
        caps |= DELEGATION_NO_ENV;
    if (!(caps & CERT_CAPS_KNOWN))
        ttl = DELEGATION_LIFE;
    if (ttl == DELEGATION_YEAR)
        caps |= DELEGATION_RENEWS;

    if (!err)
        err = say_delegation(d, w.ed, caps, vi_clock_wall(), vi_clock_wall() + ttl, secret);
    if (!err)
        d->authority->hooks->sign_again(d, false);
    if (err && !why[0])
        snprintf(why, cap, "the delegation can't be published: %s%s", vi_strerror(err),
                 err == VI_EAUTH ? " (at most 256 hosts may hold one)" : "");
    sodium_memzero(secret, sizeof secret);
    *peer = w.id;
    return err;
}

void authority_give_operate(void *daemon, const struct cert *admitted)
{
    struct daemon *d = daemon;
    vi_time wall = vi_clock_wall();
    uint32_t had = keyring_caps(d->keyring, admitted->ed, wall);
    uint8_t secret[64];

    if (caps_operate(had))
        return;
    if (!authority_authority(d, secret) ||
        say_delegation(d, admitted->ed, had | CERT_OPERATE | DELEGATION_RENEWS, wall,
                       wall + DELEGATION_YEAR, secret))
        daemon_record(d, EVENT_OF_KEYS, admitted->host,
                      "%s can't be given `operate`: use `violin delegate`", admitted->host);
    sodium_memzero(secret, sizeof secret);
}

/* One of a year does, even without the bit. */
bool authority_delegation_renews(const struct cert_delegation *e)
{
    return (e->caps & CERT_CAPS_KNOWN) &&
           ((e->caps & DELEGATION_RENEWS) ||
            llabs(e->not_after - e->not_before - DELEGATION_YEAR) < VI_MIN);
}

static uint32_t caps_again(const struct cert_delegation *e)
{
    return e->caps | (authority_delegation_renews(e) ? DELEGATION_RENEWS : 0);
}

/* Only the end moves. The delegation with the latest beginning counts, so one that a wrong clock
 * has put into the future could never be replaced. And an operator's order always wins. */
static void extend(struct daemon *d, struct cert_delegation e, vi_time until,
                   const uint8_t secret[64])
{
    if (say_delegation(d, e.issuer, caps_again(&e), e.not_before + 1, until, secret))
        vi_log(VI_LOG_WARN, "keys", "a delegation can't be renewed");
}

static void renew_delegations(struct daemon *d, vi_time wall, const uint8_t secret[64])
{
    const struct keyring *ring = d->keyring;
    for (unsigned i = 0; i < ring->n_delegations; i++) {
        const struct cert_delegation *e = &ring->delegations[i].d;
        if (authority_delegation_renews(e) && e->not_after - wall < DELEGATION_YEAR / 3 &&
            (e->not_after > wall || keyring_missed(ring, e->not_after, wall)) &&
            !blocklist_has_key(&ring->revoked, e->issuer))
            extend(d, *e, wall + DELEGATION_YEAR, secret);
    }
}

/* Signs the delegations of older authorities again, with the newest authority's key. */
static void delegate_again(struct daemon *d, const struct delegation *all, unsigned n,
                           const uint8_t secret[64])
{
    struct vi_id newest;
    cert_authority_id(&newest, trust_newest(d->keyring->trust));
    for (unsigned i = 0; i < n; i++)
        if (!vi_id_equal(&all[i].authority, &newest) &&
            say_delegation(d, all[i].d.issuer, caps_again(&all[i].d), vi_clock_wall(),
                           all[i].d.not_after, secret))
            vi_log(VI_LOG_WARN, "keys", "a delegation can't be signed again");
}

/* The host with the authority's key also holds a delegation for everything: that is how the others
 * find it when they need a renewal. */
void authority_issue_turn(struct daemon *d)
{
    struct authority *k = d->authority;
    const struct delegation *have = keyring_delegation(&k->ring, d->me.ed_pk);
    vi_time wall = vi_clock_wall();
    struct vi_id newest;
    uint8_t secret[64];
    if (keyring_revoked(d->keyring, &d->me.id))
        return;
    cert_authority_id(&newest, trust_newest(d->keyring->trust));
    if (authority_authority(d, secret)) {
        if (!have || !vi_id_equal(&have->authority, &newest) || have->d.caps != CERT_CAPS_ALL)
            (void)say_delegation(d, d->me.ed_pk, CERT_CAPS_ALL, wall, wall + DELEGATION_LIFE,
                                 secret);
        else if (have->d.not_after - wall < 2 * DELEGATION_YEAR)
            extend(d, have->d, wall + DELEGATION_LIFE, secret);
        renew_delegations(d, wall, secret);
        sign_revocations_again(d);
    } else if (!have && d->me.has_delegation) { /* a delegation that the others haven't heard of */
        struct delegation e = {.d = d->me.delegation};
        uint8_t b[STATEMENT_MAX];
        size_t len;
        memcpy(e.domain, d->me.cert.domain, sizeof e.domain);
        if (keyring_mine(&k->ring, CERT_CAPS_ALL, wall, &e.authority) &&
            !delegation_encode(&e, b, sizeof b, &len))
            (void)authority_publish(d, KEY_RECORD_DELEGATION, b, len);
    }
    sodium_memzero(secret, sizeof secret);
}

/* ---- rollover ---- */

static int read_secret(const struct daemon *d, const char *name, uint8_t secret[64])
{
    size_t len;
    int err = identity_read_file(d->cfg.state_dir, name, secret, 64, &len);
    return err ? err : len == 64 ? 0 : VI_EPROTO;
}

/* Steps 3 and 4 of a rollover. */
static int finish_rollover(struct daemon *d, const uint8_t next[64], char *why, size_t cap)
{
    uint8_t old[64];
    int err = read_secret(d, "authority", old);
    if (!err && memcmp(old, next, 64))
        err = identity_write_file(d->cfg.state_dir, "authority.old", old, 64, why, cap);
    else if (err == VI_ENOTFOUND)
        err = 0;
    if (!err)
        err = identity_write_file(d->cfg.state_dir, "authority", next, 64, why, cap);
    sodium_memzero(old, sizeof old);
    if (!err)
        remove_file(d, "authority.next");
    return err;
}

void authority_issue_recover(struct daemon *d)
{
    uint8_t next[64], pk[CERT_KEY];
    char why[300] = "";
    if (read_secret(d, "authority.next", next))
        return;
    crypto_sign_ed25519_sk_to_pk(pk, next);
    if (memcmp(pk, trust_newest(d->keyring->trust), CERT_KEY))
        remove_file(d, "authority.next"); /* its statement was never stored */
    else if (finish_rollover(d, next, why, sizeof why))
        daemon_warn(d, WARN_STORE,
                    "the new authority's key is still in `authority.next` and not in use: %s", why);
    sodium_memzero(next, sizeof next);
}

static int say_rollover(struct daemon *d, const struct rollover *r)
{
    uint8_t b[STATEMENT_MAX];
    size_t len;
    int err = rollover_encode(r, b, sizeof b, &len);
    return err ? err : authority_publish(d, KEY_RECORD_ROLLOVER, b, len);
}

/* The rollover whose old authority isn't retired yet, or NULL. */
static const struct rollover *latest(const struct daemon *d)
{
    const struct keyring *ring = d->keyring;
    for (unsigned i = 0; i < ring->n_rollovers; i++)
        if (!memcmp(ring->rollovers[i].after, trust_newest(d->keyring->trust), CERT_KEY) &&
            trust_has(d->keyring->trust, d->keyring->trust->domain, ring->rollovers[i].before))
            return &ring->rollovers[i];
    return NULL;
}

int authority_rollover(struct daemon *d, vi_time overlap, char *why, size_t cap)
{
    static struct delegation before[DELEGATIONS_MAX];
    unsigned n = d->keyring->n_delegations;
    struct rollover r = {.at = vi_clock_wall()};
    uint8_t old[64], next[64], pk[CERT_KEY];
    int err;
    if (latest(d))
        return vi_fail(
            VI_ESTATE, why, cap,
            "the last rollover isn't over: retire the old authority first (violin authority "
            "retire)");
    if (!authority_authority(d, old))
        return vi_fail(VI_EAUTH, why, cap, "%s", no_authority);
    memcpy(before, d->keyring->delegations, sizeof before);
    memcpy(r.domain, d->me.cert.domain, sizeof r.domain);
    r.until = r.at + overlap;
    crypto_sign_keypair(pk, next);
    err = rollover_sign(&r, old, next);
    if (!err)
        err = identity_write_file(d->cfg.state_dir, "authority.next", next, 64, why, cap);
    if (!err)
        err = say_rollover(d, &r);
    if (!err)
        err = finish_rollover(d, next, why, cap);
    if (!err) {
        delegate_again(d, before, n, next);
        sign_revocations_again(d);
        d->authority->next = d->authority->next_authority = 0;
    }
    sodium_memzero(old, sizeof old);
    sodium_memzero(next, sizeof next);
    if (err && !why[0])
        snprintf(why, cap, "the statement can't be made: %s", vi_strerror(err));
    return err;
}

/* Members that have no certificate of the newest authority yet. */
struct behind {
    unsigned n;
    char names[256];
};

/* Counts them, with those that have been away for long. Returns 0 or the store's error. */
static int left_behind(struct daemon *d, struct behind *x)
{
    struct store_rows r = store_rows(d->store, STORE_PEER);
    struct known_peer p;
    struct vi_id newest;
    memset(x, 0, sizeof *x);
    cert_authority_id(&newest, trust_newest(d->keyring->trust));

    while (store_next(&r)) {
        if (!net_known_peer_read(&p, r.value, r.len) || !net_ours(d, &p.cert) ||
            vi_id_equal(&p.cert.authority, &newest) || keyring_revoked(d->keyring, &r.key))
            continue;
        if (x->n++ < 5)
            vi_text_item(x->names, sizeof x->names, ", ", "%.40s",
                         net_is_listed(d, &r.key) ? net_member_name(d, &r.key) : p.cert.host);
    }
    return r.err;
}

int authority_retire(struct daemon *d, bool force, char *why, size_t cap)
{
    const struct rollover *now = latest(d);
    struct rollover r;
    uint8_t secret[64];
    struct behind x;
    int err;
    if (!now)
        return vi_fail(
            VI_ESTATE, why, cap,
            "there is no old authority to retire: violin authority rollover makes a new one first");
    if (left_behind(d, &x))
        return vi_fail(VI_EIO, why, cap, "%s", store_error(d->store));
    if (x.n && !force)
        return vi_fail(
            VI_ESTATE, why, cap,
            "%u member(s) have no certificate of the new authority yet: %s%s; wait, or use --force "
            "(members that are away can still come back)",
            x.n, x.names, x.n > 5 ? ", …" : "");
    if (!authority_authority(d, secret))
        return vi_fail(VI_EAUTH, why, cap, "%s", no_authority);
    sign_revocations_again(d);
    r = *now;
    err = rollover_retire(&r, vi_clock_wall(), secret);
    sodium_memzero(secret, sizeof secret);
    if (!err)
        err = say_rollover(d, &r);
    if (err)
        snprintf(why, cap, "the statement can't be published: %s", vi_strerror(err));
    else
        remove_file(d, "authority.old");
    if (!err)
        d->authority->hooks->sign_again(d, true);
    return err;
}
