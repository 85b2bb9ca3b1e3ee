/* Runs the domain's gossip core on the mesh: membership, load summaries and signed records. */
#include "peer/daemon/net/internal.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "gossip/member_meta.h"
#include "peer/base/bytes.h"
#include "peer/base/fail.h"
#include "peer/base/log.h"
#include "peer/base/version.h"

/* ---- addresses: family, port, IP ---- */

void net_gossip_encode_addr(struct gossip_addr *out, const struct mesh_addr *a)
{
    uint8_t n = a->family == 6 ? 16 : 4;
    memset(out, 0, sizeof *out);
    if (a->family != 4 && a->family != 6)
        return;
    out->len = (uint8_t)(3 + n);
    out->b[0] = a->family;
    put_be(out->b + 1, 2, a->port);
    memcpy(out->b + 3, a->ip, n);
}

/* How many members of earlier runs are tried as seeds. The gossip has room for 256 seeds, and those
 * of the configuration come first. */
#define KNOWN_TRIED 192

void net_gossip_addr(struct mesh_addr *out, const struct gossip_addr *a)
{
    memset(out, 0, sizeof *out);
    if (a->len != 7 && a->len != 19)
        return;
    if (a->b[0] != (a->len == 19 ? 6 : 4))
        return;
    out->family = a->b[0];
    out->port = (uint16_t)(a->b[1] << 8 | a->b[2]);
    memcpy(out->ip, a->b + 3, a->len - 3U);
}

void net_gossip_self(struct daemon *d, const struct gossip_event *ev)
{
    (void)gossip_step(d->gossip, daemon_now(), ev);
    d->net->hooks->foreign.own_word_changed(d, ev);
}

/* ---- what the core needs: signatures and certificates ---- */

static void do_sign(void *arg, const uint8_t *data, size_t len, uint8_t sig[GOSSIP_SIG])
{
    struct daemon *d = arg;
    crypto_sign_detached(sig, NULL, data, len, d->me.ed_sk);
}

static bool do_verify(void *arg, const uint8_t key[GOSSIP_KEY], const uint8_t *data, size_t len,
                      const uint8_t sig[GOSSIP_SIG])
{
    (void)arg;
    return crypto_sign_verify_detached(sig, data, len, key) == 0;
}

static bool do_admit(void *arg, const struct vi_id *id, const uint8_t key[GOSSIP_KEY],
                     const uint8_t *bytes, size_t len)
{
    const struct daemon *d = arg;
    struct cert c;
    (void)id;
    return keyring_reads(d->keyring, bytes, len, &c) && !memcmp(c.ed, key, 32);
}

/* ---- opening ---- */

int net_gossip_identify(struct daemon *d, struct gossip_config *c)
{
    size_t len = 0;
    int err = cert_encode(&d->me.cert, c->cert, sizeof c->cert, &len);
    c->cert_len = (uint16_t)len;
    c->id = d->me.id;
    memcpy(c->key, d->me.ed_pk, 32);
    net_gossip_encode_addr(&c->addr, &d->net->own_addr);
    snprintf(c->name, sizeof c->name, "%.*s", GOSSIP_NAME_MAX, d->me.name);
    c->arg = d;
    c->sign = do_sign;
    c->verify = do_verify;
    return err;
}

int net_gossip_open(struct daemon *d, char *why, size_t cap)
{
    struct gossip_config c;
    gossip_config_domain(&c);
    if (net_gossip_identify(d, &c))
        return vi_fail(VI_EINVAL, why, cap, "this host's certificate can't be encoded");
    d->net->hooks->foreign.own_word(d, c.meta);
    c.meta_len = member_meta_put_version(c.meta, violin_version());
    c.initial_incarnation = (uint64_t)store_number(d->store, "incarnation", 0);
    c.probe_interval = d->cfg.probe_interval * VI_MSEC;
    c.mortal_kind = d->net->hooks->foreign.mortal_kind;
    c.mortal_life = d->net->hooks->foreign.mortal_life;
    c.admit = do_admit;
    c.accept = d->net->hooks->accept;
    c.spent = d->net->hooks->spent;
    d->gossip = gossip_new(&c, &d->rng, daemon_now());
    if (!d->gossip)
        return vi_fail(
            VI_ENOMEM, why, cap,
            "the gossip can't start: out of memory, or `probe-interval` is out of range");
    return 0;
}

/* ---- in ---- */

void net_gossip_message(struct daemon *d, const struct vi_id *from, const uint8_t *data, size_t len)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_DATAGRAM};
    ev.datagram.from = *from;
    ev.datagram.data = data;
    ev.datagram.len = len;
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

void net_gossip_session(struct daemon *d, const struct vi_id *peer)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_REACHABLE, .peer = *peer};
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

void net_gossip_unreachable(struct daemon *d, const struct vi_id *peer)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_UNREACHABLE, .peer = *peer};
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

void net_gossip_seed(struct daemon *d, const struct vi_id *id, const struct mesh_addr *a)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SEED};
    ev.seed.id = *id;
    net_gossip_encode_addr(&ev.seed.addr, a);
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

void net_gossip_lag(struct daemon *d, vi_time lag)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_LAG, .lag = lag};
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

void net_gossip_refresh(struct daemon *d, const struct vi_id *peer)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_REFRESH, .peer = *peer};
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

void net_gossip_summary(struct daemon *d, const uint8_t *bytes, size_t len)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SUMMARY};
    ev.summary.bytes = bytes;
    ev.summary.len = len;
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

int net_gossip_record(struct daemon *d, unsigned kind, const struct vi_id *key,
                      const struct vi_id *origin, uint64_t version, const uint8_t *bytes,
                      size_t len)
{
    return gossip_put_record(d->gossip, daemon_now(), kind, key, origin, version, bytes, len, 0);
}

void net_gossip_leave(struct daemon *d)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_LEAVE};
    (void)gossip_step(d->gossip, daemon_now(), &ev);
}

void net_gossip_return(struct daemon *d)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_RETURN};
    d->net->said_goodbye = false;
    if (gossip_step(d->gossip, daemon_now(), &ev))
        daemon_stop(d, 1); /* the next process is a member again */
}

/* ---- out ---- */

bool net_introduce(struct daemon *d, const struct vi_id *peer, const struct gossip_addr *addr)
{
    struct gossip_member m;
    struct mesh_addr a;
    struct cert c;
    if (!gossip_member_find(d->gossip, peer, &m) || cert_decode(&c, m.cert, m.cert_len))
        return d->net->hooks->foreign.introduce(d, peer);
    net_gossip_addr(&a, addr && addr->len ? addr : &m.addr);
    return mesh_io_connect(d->mesh, peer, c.x, a.family ? &a : NULL) == 0;
}

int net_send(struct daemon *d, const struct vi_id *to, unsigned channel, const void *data,
             size_t len)
{
    int err = keyring_revoked(d->keyring, to) || keyring_revoked(d->keyring, &d->me.id)
                  ? VI_EREFUSED
                  : mesh_io_send(d->mesh, to, channel, data, len);
    if (err == VI_ENOTFOUND && net_introduce(d, to, NULL))
        err = mesh_io_send(d->mesh, to, channel, data, len);
    return err;
}

static void send_gossip(struct daemon *d, const struct gossip_effect *fx)
{
    int err;
    if (keyring_revoked(d->keyring, &fx->id) || keyring_revoked(d->keyring, &d->me.id))
        return; /* a host that knows that it was revoked sends nothing more */
    err = mesh_io_send(d->mesh, &fx->id, MESH_CHANNEL_GOSSIP, fx->data, fx->len);
    if (err == VI_ENOTFOUND && net_introduce(d, &fx->id, &fx->addr))
        (void)mesh_io_send(d->mesh, &fx->id, MESH_CHANNEL_GOSSIP, fx->data, fx->len);
}

/* Keeps a member's address and certificate in the store, for the next start. */
static int remember_peer(struct daemon *d, const struct vi_id *id)
{
    uint8_t b[GOSSIP_CERT_MAX + GOSSIP_ADDR_MAX + 1];
    struct gossip_member m;
    if (!gossip_member_find(d->gossip, id, &m) || m.self || !m.addr.len)
        return 0;
    b[0] = m.addr.len;
    memcpy(b + 1, m.addr.b, m.addr.len);
    memcpy(b + 1 + m.addr.len, m.cert, m.cert_len);
    return store_put(d->store, STORE_PEER, id, b, 1U + m.addr.len + m.cert_len);
}

/* A host that starts learns of hundreds of members a second, and can't wait for the disk for each.
 */
static void remember_peers(struct daemon *d)
{
    int err;
    if (!d->net->n_unstored)
        return;
    err = store_begin(d->store);
    for (unsigned i = 0; !err && i < d->net->n_unstored; i++)
        err = remember_peer(d, &d->net->unstored[i]);
    daemon_store_check(d, store_end(d->store, err));
    d->net->n_unstored = 0;
}

static void member_changed(struct daemon *d, const struct gossip_effect *fx)
{
    net_members_changed(d, fx);
    if (fx->change == GOSSIP_CONFIRMED)
        return;
    if (fx->change == GOSSIP_UP || fx->change == GOSSIP_CHANGED)
        d->net->unstored[d->net->n_unstored++] = fx->id;
    if (d->net->n_unstored == NET_UNSTORED)
        remember_peers(d);
    d->net->hooks->member(d, fx);
}

void net_gossip_turn(struct daemon *d, vi_time now)
{
    const struct gossip_effect *fx;
    static uint8_t bytes[GOSSIP_DATAGRAM_MAX];
    if (gossip_deadline(d->gossip) <= now) {
        struct gossip_event tick = {.kind = GOSSIP_EV_TICK};
        (void)gossip_step(d->gossip, now, &tick);
    }
    while ((fx = gossip_effect(d->gossip))) {
        struct gossip_effect copy = *fx;
        if (fx->data && fx->len <= sizeof bytes) {
            memcpy(bytes, fx->data, fx->len);
            copy.data = bytes;
        }
        switch (copy.kind) {
        case GOSSIP_FX_SEND: send_gossip(d, &copy); break;
        case GOSSIP_FX_MEMBER: member_changed(d, &copy); break;
        case GOSSIP_FX_PERSIST:
            daemon_store_check(d, store_set_number(d->store, "incarnation", (int64_t)copy.number));
            break;
        case GOSSIP_FX_RECORD: d->net->hooks->record(d, copy.record_kind, &copy.id); break;
        case GOSSIP_FX_GONE: d->net->said_goodbye = true; break;
        case GOSSIP_FX_FOREIGN: net_twins_foreign(d, &copy); break;
        }
    }
    remember_peers(d);
}

bool net_known_peer_read(struct known_peer *p, const uint8_t *record, size_t len)
{
    if (len < 2 || record[0] > GOSSIP_ADDR_MAX || len < 1U + record[0])
        return false;

    struct gossip_addr a = {.len = record[0]};
    memcpy(a.b, record + 1, a.len);
    net_gossip_addr(&p->at, &a);
    return !cert_decode(&p->cert, record + 1 + a.len, len - 1 - a.len);
}

void net_gossip_known_peers(struct daemon *d)
{
    uint32_t left = store_count(d->store, STORE_PEER), want = KNOWN_TRIED;
    /* Handshakes with all of so many would fill the mesh's table, and keep probes out. */
    bool many = left > GOSSIP_LARGE;
    struct known_peer p;
    struct vi_id id;

    for (struct store_rows r = store_rows(d->store, STORE_PEER); store_next(&r);) {
        bool chosen = left > 0 && vi_rng_below(&d->rng, left--) < want;
        want -= chosen;
        if (!net_known_peer_read(&p, r.value, r.len) || !p.at.family ||
            !keyring_admits(d->keyring, &p.cert))
            continue;
        cert_peer_id(&id, p.cert.ed);
        if (!vi_id_equal(&id, &r.key))
            continue;

        if (chosen || !many)
            mesh_io_connect(d->mesh, &id, p.cert.x, &p.at);
        net_seeds_known(d, &id, &p.at);
        if (chosen)
            net_gossip_seed(d, &id, &p.at);
    }
}
