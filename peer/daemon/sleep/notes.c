/* Carries notes between the gossip and the core. Those of sleeping hosts are kept in the store,
 * too: nobody could wake them if all awake hosts were restarted and had forgotten them. */
#include "peer/daemon/sleep/internal.h"

#include <stdio.h>

void sleep_publish(struct daemon *d)
{
    uint8_t cert[CERT_MAX], bytes[GOSSIP_RECORD_MAX];
    struct sleep_record r = {.note = *sleep_own_note(d->sleep->core), .cert = cert};
    int n = cert_encode(&d->me.cert, cert, sizeof cert, &r.cert_len);

    snprintf(r.name, sizeof r.name, "%s", d->me.name);
    if (!n)
        n = sleep_record_sign(&r, d->me.ed_sk, bytes);
    d->sleep->unpublished = n < 0 || net_gossip_record(d, SLEEP_RECORD_NOTE, &d->me.id, &d->me.id,
                                                       r.note.version, bytes, (size_t)n);
}

bool sleep_accept(struct daemon *d, const struct gossip_record *in)
{
    struct sleep_record r;
    struct gossip_member m;
    struct cert c;

    if (in->kind != SLEEP_RECORD_NOTE || !vi_id_equal(&in->key, &in->origin) ||
        sleep_record_decode(&r, in->bytes, in->len) || r.note.version != in->version)
        return false;
    if (sleep_host_at(d->sleep->core, SLEEP_HOSTS - 1) && !sleep_host_of(d->sleep->core, &in->key))
        return false;
    if (gossip_member_find(d->gossip, &in->key, &m))
        return sleep_record_verify(in->bytes, in->len, m.key);
    if (r.note.state != SLEEP_ASLEEP || !keyring_reads(d->keyring, r.cert, r.cert_len, &c))
        return false;

    return identity_is_key_of(c.ed, &in->key) && sleep_record_verify(in->bytes, in->len, c.ed);
}

bool sleep_announced(const struct daemon *d, const struct vi_id *host)
{
    const struct sleep_host *h = sleep_host_of(d->sleep->core, host);
    return h && h->note.state == SLEEP_ASLEEP;
}

static void tell_core(struct daemon *d, enum sleep_event_kind kind, const struct vi_id *host,
                      const struct sleep_note *note)
{
    struct sleep_event ev = {
        .kind = kind, .host = *host, .alive = net_may_live(d, host), .note = note};
    (void)sleep_step(d->sleep->core, daemon_now(), &ev);
}

void sleep_record(struct daemon *d, unsigned kind, const struct vi_id *key)
{
    struct gossip_record g;
    struct sleep_record r;

    if (kind != SLEEP_RECORD_NOTE || !gossip_record_get(d->gossip, SLEEP_RECORD_NOTE, key, &g) ||
        sleep_record_decode(&r, g.bytes, g.len))
        return;

    if (r.note.state == SLEEP_ASLEEP && !vi_id_equal(key, &d->me.id))
        daemon_store_put(d, STORE_SLEEPER, key, g.bytes, g.len);
    else if (sleep_announced(d, key))
        daemon_store_delete(d, STORE_SLEEPER, key);

    tell_core(d, SLEEP_EV_NOTE, key, &r.note);
}

static void from_store(struct daemon *d, const struct vi_id *key, const uint8_t *value, size_t len)
{
    struct sleep_record r;

    if (!keyring_revoked(d->keyring, key) && !sleep_record_decode(&r, value, len)) {
        (void)net_gossip_record(d, SLEEP_RECORD_NOTE, key, key, r.note.version, value, len);
        tell_core(d, SLEEP_EV_NOTE, key, &r.note);
    }
}

void sleep_load(struct daemon *d)
{
    for (struct store_rows r = store_rows(d->store, STORE_SLEEPER); store_next(&r);)
        from_store(d, &r.key, r.value, r.len);
}

void sleep_forget(struct daemon *d, const struct vi_id *host)
{
    if (sleep_announced(d, host))
        daemon_store_delete(d, STORE_SLEEPER, host);
    tell_core(d, SLEEP_EV_FORGET, host, NULL);
}

void sleep_member(struct daemon *d, const struct gossip_effect *fx)
{
    uint8_t bytes[GOSSIP_RECORD_MAX];
    size_t len;

    if (fx->change != GOSSIP_FORGOTTEN)
        tell_core(d, SLEEP_EV_MEMBER, &fx->id, NULL);
    else if (!sleep_announced(d, &fx->id))
        sleep_forget(d, &fx->id);
    else if (!store_get(d->store, STORE_SLEEPER, &fx->id, bytes, sizeof bytes, &len))
        from_store(d, &fx->id, bytes, len); /* the gossip has dropped the record, too */
}

const char *sleep_name(struct daemon *d, const struct vi_id *host, char out[CERT_NAME_MAX + 1])
{
    struct gossip_record g;
    struct sleep_record r;
    bool named = gossip_record_get(d->gossip, SLEEP_RECORD_NOTE, host, &g) &&
                 !sleep_record_decode(&r, g.bytes, g.len) && r.name[0];

    snprintf(out, CERT_NAME_MAX + 1, "%s", named ? r.name : net_member_name(d, host));
    return out;
}

bool sleep_certified_name(struct daemon *d, const struct vi_id *host, char out[CERT_NAME_MAX + 1])
{
    struct gossip_record g;
    struct sleep_record r;
    struct cert c;

    (void)sleep_name(d, host, out);
    if (!gossip_record_get(d->gossip, SLEEP_RECORD_NOTE, host, &g) ||
        sleep_record_decode(&r, g.bytes, g.len) ||
        !keyring_reads(d->keyring, r.cert, r.cert_len, &c))
        return false;

    snprintf(out, CERT_NAME_MAX + 1, "%s", c.host);
    return identity_is_key_of(c.ed, host);
}
