/* The mode of the whole domain. Gossip brings it to every host, also to those that are away or join
 * later, and each stores it. */
#include "peer/daemon/remote/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/err.h"
#include "peer/base/log.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/remote/mode/mode_record.h"

static const char *const words[] = {
    [DOMAIN_MODE_OWN] = "own", [DOMAIN_MODE_OBSERVE] = "observe", [DOMAIN_MODE_AUTO] = "auto"};
static const struct vi_id the_key;

static void apply(struct daemon *d, const struct mode_record *r)
{
    host_domain_mode(d, r->mode == DOMAIN_MODE_OWN ? NULL : words[r->mode]);
}

static int spread(struct daemon *d, const struct mode_record *r, const uint8_t *bytes, size_t len)
{
    struct vi_id signer;
    cert_peer_id(&signer, r->signer);
    return net_gossip_record(d, MODE_RECORD, &the_key, &signer, r->version, bytes, len);
}

static bool read_stored(struct daemon *d, struct mode_record *r, uint8_t b[MODE_RECORD_MAX],
                        size_t *len)
{
    return !store_get(d->store, STORE_DOMAIN_MODE, &the_key, b, MODE_RECORD_MAX, len) &&
           !mode_record_read(r, b, *len);
}

/* What this host has once accepted stays in force, even if its signer has lost the right. */
void remote_mode_load(struct daemon *d)
{
    uint8_t b[MODE_RECORD_MAX];
    struct mode_record r;
    size_t len;
    if (!read_stored(d, &r, b, &len))
        return;

    if (r.mode != DOMAIN_MODE_OWN)
        apply(d, &r);
    d->remote->mode_version = r.version;
    (void)spread(d, &r, b, len);
}

bool remote_mode_accept(struct daemon *d, const struct gossip_record *in)
{
    struct mode_record r;
    if (in->kind != MODE_RECORD || !vi_id_equal(&in->key, &the_key) ||
        mode_record_read(&r, in->bytes, in->len))
        return false;

    return identity_is_key_of(r.signer, &in->origin) && r.version == in->version &&
           !strcmp(r.domain, d->me.cert.domain) && remote_may_operate(d, r.signer);
}

static bool is_signed_again(struct daemon *d, const struct mode_record *r)
{
    uint8_t b[MODE_RECORD_MAX];
    struct mode_record was;
    size_t len;
    return read_stored(d, &was, b, &len) && r->mode == was.mode && r->version == was.version + 1;
}

void remote_mode_record(struct daemon *d, unsigned kind, const struct vi_id *key)
{
    struct gossip_record g;
    struct mode_record r;
    if (kind != MODE_RECORD || !gossip_record_get(d->gossip, MODE_RECORD, key, &g) ||
        mode_record_read(&r, g.bytes, g.len) || r.version <= d->remote->mode_version)
        return;

    /* A mode that was only signed again doesn't undo a later `violin mode` on this host. */
    bool is_news = !is_signed_again(d, &r);
    daemon_store_put(d, STORE_DOMAIN_MODE, &the_key, g.bytes, g.len);
    d->remote->mode_version = r.version;
    if (!is_news)
        return;

    apply(d, &r);
    daemon_record(d, EVENT_OF_MODE, d->me.name, "mode is now %s, as %s has set it for the domain%s",
                  d->cfg.mode, net_member_name(d, &g.origin),
                  r.mode == DOMAIN_MODE_OWN ? ": each host has its own" : "");
}

static int publish(struct daemon *d, enum domain_mode mode, uint64_t version)
{
    struct mode_record r = {.mode = mode, .version = version};
    uint8_t b[MODE_RECORD_MAX];
    if (r.version <= d->remote->mode_version)
        r.version = d->remote->mode_version + 1;
    snprintf(r.domain, sizeof r.domain, "%s", d->me.cert.domain);

    int len = mode_record_sign(&r, d->me.ed_sk, b);
    int err = len < 0 ? len : spread(d, &r, b, (size_t)len);
    if (!err)
        remote_mode_record(d, MODE_RECORD, &the_key);
    return err;
}

/* New hosts ignore a mode whose signer has lost the right. The version rises by only one, so that a
 * later command still counts if this host has missed it. */
void remote_mode_resign(struct daemon *d)
{
    uint8_t b[MODE_RECORD_MAX];
    struct mode_record r;
    size_t len;
    if (!read_stored(d, &r, b, &len) || remote_may_operate(d, r.signer) ||
        !remote_may_operate(d, d->me.ed_pk))
        return;

    if (publish(d, r.mode, r.version + 1))
        vi_log(VI_LOG_WARN, "remote", "the domain's mode can't be signed again");
}

void remote_do_domain_mode(struct daemon *d, struct rpc_call *call)
{
    const char *word = rpc_text(call, "mode");
    char why[400];
    unsigned mode = 0;
    int err;
    while (mode < ARRAY_SIZE(words) && strcmp(word, words[mode]))
        mode++;

    remote_say_no_right(d->me.name, why, sizeof why);
    if (mode == ARRAY_SIZE(words))
        rpc_error(call, VI_EINVAL, "`%s` is not a mode: use `observe`, `auto` or `own`", word);
    else if (!remote_may_operate(d, d->me.ed_pk))
        rpc_error(call, VI_EAUTH, "%s", why);
    else if ((err = publish(d, mode, (uint64_t)vi_clock_wall())) != 0)
        rpc_error(call, err, "the mode can't be published: %s", vi_strerror(err));
    else
        host_do_mode_get(d, call);
}
