/* Keeps the statements about keys, and judges certificates by them. See keyring.h. */
#include "peer/common/keys/keyring.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"

void keyring_init(struct keyring *k, const struct identity *me, struct trust *trust)
{
    memset(k, 0, sizeof *k);
    k->me = me;
    k->trust = trust;
}

void keyring_free(struct keyring *k)
{
    blocklist_free(&k->revoked);
}

static bool ours(const struct keyring *k, const char *domain)
{
    return !strcmp(domain, k->trust->domain);
}

/* The key of a trusted authority of our domain, or NULL. */
static const uint8_t *trusted(const struct keyring *k, const struct vi_id *authority)
{
    bool now;
    const uint8_t *key = trust_own_key(k->trust, authority, &now);
    return now ? key : NULL;
}

static bool knows(const struct keyring *k, const uint8_t authority[CERT_KEY])
{
    struct vi_id id;
    cert_authority_id(&id, authority);
    return trust_own_key(k->trust, &id, NULL) != NULL;
}

/* ---- delegations ---- */

static struct delegation *find_delegation(const struct keyring *k, const uint8_t ed[CERT_KEY])
{
    for (unsigned i = 0; i < k->n_delegations; i++)
        if (!memcmp(k->delegations[i].d.issuer, ed, CERT_KEY))
            return (struct delegation *)&k->delegations[i];
    return NULL;
}

const struct delegation *keyring_delegation(const struct keyring *k, const uint8_t ed[CERT_KEY])
{
    return find_delegation(k, ed);
}

/* Is there a newer delegation for the same key that lacks this right? */
static bool withdrawn(const struct keyring *k, const struct cert_delegation *d, uint32_t cap)
{
    const struct delegation *newer = find_delegation(k, d->issuer);
    return newer && newer->d.not_before > d->not_before && !(newer->d.caps & cap);
}

uint32_t keyring_caps(const struct keyring *k, const uint8_t ed[CERT_KEY], vi_time wall)
{
    const struct delegation *d = find_delegation(k, ed);
    const uint8_t *authority = d ? trusted(k, &d->authority) : NULL;
    if (!authority || blocklist_has_key(&k->revoked, ed))
        return 0;

    int err = d->is_verified ? cert_delegation_in_time(&d->d, wall)
                             : delegation_verify(d, authority, wall);
    return err ? 0 : d->d.caps & CERT_CAPS_KNOWN;
}

bool keyring_env_withdrawn(const struct keyring *k, const uint8_t ed[CERT_KEY])
{
    const struct delegation *d = find_delegation(k, ed);
    return d && d->d.caps & DELEGATION_NO_ENV;
}

bool keyring_may_change_envs(const struct keyring *k, const struct cert *c)
{
    return c->caps & CERT_ENV && !keyring_env_withdrawn(k, c->ed);
}

bool keyring_operates(const struct keyring *k, const struct cert *c, vi_time wall)
{
    return caps_operate(find_delegation(k, c->ed) ? keyring_caps(k, c->ed, wall) : c->caps);
}

bool keyring_has_operated(const struct keyring *k, const struct cert *c)
{
    const struct delegation *d = find_delegation(k, c->ed);
    return caps_operate(d ? d->d.caps : c->caps);
}

const struct cert_delegation *keyring_mine(const struct keyring *k, uint32_t cap, vi_time wall,
                                           struct vi_id *authority)
{
    const struct cert_delegation *d = &k->me->delegation;
    if (!k->me->has_delegation || !(d->caps & cap) || blocklist_has_key(&k->revoked, k->me->ed_pk))
        return NULL;
    for (unsigned i = 0; i < TRUST_MAX; i++) {
        if (!ours(k, k->trust->slot[i].domain) ||
            cert_delegation_verify(d, k->trust->domain, k->trust->slot[i].authority, wall))
            continue;
        if (authority)
            cert_authority_id(authority, k->trust->slot[i].authority);
        return d;
    }
    return NULL;
}

/* ---- rollovers ---- */

static struct rollover *find_rollover(const struct keyring *k, const uint8_t before[CERT_KEY])
{
    for (unsigned i = 0; i < k->n_rollovers; i++)
        if (!memcmp(k->rollovers[i].before, before, CERT_KEY))
            return (struct rollover *)&k->rollovers[i];
    return NULL;
}

/* Applies one rollover to the trusted authorities. True if it changed anything. */
static bool apply(struct keyring *k, const struct rollover *r)
{
    bool was = trust_has(k->trust, r->domain, r->before);
    if (!memcmp(trust_newest(k->trust), r->before, CERT_KEY)) {
        if (trust_succeed(k->trust, r->after, r->until))
            return false;
        if (r->retired)
            trust_drop(k->trust, r->domain, r->before);
        return true;
    }
    if (!knows(k, r->after))
        return false;
    if (!knows(k, r->before)) { /* it was made before this host joined */
        if (r->retired)
            trust_former(k->trust, r->before);
        else if (trust_add(k->trust, r->domain, r->before, r->until))
            return false;
        return true;
    }
    if (was && r->retired)
        trust_drop(k->trust, r->domain, r->before);
    return was && r->retired;
}

/* Applies all rollovers until nothing changes, because they may arrive in any order. */
static void apply_all(struct keyring *k)
{
    bool again = true;
    for (unsigned n = 0; again && n <= k->n_rollovers; n++) {
        again = false;
        for (unsigned i = 0; i < k->n_rollovers; i++)
            again |= apply(k, &k->rollovers[i]);
    }
}

static void drop_old_delegations(struct keyring *k)
{
    unsigned n = 0;
    for (unsigned i = 0; i < k->n_delegations; i++)
        if (trusted(k, &k->delegations[i].authority))
            k->delegations[n++] = k->delegations[i];
    k->n_delegations = n;
}

unsigned keyring_tick(struct keyring *k, vi_time wall)
{
    unsigned n = trust_expire(k->trust, wall);
    if (n)
        drop_old_delegations(k);
    return n;
}

/* ---- leaps of the clock ---- */

static bool in_grace(const struct keyring_times *t, vi_time wall)
{
    return t->back_at && wall >= t->back_at - CERT_SKEW && wall - t->back_at < KEYRING_GRACE;
}

bool keyring_saw(struct keyring *k, vi_time wall)
{
    struct keyring_times *t = &k->times;
    if (llabs(wall - t->seen) < CERT_SKEW)
        return false;

    if (wall < t->back_at - CERT_SKEW) /* that leap was a wrong clock's */
        t->off_since = t->back_at = 0;
    if (t->seen && wall - t->seen > KEYRING_LEAP && !in_grace(t, wall)) {
        /* A clock that was behind has only come back to where it had been. */
        t->off_since = t->latest <= wall ? t->latest : t->seen;
        t->back_at = wall;
    }
    t->seen = wall;
    t->latest = wall > t->latest ? wall : t->latest;
    return true;
}

bool keyring_missed(const struct keyring *k, vi_time end, vi_time wall)
{
    return in_grace(&k->times, wall) && end >= k->times.off_since && end <= k->times.back_at;
}

/* Is it not the holder's fault that the certificate is out of its time? */
static bool excused(const struct keyring *k, const struct cert *c, vi_time wall)
{
    if (c->not_before > wall)
        return c->not_before - 2 * CERT_SKEW <= k->times.latest;
    return keyring_missed(k, c->not_after, wall);
}

/* ---- accepting ---- */

static bool accept_revocation(const struct keyring *k, const struct revocation *r)
{
    const uint8_t *authority = trusted(k, &r->authority);
    struct vi_id peer;
    struct revoked *have;
    if (!authority || !ours(k, r->domain) || r->delegated != (r->issue < REVOKE_ISSUE_AUTHORITY))
        return false;
    cert_peer_id(&peer, r->key);
    have = blocklist_find(&k->revoked, &peer);
    if (!have && k->revoked.n >= REVOKED_MAX)
        return false;
    if (r->delegated &&
        (blocklist_has_key(&k->revoked, r->by.issuer) || withdrawn(k, &r->by, CERT_REVOKE)))
        return false;
    return revocation_verify(r, authority) == 0;
}

static bool accept_delegation(const struct keyring *k, const struct delegation *d)
{
    const uint8_t *authority = trusted(k, &d->authority);
    return authority && ours(k, d->domain) && !blocklist_has_key(&k->revoked, d->d.issuer) &&
           (k->n_delegations < DELEGATIONS_MAX || find_delegation(k, d->d.issuer)) &&
           delegation_verify(d, authority, d->d.not_before) == 0;
}

/* Only the first known successor counts, so that somebody who steals a retired authority's key
 * can't name another one. */
static bool accept_rollover(const struct keyring *k, const struct rollover *r)
{
    const struct rollover *have = find_rollover(k, r->before);
    if (!ours(k, r->domain) || (have && memcmp(have->after, r->after, CERT_KEY)))
        return false;
    if (!have && knows(k, r->before) == knows(k, r->after))
        return false; /* it continues no known authority, or would close a circle */
    return rollover_verify(r) == 0;
}

bool keyring_contradicts(const struct keyring *k, const uint8_t *bytes, size_t len)
{
    const struct rollover *have;
    struct rollover r;
    if (rollover_decode(&r, bytes, len) || !ours(k, r.domain))
        return false;
    have = find_rollover(k, r.before);
    return have && memcmp(have->after, r.after, CERT_KEY) && rollover_verify(&r) == 0;
}

bool keyring_accept(const struct keyring *k, unsigned kind, const struct vi_id *key,
                    const struct vi_id *origin, uint64_t version, const uint8_t *bytes, size_t len)
{
    struct revocation r;
    struct delegation d;
    struct rollover o;
    const uint8_t *about;
    uint64_t v;
    struct vi_id id;
    bool good;
    if (kind == KEY_RECORD_REVOCATION && !revocation_decode(&r, bytes, len)) {
        about = r.key;
        v = r.issue;
        good = accept_revocation(k, &r);
    } else if (kind == KEY_RECORD_DELEGATION && !delegation_decode(&d, bytes, len)) {
        about = d.d.issuer;
        v = (uint64_t)d.d.not_before;
        good = accept_delegation(k, &d);
    } else if (kind == KEY_RECORD_ROLLOVER && !rollover_decode(&o, bytes, len)) {
        about = o.before;
        v = rollover_version(&o);
        good = accept_rollover(k, &o);
    } else {
        return false;
    }
    statement_key(&id, kind, about);
    return good && v == version && vi_id_equal(&id, key) && vi_id_equal(&id, origin);
}

static int take_revocation(struct keyring *k, const struct revocation *r)
{
    bool changed;
    int err = blocklist_add(&k->revoked, r, &changed);
    return err ? err : changed ? 0 : VI_EEXIST;
}

static int take_delegation(struct keyring *k, const struct delegation *d)
{
    struct delegation *have = find_delegation(k, d->d.issuer);
    if (have && have->d.not_before >= d->d.not_before)
        return VI_EEXIST;
    if (!have && k->n_delegations == DELEGATIONS_MAX)
        return VI_EFULL;

    /* Rights are asked for all the time, so the signature is checked now. At a start, the
     * authority may only become known by a rollover that follows. */
    const uint8_t *authority = trusted(k, &d->authority);
    struct delegation *kept = have ? have : &k->delegations[k->n_delegations++];

    *kept = *d;
    kept->is_verified = authority && !delegation_verify(d, authority, d->d.not_before);
    return 0;
}

static int take_rollover(struct keyring *k, const struct rollover *r)
{
    struct rollover *have = find_rollover(k, r->before);
    unsigned oldest = 0;
    if (have && rollover_version(have) >= rollover_version(r))
        return VI_EEXIST;
    if (!have && k->n_rollovers < ROLLOVERS_MAX)
        have = &k->rollovers[k->n_rollovers++];
    for (unsigned i = 1; !have && i < ROLLOVERS_MAX; i++)
        if (k->rollovers[i].at < k->rollovers[oldest].at)
            oldest = i;
    *(have ? have : &k->rollovers[oldest]) = *r;
    apply_all(k);
    drop_old_delegations(k);
    return 0;
}

int keyring_take(struct keyring *k, unsigned kind, const uint8_t *bytes, size_t len)
{
    struct revocation r;
    struct delegation d;
    struct rollover o;

    k->n_taken++;
    if (kind == KEY_RECORD_REVOCATION)
        return revocation_decode(&r, bytes, len) ? VI_EPROTO : take_revocation(k, &r);
    if (kind == KEY_RECORD_DELEGATION)
        return delegation_decode(&d, bytes, len) ? VI_EPROTO : take_delegation(k, &d);
    if (kind == KEY_RECORD_ROLLOVER)
        return rollover_decode(&o, bytes, len) ? VI_EPROTO : take_rollover(k, &o);
    return VI_EPROTO;
}

/* ---- judgements ---- */

static bool delegate_blocked(const struct keyring *k, const struct cert_delegation *d, uint32_t cap)
{
    return blocklist_has_key(&k->revoked, d->issuer) || withdrawn(k, d, cap);
}

/* Was the certificate issued by a delegate that was revoked, or that has lost this right? The
 * certificate's dates don't prove that it was issued before, because the delegate wrote them. */
static bool issuer_blocked(const struct keyring *k, const struct cert *c)
{
    if (c->delegated && delegate_blocked(k, &c->by, c->renewed ? CERT_RENEW : CERT_ADMIT))
        return true;
    return c->renewed && c->root.delegated && delegate_blocked(k, &c->root.by, CERT_ADMIT);
}

static bool is_kept(const struct keyring *k, const struct vi_id *peer, const struct cert *c,
                    struct cert *kept)
{
    return k->kept && k->kept(k->arg, peer, kept) && !strcmp(kept->domain, c->domain) &&
           !memcmp(kept->ed, c->ed, CERT_KEY) && !memcmp(kept->x, c->x, CERT_KEY);
}

bool keyring_refuses(const struct keyring *k, const struct vi_id *peer, const struct cert *c)
{
    struct cert kept;
    if (!ours(k, c->domain))
        return false;
    return blocklist_find(&k->revoked, peer) ||
           (issuer_blocked(k, c) && !is_kept(k, peer, c, &kept));
}

bool keyring_vouches(const struct keyring *k, const struct vi_id *peer, const struct cert *c,
                     vi_time wall)
{
    struct cert kept;
    if (!ours(k, c->domain) || blocklist_find(&k->revoked, peer) || !is_kept(k, peer, c, &kept))
        return false;
    return !trust_check_former(k->trust, &kept, excused(k, &kept, wall) ? kept.not_before : wall) ||
           (excused(k, c, wall) && !trust_check(k->trust, c, c->not_before));
}

bool keyring_admits(const struct keyring *k, const struct cert *c)
{
    struct vi_id peer;
    struct cert kept;
    cert_peer_id(&peer, c->ed);
    if (!ours(k, c->domain) || blocklist_find(&k->revoked, &peer))
        return false;
    if (trust_check(k->trust, c, c->not_before) == 0 && !issuer_blocked(k, c))
        return true;
    return is_kept(k, &peer, c, &kept) && trust_check_former(k->trust, &kept, kept.not_before) == 0;
}

/* ---- renewal ---- */

/* Does the old certificate allow a renewal? */
static int judge_old(const struct keyring *k, const struct cert *old, vi_time wall, char *why,
                     size_t cap)
{
    struct vi_id peer;
    struct cert kept;
    int err;
    cert_peer_id(&peer, old->ed);
    if (blocklist_find(&k->revoked, &peer))
        return vi_fail(VI_EREFUSED, why, cap, "that host was revoked");
    /* A host that may renew others needs nobody's word for itself. */
    bool is_own = !memcmp(old->ed, k->me->ed_pk, CERT_KEY);
    if (is_own || (excused(k, old, wall) && is_kept(k, &peer, old, &kept)))
        wall = old->not_before;
    err = trust_check_former(k->trust, old, wall);
    if (err == VI_EEXPIRED)
        snprintf(why, cap, "that certificate has expired: the host must join again");
    else if (err)
        snprintf(why, cap, "that certificate wasn't signed by this domain's authority");
    if (!err && (trust_check(k->trust, old, wall) || (!is_own && issuer_blocked(k, old))) &&
        !is_kept(k, &peer, old, &kept))
        err = vi_fail(
            VI_EAUTH, why, cap,
            "its issuer is no longer trusted, and this host doesn't know the host from before");
    return err;
}

int keyring_renew(const struct keyring *k, const uint8_t *secret, const struct cert *old,
                  vi_time wall, vi_time life, struct cert *out, char *why, size_t cap)
{
    const struct cert_delegation *mine;
    struct vi_id authority;
    int err = judge_old(k, old, wall, why, cap);
    if (err)
        return err;

    /* A host that was invited without `env` gets it by a delegation. */
    struct cert wider = *old;
    wider.caps |= keyring_caps(k, old->ed, wall) & CERT_ENV;
    if (secret) {
        *out = wider;
        out->not_before = wall;
        out->not_after = wall + life;
        return cert_issue(out, secret);
    }
    mine = keyring_mine(k, CERT_RENEW, wall, &authority);
    if (!mine)
        return vi_fail(VI_EAUTH, why, cap, "this host may not renew certificates");
    if (mine->caps & CERT_ADMIT && mine->caps & CERT_ENV)
        old = &wider;
    memset(out, 0, sizeof *out);
    out->not_before = wall;
    out->not_after = wall + life;
    err = cert_renew_as_delegate(out, old, &authority, mine, k->me->ed_sk);
    if (err == VI_EFULL)
        snprintf(
            why, cap,
            "this host may only renew certificates, which needs more room in them, and the names "
            "of the "
            "host and the domain are too long for that: ask a host that may also admit others");
    else if (err)
        snprintf(why, cap,
                 "a host that may admit, or the authority's own, must carry it over to the new "
                 "authority");
    return err;
}

bool keyring_revoked(const struct keyring *k, const struct vi_id *peer)
{
    return k && blocklist_find(&k->revoked, peer) != NULL;
}

bool keyring_reads(const struct keyring *k, const uint8_t *bytes, size_t len, struct cert *c)
{
    return cert_decode(c, bytes, len) == 0 && keyring_admits(k, c);
}
