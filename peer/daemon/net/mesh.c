/* Sets up the mesh: its sockets, its configuration and the seeds. Sorts what arrives by channel. */
#include "peer/daemon/net/internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/daemon/core/audit.h"
#include "peer/daemon/net/dial.h"
#include "peer/common/config/config.h"

_Static_assert(GOSSIP_DATAGRAM_FITS <= MESH_PAYLOAD_FITS && SWITCH_MESSAGE_MAX <= MESH_PAYLOAD_FITS,
               "what is sent all the time fits any path");

/* Hosts that can reach each other try it again more often than that. */
#define REFUSED_FOR (5 * VI_MIN)

static void on_deliver(void *arg, const struct vi_id *from, unsigned channel, const uint8_t *data,
                       size_t len)
{
    struct daemon *d = arg;
    if (!net_gate_channel(d, from, channel))
        return;
    if (channel == MESH_CHANNEL_GOSSIP)
        net_gossip_message(d, from, data, len);
    else if (channel == MESH_CHANNEL_CALL)
        calls_message(d->calls, daemon_now(), from, data, len);
    else
        d->net->hooks->message(d, from, channel, data, len);
}

static void on_up(void *arg, const struct vi_id *peer, const struct cert *cert,
                  const struct mesh_addr *addr)
{
    struct daemon *d = arg;
    vi_log(VI_LOG_DEBUG, "mesh", "session with %s at %s", cert->host, ADDR_TEXT_OF(addr));
    daemon_warn(d, WARN_REFUSED, NULL);
    net_twins_spoke(d);
    net_nearby_found(d, peer, addr);
    net_gossip_session(d, peer);
}

bool net_clock_doubted(const struct daemon *d)
{
    return d->net->expired_at && daemon_now() - d->net->expired_at <= REFUSED_FOR;
}

static void on_down(void *arg, const struct vi_id *peer, enum mesh_down why, int err)
{
    struct daemon *d = arg;
    const char *id = ID_TEXT_OF(peer);
    if (why == MESH_DOWN_REFUSED)
        d->net->refused_at = daemon_now();
    if (why == MESH_DOWN_REFUSED && err == VI_EEXPIRED)
        d->net->expired_at = daemon_now();
    if (why == MESH_DOWN_REFUSED && !d->net->hooks->foreign.any(d) &&
        !keyring_revoked(d->keyring, peer) && !keyring_revoked(d->keyring, &d->me.id))
        daemon_warn(d, WARN_REFUSED, "no session with peer %.8s: %s", id,
                    err == VI_EEXPIRED ? "a certificate has expired (or a clock is wrong)"
                    : err == VI_EAUTH
                        ? "it and this host have certificates of different domain authorities"
                        : "it refuses this host: revoked, or admitted by one that was");
    if (why == MESH_DOWN_TIMEOUT || why == MESH_DOWN_REFUSED)
        net_gossip_unreachable(d, peer);
    vi_log(VI_LOG_DEBUG, "mesh", "peer %.8s: %s", id, mesh_down_text(why));
}

static void on_admission(void *arg, const struct mesh_effect *fx)
{
    struct daemon *d = arg;
    struct mesh_event ev = {.kind = MESH_EV_ADMISSION_REPLY};
    uint8_t out[JOIN_MAX];
    char admitted[CERT_NAME_MAX + 1];
    size_t len = d->net->hooks->admission(d, fx, out, admitted);
    if (len == 0)
        return;
    ev.admission_reply.admission = fx->admission;
    ev.admission_reply.data = out;
    ev.admission_reply.len = len;
    mesh_step(mesh_io_core(d->mesh), daemon_now(), &ev);
    if (admitted[0])
        daemon_tell(d, EVENT_OF_ADMITTED, admitted, "%s at %s was admitted to the domain", admitted,
                    ADDR_TEXT_OF(&fx->addr));
}

static void calls_send(void *arg, const struct vi_id *peer, const uint8_t *data, size_t len)
{
    struct daemon *d = arg;
    /* A revoked peer still gets answers, so that it learns that it was revoked. */
    if (mesh_io_send(d->mesh, peer, MESH_CHANNEL_CALL, data, len) == VI_ENOTFOUND &&
        !keyring_revoked(d->keyring, peer) && net_introduce(d, peer, NULL))
        (void)mesh_io_send(d->mesh, peer, MESH_CHANNEL_CALL, data, len);
}

static bool calls_is_member(void *arg, const struct vi_id *peer)
{
    return net_is_member(arg, peer);
}

/* What the audit trail calls a question that carries an operator's command; else NULL. */
static const char *order_name(unsigned method)
{
    switch (method) {
    case CALL_ENVMAKE: return "env";
    case CALL_ENVMOVE: return "env.move";
    case CALL_TAKE_IN: return "migrate";
    case CALL_DRAIN: return "drain";
    case CALL_REMOTE: return RPC_USE;
    default: return NULL;
    }
}

/* After a start, a member's session may come before the gossip lists it with its key. */
static bool awaits_rights_of(const struct daemon *d, const struct vi_id *asker, unsigned method)
{
    bool needs_right = order_name(method) || method == CALL_PROTECTION || method == CALL_REPLICA ||
                       method == CALL_RECOVERY;

    return needs_right && net_is_member(d, asker) && !net_is_listed(d, asker);
}

static int answer_question(void *arg, const struct vi_id *from, unsigned method,
                           const uint8_t *body, size_t len, uint8_t *out)
{
    struct daemon *d = arg;
    int n = net_gate_call(d, from, method);

    if (!n && awaits_rights_of(d, from, method))
        return CALL_LATER;
    if (!n)
        n = method == CALL_ECHO      ? net_check_answer(d, from, body, len, out)
            : method == CALL_CHECKUP ? net_checkup_answer(d, from, body, len, out)
                                     : d->net->hooks->question(d, from, method, body, len, out);
    if ((n == VI_EAUTH || n == VI_EREFUSED) && order_name(method))
        audit_peer(d, from, order_name(method), NULL, VI_EAUTH);
    return n;
}

/* For tests: with VIOLIN_REPEATS, each question comes twice, as at a busy host. */
static int on_question(void *arg, const struct vi_id *from, unsigned method, const uint8_t *body,
                       size_t len, uint8_t *out)
{
    int n = answer_question(arg, from, method, body, len, out);
#ifdef VIOLIN_FAULTS
    uint8_t *unheard = getenv("VIOLIN_REPEATS") ? malloc(call_size_max(method)) : NULL;
    if (unheard && n != CALL_LATER)
        (void)answer_question(arg, from, method, body, len, unheard);
    free(unheard);
#endif
    return n;
}

static bool vouches(void *arg, const struct vi_id *peer, const struct cert *c, vi_time wall)
{
    const struct daemon *d = arg;
    return keyring_vouches(d->keyring, peer, c, wall);
}

int net_mesh_open(struct daemon *d, char *why, size_t cap)
{
    struct mesh_config cfg = {.has_cert = true,
                              .trust = d->keyring->trust->slot,
                              .trusts = TRUST_MAX,
                              .queues = (uint16_t)(d->net->udp.n + 1)};
    struct mesh_io_hooks hooks = {.arg = d,
                                  .deliver = on_deliver,
                                  .up = on_up,
                                  .down = on_down,
                                  .keys = d->net->hooks->keys,
                                  .admission = on_admission,
                                  .echo = net_check_heard,
                                  .twin = net_twin_heard,
                                  .data = d->net->hooks->relayed};
    struct call_hooks call_hooks = {
        .arg = d, .send = calls_send, .is_member = calls_is_member, .answer = on_question};
    if (!strcmp(d->cfg.overlay_cipher, "chacha"))
        cfg.ciphers = 1u << NOISE_CHACHAPOLY;
    memcpy(cfg.secret, d->me.x_sk, sizeof cfg.secret);
    cfg.cert = d->me.cert;
    cfg.wall_minus_now = vi_clock_wall() - vi_clock_boottime();
    cfg.arg = d;
    cfg.lookup_psk = d->net->hooks->psk;
    cfg.refuse = d->net->hooks->refuses;
    cfg.vouch = vouches;
    cfg.relay = net_reach_may_relay;
    cfg.rekey_after = d->cfg.overlay_rekey * VI_SEC;
    cfg.relay_off = d->cfg.relay_bandwidth == 0;
    cfg.relay_bytes = (uint32_t)d->cfg.relay_bandwidth * 1048576U;
    /* a small packet costs as much as one of 512 bytes */
    cfg.relay_packets = cfg.relay_bytes / 512;
    d->net->mesh_cfg = cfg;
    d->mesh = mesh_io_open(&d->loop, d->net->udp.control, d->net->udp.first, &cfg, &d->rng, &hooks);
    d->calls = calls_new(&call_hooks, &d->rng);
    d->gathers = gathers_new(d->calls);
    if (!d->mesh || !d->calls || !d->gathers)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    if (net_is_copy(d))
        mesh_io_mute(d->mesh);
    return 0;
}

/* Certificates are judged by the wall clock, and somebody may set that while the peer runs. */
void net_mesh_clock(struct daemon *d)
{
    d->net->mesh_cfg.wall_minus_now = vi_clock_wall() - vi_clock_boottime();
    mesh_set_wall(mesh_io_core(d->mesh), d->net->mesh_cfg.wall_minus_now);
    if (d->net->refused_at && daemon_now() - d->net->refused_at > REFUSED_FOR) {
        daemon_warn(d, WARN_REFUSED, NULL); /* the clock is right again, or the other host is off */
        d->net->refused_at = 0;
    }
}

void net_mesh_close(struct daemon *d)
{
    mesh_io_close(d->mesh);
    d->mesh = NULL;
    calls_free(d->calls);
    d->calls = NULL;
    gathers_free(d->gathers);
    d->gathers = NULL;
}

/* On a host without IPv4 addresses, 0.0.0.0 would keep the peer from all others; that of a
 * container engine's bridge doesn't count. :: includes IPv4, in case the host gets such an address
 * later. */
static bool only_v6(const struct daemon *d)
{
    struct interface_address a[INTERFACE_ADDRESSES];
    unsigned n = strcmp(d->cfg.listen, "0.0.0.0") ? 0 : interfaces_list(a, true), v6 = 0;
    int fd;
    for (unsigned i = 0; i < n; i++) {
        if (a[i].rank == INTERFACE_OUTWARD && a[i].addr.family == 4)
            return false;
        v6 += a[i].addr.family == 6;
    }
    fd = v6 ? socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    file_close(fd);
    return fd >= 0;
}

int net_open_sockets(struct daemon *d, char *why, size_t cap)
{
    int one = 1, err;
    if (only_v6(d))
        snprintf(d->cfg.listen, sizeof d->cfg.listen, "::");
    d->net->v6 = strchr(d->cfg.listen, ':') != NULL;
    err = net_names_open(d, why, cap);
    if (!err)
        err = udp_open(&d->net->udp, d->cfg.listen, (uint16_t)d->cfg.port,
                       config_overlay_threads(&d->cfg) * DATAPATH_LANES, why, cap);
    if (err)
        return err;
    /* for nearby.c */
    (void)setsockopt(d->net->udp.control, SOL_SOCKET, SO_BROADCAST, &one, sizeof one);
    net_seeds_open(d);
    return 0;
}

int net_listen(struct daemon *d, char *why, size_t cap)
{
    if (net_is_copy(d))
        return 0;
    d->net->bulk = bulk_listen(&d->loop, d->cfg.listen, (uint16_t)d->cfg.port, &d->net->mesh_cfg,
                               &d->rng, d->net->hooks->stream, d, why, cap);
    return d->net->bulk ? 0 : VI_EIO;
}

void net_stop_listening(struct daemon *d)
{
    bulk_server_close(d->net->bulk);
    d->net->bulk = NULL;
}

void net_new_certificate(struct daemon *d, const struct cert *c)
{
    d->net->mesh_cfg.cert = *c;
}

const struct mesh_addr *net_own_address(const struct daemon *d)
{
    return &d->net->own_addr;
}

const char *net_address_text(const struct daemon *d)
{
    return d->net->address;
}

const struct udp_sockets *net_sockets(const struct daemon *d)
{
    return &d->net->udp;
}

struct bulk_server *net_bulk(const struct daemon *d)
{
    return d->net->bulk;
}

bool net_said_goodbye(const struct daemon *d)
{
    return d->net->said_goodbye;
}

struct net *net_new(const struct net_hooks *hooks)
{
    struct net *n = calloc(1, sizeof *n);
    if (n)
        n->hooks = hooks;
    return n;
}

void net_close_sockets(struct daemon *d)
{
    udp_close(&d->net->udp);
}

/* ---- what the data path tells ---- */

void net_used(struct daemon *d, uint32_t local, uint64_t sent, uint64_t received,
              const struct mesh_addr *from)
{
    struct mesh_event ev = {.kind = MESH_EV_USED};
    ev.used.local = local;
    ev.used.sent = sent;
    ev.used.received = received;
    ev.used.from = *from;
    (void)mesh_step(mesh_io_core(d->mesh), daemon_now(), &ev);
}

void net_relayed(struct daemon *d, uint32_t local, const uint8_t *data, size_t len)
{
    struct mesh_event ev = {.kind = MESH_EV_RELAYED,
                            .relayed = {.local = local, .data = data, .len = len}};
    (void)mesh_step(mesh_io_core(d->mesh), daemon_now(), &ev);
}
