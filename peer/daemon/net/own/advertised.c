/* Keeps the traffic with other members on the network that `advertise` names.
 *
 * The mesh stays on any path that works, so it never comes back after an outage, or after the
 * setting has changed. A member belongs to that network if the route to its own stated address
 * leaves from our advertised one. So nothing changes for a host that advertises a NAT's address. */
#include "peer/daemon/net/internal.h"

#include <stdio.h>

#define LOOK_EVERY (2 * VI_SEC)
#define WARN_AFTER (5 * VI_SEC) /* a path that works has been taken by then */
#define TRIES_MOST 64           /* members that are looked into at a time */

static bool is_on_network(const struct daemon *d, const struct mesh_addr *to)
{
    struct mesh_addr from;

    if (!net_local_towards(to, &from))
        return false;
    from.port = d->net->own_addr.port;
    return mesh_addr_equal(&from, &d->net->own_addr);
}

/* Finds the address that a member states, and the one in use. False: it has no direct path. */
static bool addresses_of(const struct daemon *d, const struct gossip_member *m,
                         struct mesh_addr *stated, struct mesh_addr *used)
{
    struct mesh_path_info path;

    if (m->self || m->state != GOSSIP_ALIVE ||
        !mesh_path_find(mesh_io_core(d->mesh), &m->id, &path))
        return false;
    net_gossip_addr(stated, &m->addr);
    *used = path.addr;
    return stated->family && used->family;
}

/* Network managers remove the address of an interface without a carrier, and its routes with it. */
static bool address_is_gone(struct daemon *d)
{
    bool is_here = is_on_network(d, &d->net->own_addr);

    d->net->fallback.had_address |= is_here;
    return d->net->fallback.had_address && !is_here;
}

/* Tries the advertised network for members that are reached over another. Returns their number. */
static unsigned call_back_strays(struct daemon *d, vi_time now, struct vi_id *first)
{
    struct mesh_event ev = {.kind = MESH_EV_PREFER};
    struct mesh_addr *stated = &ev.set_addr.addr, used;
    struct gossip_member m;
    bool gone = address_is_gone(d);
    unsigned strays = 0;

    for (size_t pos = 0; strays < TRIES_MOST && gossip_member_next(d->gossip, &pos, &m);) {
        if (!addresses_of(d, &m, stated, &used) || mesh_addr_equal(stated, &used))
            continue;
        if (!gone && (!is_on_network(d, stated) || is_on_network(d, &used)))
            continue;

        if (strays++ == 0)
            *first = m.id;
        ev.set_addr.peer = m.id;
        if (!gone)
            (void)mesh_step(mesh_io_core(d->mesh), now, &ev);
    }
    return strays;
}

void net_advertised_turn(struct daemon *d, vi_time now)
{
    struct net_fallback *f = &d->net->fallback;
    struct vi_id first = {{0}};

    if (now < f->next)
        return;
    f->next = now + LOOK_EVERY;

    unsigned strays = d->net->advertised ? call_back_strays(d, now, &first) : 0;
    f->warning[0] = '\0';
    if (!strays)
        f->since = 0;
    else if (!f->since)
        f->since = now;
    else if (now - f->since >= WARN_AFTER)
        snprintf(f->warning, sizeof f->warning,
                 "%.63s%s can't be reached over the network of `advertise`, so traffic falls back "
                 "to another one: check that network, and see `violin reachability`",
                 net_member_name(d, &first), strays > 1 ? " and others" : "");
}

bool net_advertised_address(const struct daemon *d, const struct vi_id *peer, struct mesh_addr *out)
{
    struct gossip_member m;
    struct mesh_addr used;

    return d->net->advertised && gossip_member_find(d->gossip, peer, &m) &&
           addresses_of(d, &m, out, &used) && mesh_addr_equal(out, &used) && is_on_network(d, out);
}
