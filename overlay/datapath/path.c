/* Finds out how large a path's datagrams may be, whether segmentation offload works on it, and
 * which source ports reach its peer. The first thread probes the paths in use; answers may come in
 * at any thread. */
#include <errno.h>
#include <string.h>

#include "overlay/datapath/internal.h"
#include "peer/base/bytes.h"

/* many at once, since sizes that the system itself refuses cost nothing */
#define PROBES_AT_ONCE 24

unsigned path_start_bytes(const struct datapath *d, const struct mesh_addr *addr)
{
    unsigned v6 = addr->family == 6 ? 20 : 0; /* an IPv6 header is 20 bytes longer */
    if (!d->cfg.path_bytes)
        return PMTU_BASE;
    return d->cfg.path_bytes > PMTU_MIN + v6 ? d->cfg.path_bytes - v6 : PMTU_MIN;
}

bool path_wake(struct path *p, vi_time now)
{
    atomic_store_explicit(&p->used_at, now, memory_order_relaxed);
    if (!atomic_load_explicit(&p->resting, memory_order_relaxed) ||
        !atomic_exchange(&p->resting, false))
        return false;
    pthread_mutex_lock(&p->lock);
    pmtu_resume(&p->pmtu, now);
    pthread_mutex_unlock(&p->lock);
    return true;
}

void path_used(struct worker *w, struct path *p)
{
    if (path_wake(p, w->now))
        datapath_poke(w->d->worker[0]);
}

/* The caller holds p->lock. */
static void take_size(struct worker *w, struct path *p, uint64_t holes)
{
    if (!w->d->cfg.path_bytes)
        atomic_store(&p->bytes, p->pmtu.size);
    count(&w->n.black_holes, p->pmtu.holes - holes);
}

void path_refused(struct worker *w, struct path *p, size_t size)
{
    uint64_t holes;
    pthread_mutex_lock(&p->lock);
    holes = p->pmtu.holes;
    pmtu_refused(&p->pmtu, w->now, (unsigned)size);
    take_size(w, p, holes);
    pthread_mutex_unlock(&p->lock);
    datapath_poke(w->d->worker[0]);
}

void path_gso_failed(struct worker *w, struct path *p)
{
    pthread_mutex_lock(&p->lock);
    if (health_report(&p->health, w->now, 0, HEALTH_BAD))
        count(&w->n.gso_off, 1);
    atomic_store(&p->gso, false);
    pthread_mutex_unlock(&p->lock);
}

/* ---- packets of our own ---- */

static int send_probe(struct worker *w, const struct route *r, unsigned port, unsigned size,
                      uint32_t id)
{
    uint8_t *plain = w->probe + MESH_HEADER;
    memset(plain, 0, size - MESH_OVERHEAD);
    plain[2] = port == SPREAD_MAIN ? KIND_PROBE : KIND_PORT_PROBE;
    put_be(plain + 3, 4, id);
    count(&w->n.probes, 1);
    return tx_own(w, r, port, w->probe, size - MESH_OVERHEAD);
}

static void answer(struct worker *w, const struct route *asked, uint32_t id)
{
    const struct session *s = asked->s;
    const struct route *r = route_to(w->keyring, &s->keys.peer, w->now);
    uint8_t datagram[ANSWER + MESH_OVERHEAD] = {0}, *plain = datagram + MESH_HEADER;
    uint64_t good = 0, bad = 0;
    if (!r)
        return;
    for (unsigned q = 1; q < MESH_QUEUES; q++) {
        struct rx_queue *x = atomic_load(&s->rx[q]);
        good += x ? atomic_load(&x->received) : 0;
        bad += x ? atomic_load(&x->failed) : 0;
    }
    plain[2] = KIND_ANSWER;
    put_be(plain + 3, 4, id);
    put_be(plain + 7, 4, s->keys.local);
    put_be(plain + 11, 8, good);
    put_be(plain + 19, 8, bad);
    (void)tx_own(w, r, SPREAD_MAIN, datagram,
                 ANSWER); /* if the answer is lost, the probe counts as lost */
}

/* Compares what we sent with what the peer received, to see whether segmentation offload spoils
 * packets. The caller holds p->lock. */
static void judge(struct worker *w, struct path *p, uint32_t session, uint64_t good, uint64_t bad)
{
    if (p->counted == session && good >= p->counted_good && bad >= p->counted_bad &&
        health_report(&p->health, w->now, good - p->counted_good, bad - p->counted_bad)) {
        atomic_store(&p->gso, false);
        count(&w->n.gso_off, 1);
    }
    p->counted = session;
    p->counted_good = good;
    p->counted_bad = bad;
}

/* Packets that another thread or a relay has handed over have no addresses. A source port's probe
 * or its answer counts as lost then. */
static void answer_port(struct worker *w, const struct route *asked, const struct origin *from,
                        uint32_t id)
{
    const struct route *r = route_to(w->keyring, &asked->s->keys.peer, w->now);
    uint8_t datagram[PORT_ANSWER + MESH_OVERHEAD] = {0}, *plain = datagram + MESH_HEADER;
    struct mesh_addr seen;

    rx_address(&seen, from);
    if (!r || !seen.family)
        return;
    plain[2] = KIND_PORT_ANSWER;
    put_be(plain + 3, 4, id);
    put_be(plain + 7, 2, seen.port);
    memcpy(plain + 9, seen.ip, sizeof seen.ip);
    (void)tx_own(w, r, SPREAD_MAIN, datagram, PORT_ANSWER);
}

/* Without a NAT, the answer comes to the address that the peer has seen. */
static void port_answered(struct worker *w, struct path *p, const struct origin *from,
                          const uint8_t *plain)
{
    if (!from->from.s.sa_family)
        return;

    pthread_mutex_lock(&p->lock);
    unsigned port = spread_asker(&p->spread, get_be32(plain + 3));
    if (port != SPREAD_MAIN) {
        bool unchanged = get_be16(plain + 7) == w->d->outlets.port[port].number &&
                         !memcmp(plain + 9, from->at, sizeof from->at);
        spread_answered(&p->spread, w->now, port, unchanged);
        atomic_store(&p->ports, p->spread.working);
    }
    pthread_mutex_unlock(&p->lock);
}

void path_packet(struct worker *w, const struct route *r, const struct origin *from,
                 const uint8_t *plain, size_t len)
{
    struct path *p = r->s->path;
    uint64_t holes;
    if (plain[2] == KIND_PORT_PROBE && len >= 7) {
        answer_port(w, r, from, get_be32(plain + 3));
        return;
    }
    if (plain[2] == KIND_PORT_ANSWER && len >= PORT_ANSWER) {
        port_answered(w, p, from, plain);
        return;
    }
    if (plain[2] == KIND_PROBE && len >= 7) {
        answer(w, r, get_be32(plain + 3));
        return;
    }
    if (plain[2] != KIND_ANSWER || len < ANSWER) {
        count(&w->n.rx_number, 1);
        return;
    }
    pthread_mutex_lock(&p->lock);
    holes = p->pmtu.holes;
    pmtu_acked(&p->pmtu, w->now, get_be32(plain + 3));
    take_size(w, p, holes);
    judge(w, p, get_be32(plain + 7), get_be(plain + 11, 8), get_be(plain + 19, 8));
    pthread_mutex_unlock(&p->lock);
    datapath_poke(w->d->worker[0]); /* it may send the next probe now */
}

/* ---- time ---- */

/* The caller holds p->lock, for this and the next. Both return when to call them again. */
static vi_time probe_size(struct worker *w, const struct route *r)
{
    struct path *p = r->s->path;
    uint64_t holes = p->pmtu.holes;
    unsigned size;
    uint32_t id;
    if (w->d->cfg.path_bytes)
        return VI_NEVER;

    for (unsigned i = 0; i < PROBES_AT_ONCE && pmtu_poll(&p->pmtu, w->now, &size, &id); i++) {
        if (send_probe(w, r, SPREAD_MAIN, size, id) == EMSGSIZE)
            pmtu_refused(&p->pmtu, w->now, size);
    }
    take_size(w, p, holes);
    if (w->d->offload.gso && health_ok(&p->health, w->now))
        atomic_store(&p->gso, true);
    return pmtu_deadline(&p->pmtu, w->now);
}

/* The probes are as large as the frames' datagrams, because a port's path may carry less. */
static vi_time probe_ports(struct worker *w, const struct route *r)
{
    struct path *p = r->s->path;
    unsigned port;
    uint32_t id;
    if (r->addr.family == MESH_VIA)
        return VI_NEVER;

    spread_used(&p->spread, atomic_exchange(&p->used_ports, 0));
    while (spread_poll(&p->spread, w->now, &port, &id))
        (void)send_probe(w, r, port, atomic_load(&p->bytes), id);
    atomic_store(&p->ports, p->spread.working);
    return spread_deadline(&p->spread, w->now);
}

static vi_time look_after(struct worker *w, const struct route *r)
{
    struct path *p = r->s->path;
    vi_time next = w->now + VI_SEC;
    if (w->now - atomic_load(&p->used_at) > PATH_IDLE) {
        atomic_store(&p->resting, true);
        return VI_NEVER;
    }

    pthread_mutex_lock(&p->lock);
    next = vi_earlier(next, probe_size(w, r));
    next = vi_earlier(next, probe_ports(w, r));
    pthread_mutex_unlock(&p->lock);
    return next;
}

vi_time path_tick(struct worker *w)
{
    vi_time next = VI_NEVER;
    for (unsigned i = 0; w->keyring && i < w->keyring->n; i++) {
        const struct route *r = &w->keyring->routes[i];
        vi_time at;
        if (atomic_load_explicit(&r->s->path->resting, memory_order_relaxed) ||
            route_to(w->keyring, &r->s->keys.peer, w->now) != r)
            continue;
        at = look_after(w, r);
        next = vi_earlier(next, at);
    }
    return next > w->now + 10 * VI_MSEC || next == VI_NEVER ? next : w->now + 10 * VI_MSEC;
}
