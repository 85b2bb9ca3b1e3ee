/* Finds out under which address others reach this host, and tells them when it changes.
 *
 * The system's routes to the other members decide, and the address that the others have been told
 * stays while it works. So a VPN that takes over the default route, or Docker's bridge, changes
 * nothing. check.c asks the others whether the address is right. */
#include "peer/daemon/net/internal.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"

#define ADDRESS_EVERY (10 * VI_SEC)
#define ROUTES_EVERY  VI_SEC
#define PEERS_MOST    32 /* to so many peers the routes are looked up */

bool net_local_towards(const struct mesh_addr *to, struct mesh_addr *out)
{
    struct sockaddr_storage ss;
    socklen_t len = netaddr_to_sockaddr(to, &ss);
    int fd = socket(ss.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool ok = fd >= 0 && connect(fd, (struct sockaddr *)&ss, len) == 0;
    len = sizeof ss;
    ok = ok && getsockname(fd, (struct sockaddr *)&ss, &len) == 0;
    if (ok)
        netaddr_from_sockaddr(out, &ss);
    file_close(fd);
    return ok;
}

/* ---- the routes to the others ---- */

struct routes {
    struct daemon *d;
    struct interface_address a[INTERFACE_ADDRESSES];
    unsigned n, peers;
    const struct mesh_addr *outside; /* net->outside */
};

static void count_route(struct routes *r, const struct mesh_addr *to)
{
    struct mesh_addr from;
    if (r->peers >= PEERS_MOST || (to->family != 4 && to->family != 6) || netaddr_is_loopback(to) ||
        !net_local_towards(to, &from))
        return;
    r->peers++;
    for (unsigned i = 0; i < r->n; i++) {
        struct interface_address *a = &r->a[i];
        /* The system prefers an IPv6 address that changes every day, and that isn't in the list. */
        if (!interface_has(a, &from) && (from.family == 4 || !interface_on_link(a, &from)))
            continue;
        /* Docker's bridge has the same address on every host, so no member is there. */
        if (interface_has(a, to) && a->rank != INTERFACE_OUTWARD)
            return;
        if (interface_on_link(a, to) || !interface_has(a, &r->outside[to->family == 6]))
            a->near++;
        else
            a->far++;
        return;
    }
}

/* Living members count. Before there are any, seeds and the members of earlier runs do. */
static void count_routes(struct routes *r)
{
    struct daemon *d = r->d;
    struct gossip_member m;
    struct mesh_addr a;
    size_t pos = 0;
    while (d->gossip && r->peers < PEERS_MOST && gossip_member_next(d->gossip, &pos, &m)) {
        if (m.self || m.state != GOSSIP_ALIVE)
            continue;
        net_gossip_addr(&a, &m.addr);
        count_route(r, &a);
    }
    if (r->peers)
        return;
    for (unsigned i = 0; i < d->net->n_seeds; i++) {
        const struct net_seed *s = &d->net->seed[i];
        if (s->at.family || mesh_addr_parse(&a, s->seed.addr) == 0)
            count_route(r, s->at.family ? &s->at : &a);
    }
    struct known_peer known;
    for (struct store_rows row = store_rows(d->store, STORE_PEER); store_next(&row);)
        if (r->peers < PEERS_MOST && net_known_peer_read(&known, row.value, row.len))
            count_route(r, &known.at);
}

/* ---- the choice ---- */

/* The address at which this host listens, if it listens at one only. */
static bool listens_at(const struct daemon *d, struct mesh_addr *a)
{
    static const uint8_t any[16];
    char text[CONFIG_TEXT + 16];
    snprintf(text, sizeof text, strchr(d->cfg.listen, ':') ? "[%s]:%ld" : "%s:%ld", d->cfg.listen,
             d->cfg.port);
    return mesh_addr_parse(a, text) == 0 && memcmp(a->ip, any, sizeof any) != 0;
}

/* Finds out where the default routes leave this host. Returns true if that has changed. */
static bool find_outside(struct daemon *d)
{
    /* Addresses for documentation (RFC 5737, RFC 3849): only the route to them matters. */
    static const char *const far[] = {"192.0.2.1:9", "[2001:db8::1]:9"};
    bool changed = false;
    for (unsigned i = 0; i < 1U + d->net->v6; i++) {
        struct mesh_addr to, from = {0};
        if (mesh_addr_parse(&to, far[i]) || !net_local_towards(&to, &from))
            memset(&from, 0, sizeof from);
        from.port = 0; /* the system chooses another one each time */
        changed |= !mesh_addr_equal(&from, &d->net->outside[i]);
        d->net->outside[i] = from;
    }
    return changed;
}

/* When the default route goes to another uplink, datagrams must not leave there with the address of
 * the former one. */
static void follow_routes(struct daemon *d, vi_time now)
{
    struct mesh_event ev = {.kind = MESH_EV_ROUTES};
    if (now < d->net->next_routes)
        return;
    d->net->next_routes = now + ROUTES_EVERY;
    if (!find_outside(d))
        return;
    (void)mesh_step(mesh_io_core(d->mesh), now, &ev);
    d->net->next_address = 0; /* the network may have come only now */
}

static void found_by_itself(struct daemon *d, const struct mesh_addr *towards, struct mesh_addr *a)
{
    struct routes r = {.d = d, .outside = d->net->outside};
    const struct interface_address *best = NULL;
    if (listens_at(d, a))
        return;
    memset(a, 0, sizeof *a);
    r.n = interfaces_list(r.a, d->net->v6);
    if (!d->net->next_routes) /* at the start; later follow_routes() does it */
        (void)find_outside(d);
    if (towards)
        count_route(&r, towards);
    count_routes(&r);
    for (unsigned i = 0; i < r.n && !best; i++)
        if (interface_has(&r.a[i], &d->net->proven) && r.a[i].rank != INTERFACE_DOWN)
            best = &r.a[i];
    if (!best)
        best = interfaces_choose(r.a, r.n, &d->net->own_addr, &r.outside[!r.outside[0].family]);
    if (best)
        *a = best->addr;
    a->port = (uint16_t)d->cfg.port;
}

/* What `advertise` says, if others can use it. Debian's /etc/hosts gives a host's own name the
 * address 127.0.1.1, which leads every host to itself. */
static bool advertised(struct daemon *d, struct mesh_addr *a)
{
    struct mesh_addr found[NAMES_ADDRESSES] = {0}, listen;
    const char *why;
    unsigned n = net_addresses(d, d->cfg.advertise, found, &why), k = n;
    bool inside = listens_at(d, &listen) && netaddr_is_loopback(&listen);
    d->net->wrong_advertise[0] = 0;
    while (k > 0 && !mesh_addr_equal(&found[k - 1], &d->net->own_addr))
        k--;
    *a = found[k ? k - 1 : 0]; /* name servers change the order, but the address should stay */
    if (n && (inside || !netaddr_is_loopback(a)))
        return true;
    if (n)
        snprintf(d->net->wrong_advertise, sizeof d->net->wrong_advertise,
                 "`advertise`: `%.63s` is a loopback address on this host, which leads every other "
                 "host to itself. Use an address that others reach, or correct /etc/hosts",
                 d->cfg.advertise);
    else if (why)
        snprintf(d->net->wrong_advertise, sizeof d->net->wrong_advertise,
                 "`advertise`: %s; it is looked up again and again", why);
    return false;
}

void net_find_address(struct daemon *d, const struct mesh_addr *towards)
{
    struct mesh_addr a = {0};
    d->net->advertised = d->cfg.advertise[0] && advertised(d, &a);
    if (!d->net->advertised)
        found_by_itself(d, towards, &a);
    if (a.family)
        d->net->own_addr = a;
    mesh_addr_format(&d->net->own_addr, d->net->address);
}

/* Was this one of the addresses when it was last looked? */
static bool was_uplink(const struct net *n, const struct interface_address *a)
{
    unsigned i = 0;
    while (i <= MESH_ALSO_MOST && !interface_has(a, &n->uplink[i]))
        i++;
    return i <= MESH_ALSO_MOST;
}

void net_other_addresses(struct daemon *d, struct mesh_addr out[MESH_ALSO_MOST])
{
    struct interface_address a[INTERFACE_ADDRESSES];
    struct mesh_addr only, uplink[MESH_ALSO_MOST + 1] = {0};
    unsigned all = listens_at(d, &only) ? 0 : interfaces_list(a, d->net->v6), n = 0, others = 0;
    for (unsigned i = 0; i < all && n <= MESH_ALSO_MOST; i++)
        /* a cable that is cut now may be the one that works when the next is cut */
        if (a[i].rank == INTERFACE_OUTWARD ||
            (a[i].rank == INTERFACE_DOWN && was_uplink(d->net, &a[i])))
            uplink[n++] = a[i].addr;
    memcpy(d->net->uplink, uplink, sizeof uplink);
    for (unsigned i = 0; i < n && others < MESH_ALSO_MOST; i++)
        if (memcmp(uplink[i].ip, d->net->own_addr.ip, sizeof uplink[i].ip) != 0) {
            out[others] = uplink[i];
            out[others++].port = (uint16_t)d->cfg.port;
        }
}

void net_gossip_address(struct daemon *d, vi_time now)
{
    struct gossip_event ev = {.kind = GOSSIP_EV_SET_SELF};
    struct mesh_addr before = d->net->own_addr;
    struct gossip_addr a;
    follow_routes(d, now);
    if (now < d->net->next_address)
        return;
    d->net->next_address = now + ADDRESS_EVERY;
    net_find_address(d, NULL);
    if (mesh_addr_equal(&before, &d->net->own_addr))
        return;
    daemon_tell(d, EVENT_OF_ADDRESS, d->me.name, "this host is at %s now", d->net->address);
    net_home_moved(d);
    d->net->next_reach = 0; /* the former one is among the others now */
    net_gossip_encode_addr(&a, &d->net->own_addr);
    ev.self.addr = &a;
    net_gossip_self(d, &ev);
}
