/* Bridges that exist already, and are declared for an environment.
 *
 * The agent adds one port to such a bridge, as Xen does for a guest, so the peer can send no more
 * on that LAN than a guest there. When a guest comes, an Open vSwitch also forgets what it has
 * learnt. The port is one of a pair of virtual interfaces. At the other end the peer proves which
 * LAN this is, and that end is put into the environment's own bridge while this host carries the
 * LAN to others. */
#include "peer/root/agent/internal.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "peer/root/agent/bridges/lan.h"
#include "peer/root/agent/bridges/links.h"
#include "peer/root/agent/bridges/ovs.h"
#include "peer/base/fail.h"

/* As that of a guest's port. A bridge takes its ports' least address, and this is the greatest. */
static const uint8_t port_mac[6] = {0xfe, 0xff, 0xff, 0xff, 0xff, 0xff};

struct pair {
    char port[AGENT_IFNAME], end[AGENT_IFNAME];
};

static struct pair pair_of(const struct vi_id *env)
{
    struct pair p;
    iface_pair_names(env, p.port, p.end);
    return p;
}

/* ---- guests ---- */

static bool is_allowed(const struct agent *a, const char *bridge)
{
    return allowed_bridge(a->allowed.lan_bridges.at, a->allowed.lan_bridges.n, bridge);
}

static bool is_on(const struct hv_guest *g, const char *bridge)
{
    if (!strcmp(bridge, IFACE_NO_BRIDGE))
        return g->n_vifs == 0 && !g->unread;
    for (unsigned k = 0; k < g->n_vifs && k < HV_VIFS_MAX; k++)
        if (!strcmp(g->vifs[k].bridge, bridge))
            return true;
    return false;
}

bool agent_guest_declared(const struct agent *a, const struct hv_guest *g)
{
    for (const struct agent_env *e = a->envs; g->domid && e < a->envs + AGENT_ENVS_MAX; e++)
        if (e->used && e->declared.name[0] && is_on(g, e->declared.name) &&
            is_allowed(a, e->declared.name))
            return true;
    return false;
}

bool agent_declared_cardless(struct agent *a, const struct vi_id *env)
{
    const struct agent_env *e = agent_env_find(a, env);
    return e && !strcmp(e->declared.name, IFACE_NO_BRIDGE) && is_allowed(a, IFACE_NO_BRIDGE);
}

void agent_declared_choose(struct agent *a, struct hv_description *d)
{
    for (unsigned i = 0; i < d->n_vifs; i++) {
        const struct agent_env *e = agent_env_find(a, &d->vifs[i].environment);
        if (!e || !e->declared.direct || !is_allowed(a, e->declared.name))
            continue;
        memcpy(d->vifs[i].bridge, e->declared.name, sizeof d->vifs[i].bridge);
        d->vifs[i].ovs = e->declared.ovs;
    }
}

/* The peer has announced the guest through the pair. That has taught the LAN's switches the right
 * way, and this host's bridge a wrong one. */
void agent_declared_forget(struct agent *a, const struct agent_env *e)
{
    struct pair p = pair_of(&e->id);
    struct agent_ovs_bridge b;
    char why[AGENT_WHY];
    if (!e->declared.direct)
        return;

    (void)agent_bridge_forget(p.end, why, sizeof why);
    if (!e->declared.ovs)
        (void)agent_bridge_forget(p.port, why, sizeof why);
    else if (agent_ovs_bridge_read(&b, e->declared.name))
        agent_ovs_forget(&a->loop, &b);
}

/* ---- the pair ---- */

static void remove_pair(struct agent *a, const struct vi_id *id, struct agent_env *e)
{
    struct pair p = pair_of(id);

    (void)netdev_remove(p.port);
    if (!e)
        return;

    if (e->declared.ovs)
        agent_ovs_port(&a->loop, p.port, NULL, NULL, NULL);
    e->declared.direct = e->declared.ovs = false;
    e->declared.ovs_port = 0;
}

void agent_declared_end(struct agent *a, const struct vi_id *id, struct agent_env *e)
{
    remove_pair(a, id, e);
    if (e)
        e->declared.name[0] = '\0';
}

/* Open vSwitch's bridges have an interface of their name: a TAP, if it works without the kernel. */
static const struct agent_link *find_bridge(const struct agent_links *links, const char *name,
                                            bool *ovs)
{
    const struct agent_link *l = agent_links_find(links, name);
    struct agent_ovs_bridge b;
    *ovs = false;
    if (l && !strcmp(l->kind, "bridge"))
        return l;

    l = agent_ovs_bridge_read(&b, name) ? agent_links_find(links, b.name) : NULL;
    *ovs = l && (!strcmp(l->kind, "openvswitch") || !strcmp(l->kind, "tun"));
    return *ovs ? l : NULL;
}

/* A bridge takes the least MTU of its ports, so ours must follow when all others get more. */
static unsigned port_mtu(const struct agent_links *links, const struct agent_link *bridge,
                         const struct agent_link *port)
{
    unsigned least = 0;

    for (const struct agent_link *l = links->link; l < links->link + links->n; l++)
        if (l != port && l->master == bridge->index && (!least || l->mtu < least))
            least = l->mtu;
    return least > bridge->mtu ? least : bridge->mtu;
}

static int make_pair(const struct pair *p, unsigned mtu, char *why, size_t cap)
{
    int err = if_nametoindex(p->port) ? 0 : netdev_pair(p->port, port_mac, p->end, -1);
    if (err)
        return vi_fail(VI_EIO, why, cap, "%s: can't make it (modprobe veth): %s", p->port,
                       strerror(err));
    err = agent_port_up(p->port, mtu, why, cap);
    return err ? err : agent_port_up(p->end, mtu, why, cap);
}

static void fail(struct agent_job *j, struct agent_env *e, int err, const char *why)
{
    remove_pair(j->a, &j->q.uuid, e);
    agent_answer(j, err, why);
}

/* The port is in the declared bridge. */
static void finish(struct agent_job *j, struct agent_env *e)
{
    struct pair p = pair_of(&e->id);
    char why[AGENT_WHY] = "";
    int err = j->q.bridge.joined && j->q.bridge.direct
                  ? agent_iface_join(p.end, e->bridge, why, sizeof why)
                  : agent_iface_part(p.end, e->bridge, why, sizeof why);
    if (err)
        fail(j, e, err, why);
    else
        agent_answer(j, 0, "");
}

static void on_ovs_port(void *arg, bool good)
{
    struct agent_job *j = arg;
    struct agent_env *e = agent_env_find(j->a, &j->q.uuid);
    if (!e || j->generation != j->a->generation) {
        agent_answer(j, VI_ECANCELED, "");
    } else if (!good) {
        fail(j, e, VI_EIO,
             "ovs-vsctl can't add a port to it; the root process's log has the reason");
    } else {
        e->declared.ovs_port = (int)if_nametoindex(pair_of(&e->id).port);
        finish(j, e);
    }
}

static void connect_ovs(struct agent_job *j, struct agent_env *e, int bridge)
{
    struct pair p = pair_of(&e->id);
    struct agent_ovs_bridge b;
    if (e->declared.ovs_bridge == bridge && e->declared.ovs_port == (int)if_nametoindex(p.port)) {
        finish(j, e);
        return;
    }

    e->declared.ovs_bridge = bridge;
    e->declared.ovs_port = 0;
    (void)agent_ovs_bridge_read(&b, e->declared.name);
    agent_ovs_port(&j->a->loop, p.port, &b, on_ovs_port, j);
}

static void connect_bridge(struct agent_job *j, struct agent_env *e,
                           const struct agent_links *links)
{
    struct pair p = pair_of(&e->id);
    const struct agent_link *port = agent_links_find(links, p.port),
                            *end = agent_links_find(links, p.end);
    char why[AGENT_WHY] = "";
    bool ovs;
    const struct agent_link *bridge = find_bridge(links, e->declared.name, &ovs);
    int err = 0;
    if (!bridge) {
        snprintf(why, sizeof why, "this host has no bridge %s", e->declared.name);
        fail(j, e, VI_ENOTFOUND, why);
        return;
    }

    unsigned mtu = port_mtu(links, bridge, port);
    if (!port || !port->up || !end || !end->up || port->mtu != mtu)
        err = make_pair(&p, mtu, why, sizeof why);
    if (!err && !ovs && (!port || port->master != bridge->index))
        err = agent_iface_join(p.port, bridge->name, why, sizeof why);
    if (err) {
        fail(j, e, err, why);
        return;
    }

    e->declared.direct = j->q.bridge.direct;
    e->declared.ovs = ovs;
    if (!strcmp(bridge->kind, "openvswitch") && (!port || !port->master))
        e->declared.ovs_port = 0; /* somebody has taken it out */
    if (ovs)
        connect_ovs(j, e, bridge->index);
    else
        finish(j, e);
}

void agent_declare(struct agent_job *j)
{
    struct agent_env *e = agent_env_find(j->a, &j->q.uuid);
    struct agent_links links = {.n = 0};
    const char *name = j->q.bridge.name;
    if (!e) {
        agent_answer(j, VI_ESTATE, "the environment isn't open on this host");
        return;
    }

    if (name[0] && !is_allowed(j->a, name)) {
        agent_declared_end(j->a, &e->id, e);
        agent_answer(j, VI_EREFUSED, "the bridge isn't in this host's `lan-bridges`");
        return;
    }

    if (!name[0] || (e->declared.name[0] && strcmp(e->declared.name, name) != 0))
        agent_declared_end(j->a, &e->id, e);
    memcpy(e->declared.name, name, sizeof e->declared.name);

    if (!name[0] || !strcmp(name, IFACE_NO_BRIDGE))
        agent_answer(j, 0, "");
    else if (agent_links_read(&links))
        agent_answer(j, VI_EAGAIN, "this host's interfaces are changing");
    else
        connect_bridge(j, e, &links);
    agent_links_free(&links);
}
