/* Asks other members what they see of this host, and answers the same question. See checkup.h. */
#include "peer/daemon/net/checkup.h"

#include <errno.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/version.h"
#include "peer/daemon/net/internal.h"

/* A question comes four times within 2.1 s, and the last one must be answered. */
#define TCP_TIME (1900 * VI_MSEC)
#define KEPT     (10 * VI_SEC) /* the answer may be lost, and then the question comes again */

/* ---- answering: one port that is tried ---- */

static void probe_end(struct checkup_probe *p)
{
    file_close_once(&p->fd);
    p->used = false;
}

void net_checkup_turn(struct daemon *d, vi_time now)
{
    for (unsigned i = 0; i < CHECKUP_PROBES; i++)
        if (d->net->probe[i].used && now - d->net->probe[i].began > KEPT)
            probe_end(&d->net->probe[i]);
}

static struct checkup_probe *probe_of(struct daemon *d, const uint8_t nonce[ECHO_NONCE])
{
    for (unsigned i = 0; i < CHECKUP_PROBES; i++)
        if (d->net->probe[i].used && !memcmp(d->net->probe[i].nonce, nonce, ECHO_NONCE))
            return &d->net->probe[i];
    return NULL;
}

/* The asker's address, if its packets come from the same machine. */
static bool address_of(struct daemon *d, const struct gossip_member *from, struct mesh_addr *to)
{
    struct mesh_path_info path;
    net_gossip_addr(to, &from->addr);
    return to->family && !netaddr_is_loopback(to) &&
           mesh_path_find(mesh_io_core(d->mesh), &from->id, &path) &&
           path.addr.family == to->family && !memcmp(path.addr.ip, to->ip, sizeof to->ip);
}

static void send_from_new_port(const struct mesh_addr *to, const uint8_t nonce[ECHO_NONCE])
{
    int fd = socket(to->family == 6 ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    for (unsigned i = 0; i < 3; i++) /* one of them will arrive */
        (void)echo_send(fd, to, nonce);
    close(fd);
}

static struct checkup_probe *begin_probe(struct daemon *d, const struct gossip_member *from,
                                         const uint8_t nonce[ECHO_NONCE], vi_time now)
{
    struct checkup_probe *p = d->net->probe;
    struct sockaddr_storage ss;
    socklen_t len;
    while (p < d->net->probe + CHECKUP_PROBES && p->used)
        p++;
    if (p == d->net->probe + CHECKUP_PROBES)
        return NULL;
    *p = (struct checkup_probe){.used = true, .fd = -1, .began = now};
    memcpy(p->nonce, nonce, ECHO_NONCE);
    if (!address_of(d, from, &p->to)) {
        memset(&p->to, 0, sizeof p->to);
        return p;
    }
    send_from_new_port(&p->to, nonce);
    len = netaddr_to_sockaddr(&p->to, &ss);
    p->fd = socket(ss.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (p->fd >= 0 && connect(p->fd, (struct sockaddr *)&ss, len) && errno != EINPROGRESS) {
        p->tcp = CHECKUP_CLOSED;
        close(p->fd);
        p->fd = -1;
    }
    return p;
}

/* Returns false while the connection is neither open nor refused. */
static bool is_over(struct checkup_probe *p, vi_time now)
{
    struct pollfd w = {.fd = p->fd, .events = POLLOUT};
    int err = 0;
    socklen_t len = sizeof err;
    if (p->fd < 0)
        return true;
    if (poll(&w, 1, 0) <= 0) {
        if (now - p->began < TCP_TIME)
            return false;
        err = ETIMEDOUT;
    } else
        (void)getsockopt(p->fd, SOL_SOCKET, SO_ERROR, &err, &len);
    p->tcp = err ? CHECKUP_CLOSED : CHECKUP_OPEN;
    close(p->fd);
    p->fd = -1;
    return true;
}

int net_checkup_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                       uint8_t *out)
{
    struct checkup a = {.mtu = (unsigned)d->cfg.overlay_mtu};
    vi_time now = daemon_now();
    struct checkup_probe *p;
    struct gossip_member m;
    snprintf(a.version, sizeof a.version, "%s", violin_version());
    if (len != ECHO_NONCE)
        return VI_EPROTO;
    if (keyring_revoked(d->keyring, from) || !gossip_member_find(d->gossip, from, &m))
        return VI_EREFUSED;
    p = probe_of(d, body);
    if (!p)
        p = begin_probe(d, &m, body, now);
    if (!p)
        return VI_EAGAIN;
    if (!is_over(p, now))
        return CALL_LATER;
    a.wall = vi_clock_wall();
    a.to = p->to;
    a.tcp = p->tcp;
    return (int)checkup_write(&a, out);
}

/* ---- asking ---- */

struct asked {
    struct vi_id id;
    uint8_t nonce[ECHO_NONCE];
    struct checkup answer;
    vi_time apart; /* its clock minus this one's */
    int err;
    bool heard; /* its datagram has come */
};

struct checkup_run {
    struct daemon *d;
    struct rpc_call *call;
    unsigned n, unasked;
    struct asked asked[CHECKUP_MEMBERS];
};

void net_checkup_heard(struct daemon *d, const uint8_t nonce[ECHO_NONCE])
{
    struct checkup_run *r = d->net->checkup;
    for (unsigned i = 0; r && i < r->n; i++)
        r->asked[i].heard |= !sodium_memcmp(r->asked[i].nonce, nonce, ECHO_NONCE);
}

/* The largest IP packet that reaches the member in one piece; 0: that isn't known. */
static unsigned whole_packet(const struct daemon *d, const struct vi_id *id)
{
    struct mesh_path_info path;
    struct datapath_path p;
    if (d->cfg.overlay_path_mtu || !datapath_path(d->datapath, id, &p) || !p.found ||
        !mesh_path_find(mesh_io_core(d->mesh), id, &path) || !path.addr.family)
        return 0;
    return p.bytes + 8 + (path.addr.family == 6 ? 40 : 20);
}

static void write_member(struct daemon *d, struct vi_writer *w, const struct asked *a)
{
    unsigned whole = whole_packet(d, &a->id);
    bool tried = !a->err && mesh_addr_equal(&a->answer.to, &d->net->own_addr);
    vi_open_map(w);
    put_text(w, "host", net_member_name(d, &a->id));
    put_text(w, "state", a->err ? "silent" : "answers");
    if (whole)
        put_uint(w, "packet_bytes", whole);
    if (!a->err) {
        put_text(w, "version", a->answer.version);
        put_uint(w, "overlay_mtu", a->answer.mtu);
        put_number(w, "clock_ahead_s", (double)a->apart / 1e6);
        if (tried)
            put_bool(w, "udp_open", a->heard);
        if (tried && a->answer.tcp != CHECKUP_UNTRIED)
            put_bool(w, "tcp_open", a->answer.tcp == CHECKUP_OPEN);
    }
    vi_close(w);
}

static void answer_doctor(void *state)
{
    struct checkup_run *r = state;
    struct daemon *d = r->d;
    struct vi_writer *w = rpc_begin_map(r->call);
    put_text(w, "address", d->net->own_addr.family ? d->net->address : "");
    put_bool(w, "behind_nat", mesh_behind_nat(mesh_io_core(d->mesh)));
    put_uint(w, "unasked", r->unasked);
    put_array_of(w, "members", r->n);
    for (unsigned i = 0; i < r->n; i++)
        write_member(d, w, &r->asked[i]);
    rpc_end(r->call);
    d->net->checkup = NULL;
}

static int ask_member(void *state, unsigned host, struct vi_id *to, uint8_t out[CALL_BODY_MAX])
{
    struct checkup_run *r = state;
    struct asked *a = &r->asked[host];
    vi_rng_bytes(&r->d->rng, a->nonce, sizeof a->nonce);
    memcpy(out, a->nonce, sizeof a->nonce);
    *to = a->id;
    return sizeof a->nonce;
}

static bool take_answer(void *state, unsigned host, int err, const uint8_t *body, size_t len)
{
    struct asked *a = &((struct checkup_run *)state)->asked[host];
    a->err = err ? err : checkup_read(&a->answer, body, len);
    a->apart = a->answer.wall - vi_clock_wall();
    return false;
}

static const struct gather_kind checkup_gathering = {.method = CALL_CHECKUP,
                                                     .at_once = CHECKUP_MEMBERS,
                                                     .open_max = 1,
                                                     .size = sizeof(struct checkup_run),
                                                     .question = ask_member,
                                                     .answer = take_answer,
                                                     .done = answer_doctor};

/* Chooses members at random, each with the same probability. */
static void choose(struct checkup_run *r)
{
    struct gossip_member m;
    uint32_t seen = 0;
    size_t pos = 0;
    while (gossip_member_next(r->d->gossip, &pos, &m)) {
        uint32_t at = seen;
        if (m.self || m.state != GOSSIP_ALIVE)
            continue;
        if (seen++ >= CHECKUP_MEMBERS)
            at = (uint32_t)vi_rng_below(&r->d->rng, seen);
        if (at < CHECKUP_MEMBERS)
            r->asked[at].id = m.id;
    }
    r->n = seen < CHECKUP_MEMBERS ? seen : CHECKUP_MEMBERS;
    r->unasked = seen - r->n;
}

void net_do_doctor(struct daemon *d, struct rpc_call *call)
{
    struct checkup_run *r = gather_new(d->gathers, &checkup_gathering);
    if (!r) {
        rpc_error(call, VI_EAGAIN, "another `violin doctor` runs; try again in a few seconds");
        return;
    }
    *r = (struct checkup_run){.d = d, .call = call};
    d->net->checkup = r;
    choose(r);
    gather_begin(r, r->n);
}

void net_checkup_close(struct daemon *d)
{
    for (unsigned i = 0; i < CHECKUP_PROBES; i++)
        if (d->net->probe[i].used)
            probe_end(&d->net->probe[i]);
    d->net->checkup = NULL;
}
