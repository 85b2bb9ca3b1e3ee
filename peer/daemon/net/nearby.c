/* Finds known hosts whose addresses have all changed, as after a power cut in a network with DHCP.
 * While such a host can't be reached, the first message of a handshake also goes to all of this
 * host's own IPv4 networks as a broadcast. Only the host that has the right key can read it, and it
 * answers from its new address.
 *
 * This is only done while this host misses as many others as it reaches. One host alone with a new
 * address finds the others itself. */
#include "peer/daemon/net/internal.h"

#define FIRST       (10 * VI_SEC) /* after the start; most hosts are found at once */
#define EVERY       (5 * VI_SEC)
#define AFTER_START (10 * VI_MIN) /* later only a host that is alone goes on */
#define AT_ONCE     8

bool net_was_member(struct daemon *d, const struct vi_id *id)
{
    uint8_t b[GOSSIP_CERT_MAX + GOSSIP_ADDR_MAX + 1];
    size_t len;
    return store_get(d->store, STORE_PEER, id, b, sizeof b, &len) == 0;
}

/* Chooses lost peers at random, each with the same probability. */
static unsigned choose(struct daemon *d, struct mesh_peer_info out[AT_ONCE], unsigned most,
                       unsigned *lost)
{
    struct mesh_peer_info p;
    size_t pos = 0;
    unsigned n = 0;
    while (mesh_peer_next(mesh_io_core(d->mesh), &pos, &p)) {
        uint32_t at = n;
        if (!p.addr.port || keyring_revoked(d->keyring, &p.id) || net_reached(d, &p.id) ||
            !net_was_member(d, &p.id))
            continue;
        if (n++ >= most)
            at = vi_rng_below(&d->rng, n);
        if (at < most)
            out[at] = p;
    }
    *lost = n;
    return n < most ? n : most;
}

void net_nearby_turn(struct daemon *d, vi_time now)
{
    struct interface_address a[INTERFACE_ADDRESSES];
    struct mesh_peer_info lost[AT_ONCE];
    struct mesh_addr to[INTERFACE_ADDRESSES];
    bool alone = gossip_alive(d->gossip) <= 1;
    unsigned n, all, networks = 0;
    if (now < d->net->next_nearby || now - d->started < FIRST ||
        (!alone && now - d->started > AFTER_START))
        return;
    d->net->next_nearby = now + EVERY;
    n = choose(d, lost, alone ? AT_ONCE : 1, &all);
    if (all < gossip_alive(d->gossip))
        return;
    for (unsigned i = n ? interfaces_list(a, false) : 0; i > 0; i--)
        if (a[i - 1].broadcast.family && a[i - 1].rank == INTERFACE_OUTWARD)
            to[networks++] = a[i - 1].broadcast;
    if (alone && networks) { /* the only one left may be a machine with this host's own keys */
        struct mesh_addr b = to[vi_rng_below(&d->rng, networks)];
        b.port = d->net->own_addr.port;
        twin_ask(&d->net->twins.t, now, &b);
    }
    for (unsigned i = 0; networks && i < n; i++) {
        struct mesh_addr *b = &to[d->net->nearby % networks];
        d->net->nearby++;
        b->port = lost[i].addr.port;
        (void)mesh_io_connect(d->mesh, &lost[i].id, NULL, b);
    }
}

/* The mesh may try the address again that it got last, and that may have been a broadcast. */
void net_nearby_found(struct daemon *d, const struct vi_id *peer, const struct mesh_addr *at)
{
    struct mesh_event ev = {.kind = MESH_EV_SET_ADDR, .set_addr = {.peer = *peer}};
    struct gossip_member m;
    if (!d->net->nearby)
        return;
    if (at->family != MESH_VIA)
        ev.set_addr.addr = *at;
    else if (gossip_member_find(d->gossip, peer, &m))
        net_gossip_addr(&ev.set_addr.addr, &m.addr);
    (void)mesh_step(mesh_io_core(d->mesh), daemon_now(), &ev);
}
