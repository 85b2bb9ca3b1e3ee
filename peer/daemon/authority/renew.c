/* Renews this host's certificate in time, and those of other hosts if they ask and this host may.
 *
 * A certificate is due when two thirds of its time are over, when it isn't valid yet, when there is
 * a newer authority, or when its issuer was revoked. The peer then asks the members that have the
 * capability `renew`, one after another; if it has that itself, it does it alone. A new certificate
 * is used only if it is better than the present one.
 *
 * If nobody may renew, nobody answers or everybody refuses, the peer tries again after 5 s,
 * doubling to 10 min. `violin status` warns once two thirds of the certificate's time are over. */
#include "peer/daemon/authority/internal.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/daemon/core/rpc_fields.h"

static bool is_newest(const struct daemon *d, const struct vi_id *authority)
{
    struct vi_id id;
    cert_authority_id(&id, trust_newest(d->keyring->trust));
    return vi_id_equal(&id, authority);
}

/* Does it end early, with the delegation of the host that issued it or admitted its holder? */
static bool cut_short(const struct cert *c)
{
    return (c->delegated && c->not_after == c->by.not_after) ||
           (c->renewed && c->root.delegated && c->not_after == c->root.by.not_after);
}

vi_time authority_renew_at(const struct daemon *d)
{
    const struct cert *c = &d->me.cert;
    vi_time third = (vi_time)d->cfg.cert_lifetime * VI_SEC / 3;
    vi_time usual = c->not_before + (c->not_after - c->not_before) / 3 * 2;
    vi_time early = c->not_after - (third < WARN_BEFORE ? third : WARN_BEFORE);
    return cut_short(c) && early < usual ? early : usual;
}

static bool too_early(const struct daemon *d)
{
    return vi_clock_wall() < d->me.cert.not_before - CERT_SKEW;
}

static bool out_of_time(const struct daemon *d)
{
    return too_early(d) || vi_clock_wall() - CERT_SKEW > d->me.cert.not_after;
}

#define WHEN(wall) LOCAL_TIME_OF((wall) / VI_SEC, "%F %R")

/* ---- a new certificate for this host ---- */

static void answer_waiting(struct daemon *d, int err, const char *why)
{
    struct rpc_call *call = d->authority->waiting;
    d->authority->waiting = NULL;
    d->authority->forced = false;
    if (!call)
        return;
    if (rpc_failed(call, err, why))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_number(w, "not_after", (double)d->me.cert.not_after / 1e6);
    rpc_end(call);
}

static int store_cert(struct daemon *d, const struct cert *c, const uint8_t *bytes, size_t len,
                      const uint8_t *authority, char *why, size_t cap)
{
    (void)c;
    if (store_would_stall(d->store))
        return vi_fail(VI_EIO, why, cap, "%s", store_error(d->store));

    int err = identity_write_file(d->cfg.state_dir, "cert", bytes, len, why, cap);
    if (!err && memcmp(authority, d->me.authority, CERT_KEY))
        err = identity_write_file(d->cfg.state_dir, "authority.pub", authority, CERT_KEY, why, cap);
    return err;
}

/* Stores the certificate, and then uses it. */
static int take_cert(struct daemon *d, const struct cert *c, char *why, size_t cap)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SELF};
    const uint8_t *authority = trust_own_key(d->keyring->trust, &c->authority, NULL);
    uint8_t bytes[CERT_MAX];
    bool other;
    size_t len;
    char until[32];
    time_t t = (time_t)(c->not_after / VI_SEC);
    struct tm tm;
    int err = authority ? cert_encode(c, bytes, sizeof bytes, &len) : VI_EAUTH;
    if (!err)
        err = store_cert(d, c, bytes, len, authority, why, cap);
    if (err)
        return err;
    other = memcmp(authority, d->me.authority, CERT_KEY) != 0;
    d->me.cert = *c;
    memcpy(d->me.authority, authority, CERT_KEY);
    net_new_certificate(d, c);
    (void)mesh_set_cert(mesh_io_core(d->mesh), c);
    ev.self.cert = bytes;
    ev.self.cert_len = (uint16_t)len;
    net_gossip_self(d, &ev);
    strftime(until, sizeof until, "%Y-%m-%d %H:%M:%S", localtime_r(&t, &tm));
    daemon_tell(d, EVENT_OF_KEYS, d->me.name, "certificate renewed by %s until %s%s",
                authority_issuer(d, c->delegated, &c->by), until,
                other ? ", of the new authority" : "");
    d->authority->retry = d->authority->retry_at = 0;
    d->authority->rest_until =
        daemon_now() + (cut_short(c) ? 0 : (c->not_after - c->not_before) / 6);
    d->authority->go_over_at = 0;
    d->authority->trouble[0] = 0;
    daemon_warn(d, WARN_CERT, NULL);
    if (other)
        d->authority->hooks->sign_again(d, false);
    return 0;
}

/* Is it a valid certificate for this host, and better than the present one? One that is cut short
 * must last longer, or the host would never ask an issuer that can do more. */
static bool better(const struct daemon *d, const struct cert *c)
{
    const struct cert *have = &d->me.cert;
    if (strcmp(c->domain, have->domain) || strcmp(c->host, have->host) ||
        memcmp(c->ed, d->me.ed_pk, CERT_KEY) || memcmp(c->x, d->me.x_pk, CERT_KEY) ||
        trust_check(d->keyring->trust, c, vi_clock_wall()) ||
        keyring_refuses(d->keyring, &d->me.id, c))
        return false;
    if (out_of_time(d) || c->not_after > have->not_after ||
        !vi_id_equal(&c->authority, &have->authority))
        return true;
    return c->not_before > have->not_before &&
           (!cut_short(c) || keyring_refuses(d->keyring, &d->me.id, have));
}

/* `violin join` writes a new certificate for a host that nobody talks to any more. */
static void take_from_file(struct daemon *d)
{
    uint8_t b[CERT_MAX];
    char why[300];
    struct cert c;
    size_t len;
    if (!identity_read_file(d->cfg.state_dir, "cert", b, sizeof b, &len) &&
        !cert_decode(&c, b, len) && better(d, &c) && take_cert(d, &c, why, sizeof why))
        daemon_warn(d, WARN_STORE, "%s", why);
}

/* ---- asking ---- */

static void failed(struct daemon *d, const char *text)
{
    struct authority *k = d->authority;
    const struct cert *c = &d->me.cert;
    vi_time wall = vi_clock_wall();
    k->asking = false;
    k->tried = 0;
    k->retry = vi_backoff_next(k->retry, RENEW_RETRY, RENEW_RETRY_MOST);
    k->retry_at = daemon_now() + k->retry;
    if (out_of_time(d) && !k->clocks_differ)
        snprintf(
            k->trouble, sizeof k->trouble,
            "this host's clock says %.16s; if that is right, start a host that may renew, or use "
            "`violin join TOKEN` with a new token",
            WHEN(wall));
    else
        snprintf(k->trouble, sizeof k->trouble, "%s", text);
    vi_log(VI_LOG_INFO, "keys", "the certificate was not renewed: %s", k->trouble);

    if ((wall > authority_renew_at(d) || too_early(d)) && !keyring_revoked(d->keyring, &d->me.id))
        daemon_warn(d, WARN_CERT, "this host's certificate %s %s and is not renewed: %s",
                    too_early(d)          ? "begins only at"
                    : c->not_after > wall ? "ends at"
                                          : "has ended at",
                    WHEN(too_early(d) ? c->not_before : c->not_after), k->trouble);
    answer_waiting(d, VI_EREFUSED, k->trouble);
}

/* Finds the nth member that may renew. If this host needs a certificate of the newest authority,
 * only that one's delegates count. */
static bool candidate(struct daemon *d, unsigned n, struct vi_id *peer)
{
    bool newest = !is_newest(d, &d->me.cert.authority);
    vi_time wall = vi_clock_wall();
    struct gossip_member m;
    size_t pos = 0;
    while (gossip_member_next(d->gossip, &pos, &m)) {
        const struct delegation *e;
        if (m.self || !member_may_live(&m) || !(keyring_caps(d->keyring, m.key, wall) & CERT_RENEW))
            continue;
        e = keyring_delegation(d->keyring, m.key);
        if (newest && !is_newest(d, &e->authority))
            continue;
        if (n-- == 0) {
            *peer = m.id;
            return true;
        }
    }
    return false;
}

static void ask_next(struct daemon *d, const char *trouble);

static void say_why_not_taken(struct daemon *d, const struct cert *c, char *why, size_t cap)
{
    d->authority->clocks_differ = llabs(c->not_before - vi_clock_wall()) > CERT_SKEW;
    if (d->authority->clocks_differ)
        snprintf(why, cap, "this host's clock says %s, and its issuer's %s: correct the wrong one",
                 WHEN(vi_clock_wall()), WHEN(c->not_before));
    else if (cut_short(c))
        snprintf(why, cap,
                 "the delegation that it rests on ends then: start the host with the authority's "
                 "key, or use `violin authority import FILE`");
    else
        snprintf(why, cap, "a host that may renew sent a certificate that is invalid or no newer");
}

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct daemon *d = arg;
    struct cert c;
    char why[300] = "";
    if (d->stopping)
        return;
    if (!err)
        err = cert_decode(&c, body, len);
    if (err)
        snprintf(
            why, sizeof why, "%s",
            err == VI_ETIMEDOUT ? "a host that may renew does not answer"
            : err == VI_EEXPIRED
                ? "it is out of its time by the clock of a host that may renew: compare the clocks"
            : err == VI_EREFUSED ? "this host was revoked"
                                 : vi_strerror(err));
    else if (!better(d, &c) && (cut_short(&c) || memcmp(c.sig, d->me.cert.sig,
                                                        CERT_SIG))) /* the present one is fine */
        say_why_not_taken(d, &c, why, sizeof why);
    else if (!better(d, &c) || take_cert(d, &c, why, sizeof why) == 0) {
        d->authority->asking = false;
        d->authority->tried = 0;
        answer_waiting(d, 0, "");
        return;
    }
    ask_next(d, why);
}

/* A clock that shows a time before this host got its delegation is behind. */
static bool clock_is_behind(const struct daemon *d)
{
    return too_early(d) && d->me.has_delegation &&
           vi_clock_wall() < d->me.delegation.not_before - CERT_SKEW;
}

static int renew_self(struct daemon *d, char *why, size_t cap)
{
    uint8_t secret[64];
    bool authority = authority_authority(d, secret);
    struct cert c;
    int err;
    if (!authority && !keyring_mine(d->keyring, CERT_RENEW, vi_clock_wall(), NULL))
        return VI_ENOTFOUND;
    err = keyring_renew(d->keyring, authority ? secret : NULL, &d->me.cert, vi_clock_wall(),
                        (vi_time)d->cfg.cert_lifetime * VI_SEC, &c, why, cap);
    sodium_memzero(secret, sizeof secret);
    if (!err && !better(d, &c)) {
        say_why_not_taken(d, &c, why, cap);
        err = VI_EAUTH;
    }
    return err ? err : take_cert(d, &c, why, cap);
}

static void ask_next(struct daemon *d, const char *trouble)
{
    struct authority *k = d->authority;
    uint8_t b[CERT_MAX];
    struct vi_id peer;
    size_t len;
    if (!candidate(d, k->tried++, &peer)) {
        failed(d, trouble[0] ? trouble : "no living member may renew certificates");
        return;
    }
    if (cert_encode(&d->me.cert, b, sizeof b, &len) ||
        calls_ask(d->calls, daemon_now(), &peer, CALL_RENEW, b, len, on_answer, d))
        failed(d, "this host waits for the answers to too many other questions");
}

static void begin(struct daemon *d)
{
    char why[300] = "";
    d->authority->asking = true;
    d->authority->tried = 0;
    d->authority->clocks_differ = false;
    if ((d->authority->forced || !clock_is_behind(d)) && renew_self(d, why, sizeof why) == 0) {
        d->authority->asking = false;
        answer_waiting(d, 0, "");
        return;
    }
    ask_next(d, why);
}

/* All members want a certificate of a new authority at the same time. Each waits a random time, up
 * to 1 s and 50 ms for every member. Returns true when the wait is over. */
static bool going_over(struct daemon *d, vi_time now)
{
    struct authority *k = d->authority;
    uint32_t spread = gossip_alive(d->gossip) * 50 + 1000;
    if (is_newest(d, &d->me.cert.authority))
        return false;
    if (!k->go_over_at)
        k->go_over_at = now + (vi_time)vi_rng_below(&d->rng, spread) * VI_MSEC;
    return now >= k->go_over_at;
}

/* One that the operator gave for less than a year is meant to end. */
static void warn_of_delegation(struct daemon *d)
{
    const struct cert_delegation *e = &d->me.delegation;
    vi_time left = e->not_after - vi_clock_wall();
    if (d->me.has_delegation && (e->caps & CERT_CAPS_KNOWN) && llabs(left) < WARN_BEFORE &&
        (authority_delegation_renews(e) || e->not_after - e->not_before > DELEGATION_YEAR))
        daemon_warn(d, WARN_CERT,
                    "this host's delegation %s %s: use `violin delegate %s %s` on a host with the "
                    "authority's key",
                    left > 0 ? "ends at" : "has ended at", WHEN(e->not_after), d->me.name,
                    CAPS_TEXT_OF(e->caps));
    else
        daemon_warn(d, WARN_CERT, NULL);
}

static bool wants_renewal(const struct daemon *d)
{
    vi_time wall = vi_clock_wall();
    return wall >= authority_renew_at(d) ||
           (!(d->me.cert.caps & CERT_ENV) && keyring_mine(d->keyring, CERT_ENV, wall, NULL));
}

void authority_renew_turn(struct daemon *d, vi_time now)
{
    struct authority *k = d->authority;
    bool due;
    if (out_of_time(d))
        take_from_file(d);
    due = (wants_renewal(d) && now >= k->rest_until) || out_of_time(d) || going_over(d, now) ||
          keyring_refuses(&k->ring, &d->me.id, &d->me.cert);
    if (!due) /* the clock may have been wrong, and is right again */
        warn_of_delegation(d);
    if (k->asking || !due || now < k->retry_at || keyring_revoked(d->keyring, &d->me.id))
        return;
    begin(d);
}

int authority_renew_now(struct daemon *d, struct rpc_call *call, char *why, size_t cap)
{
    if (d->authority->waiting)
        return vi_fail(VI_EEXIST, why, cap, "a renewal is already under way; wait for its end");
    if (keyring_revoked(d->keyring, &d->me.id))
        return vi_fail(VI_EREFUSED, why, cap, "this host was revoked; `violin status` says more");
    d->authority->waiting = call;
    d->authority->forced = true;
    if (!d->authority->asking)
        begin(d);
    return 0;
}

/* ---- answering ---- */

static struct issued *issued_to(struct authority *k, const struct vi_id *peer, vi_time now)
{
    for (unsigned i = 0; i < ISSUED_KEPT; i++)
        if (k->issued[i].at && now - k->issued[i].at < ISSUE_GAP &&
            vi_id_equal(&k->issued[i].peer, peer))
            return &k->issued[i];
    return NULL;
}

static int issue(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                 struct issued *i)
{
    uint8_t secret[64];
    struct cert old, c;
    char why[200] = "";
    bool authority;
    int err;
    if (cert_decode(&old, body, len))
        return VI_EPROTO;
    if (!identity_is_key_of(old.ed, from))
        return VI_EAUTH;
    authority = authority_authority(d, secret);
    err = keyring_renew(d->keyring, authority ? secret : NULL, &old, vi_clock_wall(),
                        (vi_time)d->cfg.cert_lifetime * VI_SEC, &c, why, sizeof why);
    sodium_memzero(secret, sizeof secret);
    if (!err)
        err = cert_encode(&c, i->cert, sizeof i->cert, &i->len);
    vi_log(VI_LOG_INFO, "keys", "%s's certificate is %srenewed here%s%s", old.host,
           err ? "not " : "", err ? ": " : "", why);
    return err;
}

/* A host that asks again within ISSUE_GAP gets the same answer: it may have lost the first one, or
 * want to keep this host busy. */
int authority_renew_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body,
                           size_t len, uint8_t *out)
{
    struct authority *k = d->authority;
    vi_time now = daemon_now();
    struct issued *i = issued_to(k, from, now);
    if (!i) {
        i = &k->issued[k->next_issued++ % ISSUED_KEPT];
        i->peer = *from;
        i->at = now;
        i->err = issue(d, from, body, len, i);
    }
    if (i->err)
        return i->err;
    memcpy(out, i->cert, i->len);
    return (int)i->len;
}
