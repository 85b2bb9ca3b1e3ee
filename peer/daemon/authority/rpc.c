/* The control socket's methods about keys. deploy/reference/api.md has their fields. */
#include "peer/daemon/authority/internal.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/base/text.h"

static const char *issuer_of(struct daemon *d, const struct cert *c)
{
    if (c->delegated && !memcmp(c->by.issuer, d->me.ed_pk, CERT_KEY))
        return d->me.name;
    return authority_issuer(d, c->delegated, &c->by);
}

/* Writes the domain's authorities: the newest, older ones that are still trusted, and retired
 * ones. */
static void write_authorities(const struct daemon *d, struct vi_writer *w)
{
    const struct trust *t = d->keyring->trust;
    struct vi_id a;
    uint32_t n = t->n_former;
    for (unsigned i = 0; i < TRUST_MAX; i++)
        n += !strcmp(t->slot[i].domain, t->domain);
    put_array_of(w, "authorities", n);
    for (unsigned i = 0; i < TRUST_MAX; i++) {
        bool ends = t->until[i] != VI_NEVER;
        if (strcmp(t->slot[i].domain, t->domain))
            continue;
        cert_authority_id(&a, t->slot[i].authority);
        vi_open_map(w);
        put_id(w, "id", &a);
        put_text(w, "state", i == 0 ? "newest" : "trusted");
        if (ends)
            put_number(w, "until", (double)t->until[i] / 1e6);
        vi_close(w);
    }
    for (unsigned i = 0; i < t->n_former; i++) {
        cert_authority_id(&a, t->former[i].authority);
        vi_open_map(w);
        put_id(w, "id", &a);
        put_text(w, "state", "retired");
        vi_close(w);
    }
}

void authority_do_cert(struct daemon *d, struct rpc_call *call)
{
    const struct cert *c = &d->me.cert;
    vi_time wall = vi_clock_wall();
    uint32_t caps = keyring_caps(d->keyring, d->me.ed_pk, wall);
    uint8_t secret[64];
    bool here = authority_authority(d, secret), trouble = d->authority->trouble[0] != 0;
    sodium_memzero(secret, sizeof secret);
    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "host", c->host);
    put_text(w, "domain", c->domain);
    put_id(w, "peer", &d->me.id);
    put_text(w, "state",
             keyring_revoked(d->keyring, &d->me.id) ? "revoked"
             : wall - CERT_SKEW > c->not_after      ? "expired"
                                                    : "good");
    put_id(w, "authority", &c->authority);
    put_text(w, "issued_by", issuer_of(d, c));
    put_number(w, "not_before", (double)c->not_before / 1e6);
    put_number(w, "not_after", (double)c->not_after / 1e6);
    put_number(w, "renews_at", (double)authority_renew_at(d) / 1e6);
    bool env = keyring_may_change_envs(d->keyring, c);
    put_text(w, "rights", CAPS_TEXT_OF(env ? c->caps : c->caps & ~(uint32_t)CERT_ENV));
    put_bool(w, "may_change_environments", env);
    put_bool(w, "may_operate", caps_operate(caps));
    put_bool(w, "authority_here", here);
    if (caps) {
        put_text(w, "capabilities", CAPS_TEXT_OF(caps));
        put_number(w, "capabilities_until", (double)d->me.delegation.not_after / 1e6);
    }
    if (trouble)
        put_text(w, "trouble", d->authority->trouble);
    write_authorities(d, w);
    rpc_end(call);
}

void authority_do_cert_renew(struct daemon *d, struct rpc_call *call)
{
    char why[300] = "";
    int err = authority_renew_now(d, call, why, sizeof why);
    if (err)
        rpc_error(call, err, "%s", why);
}

void authority_do_revocations(struct daemon *d, struct rpc_call *call)
{
    const struct blocklist *b = &d->keyring->revoked;
    struct vi_writer *w = rpc_begin(call);
    vi_write_array(w, b->n);
    for (unsigned i = 0; i < b->n; i++) {
        const struct revocation *r = &b->e[i].r;
        vi_open_map(w);
        put_id(w, "peer", &b->e[i].peer);
        put_text_if_any(w, "host", r->host);
        put_number(w, "at", (double)r->at / 1e6);
        put_text(w, "by", authority_issuer(d, r->delegated, &r->by));
        put_text_if_any(w, "why", r->why);
        vi_close(w);
    }
    rpc_end(call);
}

void authority_do_delegate(struct daemon *d, struct rpc_call *call)
{
    const char *who = rpc_text(call, "host");
    const char *text = rpc_text(call, "capabilities");
    bool no_env = rpc_flag(call, "no_env");
    uint64_t ttl = rpc_number_or(call, "ttl_s", 365 * 86400);
    char why[400] = "";
    struct vi_id peer;
    uint32_t caps;
    int err;
    if (caps_parse(&caps, text) || ttl == 0) {
        rpc_error(call, VI_EINVAL,
                  "`%s` is not a list of capabilities: use admit, renew, revoke, env, federate and "
                  "operate, separated by commas, or none",
                  text);
        return;
    }
    if (no_env && caps & CERT_ENV) {
        rpc_error(call, VI_EINVAL, "`env` gives the right that `--no-env` withdraws: use only one");
        return;
    }

    caps |= no_env ? DELEGATION_NO_ENV : 0;
    err = authority_delegate(d, who, caps, (vi_time)ttl * VI_SEC, &peer, why, sizeof why);
    if (rpc_failed(call, err, why))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_id(w, "peer", &peer);
    rpc_end(call);
}

static void answer_newest(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_map(call);
    write_authorities(d, w);
    rpc_end(call);
}

void authority_do_rollover(struct daemon *d, struct rpc_call *call)
{
    uint64_t overlap = rpc_number_or(call, "overlap_s", ROLLOVER_OVERLAP / VI_SEC);
    char why[400] = "";
    int err;
    if (overlap < 60) {
        rpc_error(call, VI_EINVAL, "the overlap must be at least a minute");
        return;
    }
    err = authority_rollover(d, (vi_time)overlap * VI_SEC, why, sizeof why);
    if (!rpc_failed(call, err, why))
        answer_newest(d, call);
}

void authority_do_retire(struct daemon *d, struct rpc_call *call)
{
    char why[600] = "";
    int err;
    err = authority_retire(d, rpc_flag(call, "force"), why, sizeof why);
    if (!rpc_failed(call, err, why))
        answer_newest(d, call);
}

void authority_do_invite(struct daemon *d, struct rpc_call *call)
{
    uint64_t uses = rpc_number_or(call, "uses", 1);
    uint64_t ttl = rpc_number_or(call, "ttl_s", 3600);
    bool no_env = rpc_flag(call, "no_env");
    bool operate = rpc_flag(call, "operate");
    char token[TOKEN_TEXT], why[300] = "";
    vi_time expires;
    int err;
    if (operate && identity_authority(d->cfg.state_dir) == AUTHORITY_ELSEWHERE) {
        rpc_error(call, VI_EAUTH, "only the host with the authority's key can give `operate`");
        return;
    }
    if (!net_own_address(d)->family) {
        rpc_error(call, VI_ESTATE,
                  "this host's address isn't known; set `advertise` in the configuration");
        return;
    }

    /* If the authority's key was imported a moment ago, this host has no delegation yet. */
    authority_issue_turn(d);
    err = invites_make(d->authority->invites, &d->rng, vi_clock_wall(), (unsigned)uses,
                       (vi_time)ttl * VI_SEC,
                       (operate ? INVITE_OPERATE : 0U) | (no_env ? INVITE_NO_ENV : 0U),
                       d->cfg.advertise[0] ? d->cfg.advertise : net_address_text(d), token,
                       &expires, why, sizeof why);
    if (rpc_failed(call, err, why))
        return;

    struct vi_writer *w = rpc_begin_map(call);
    put_text(w, "token", token);
    put_number(w, "expires_at", (double)expires / 1e6);
    rpc_end(call);
}
