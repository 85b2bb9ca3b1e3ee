/* Opens and closes the environments' bridges and TAPs. See internal.h. */
#include "peer/root/agent/internal.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/root/agent/beacons.h"
#include "peer/root/agent/bridges/lan.h"
#include "peer/root/agent/bridges/uplink.h"
#include "peer/root/agent/bridges/firewall.h"
#include "peer/root/agent/bridges/tap_check.h"
#include "peer/base/fail.h"
#include "peer/base/log.h"

#define GUARDED 32 /* environments that one look is for; the next look goes on with others */

struct agent_env *agent_env_find(struct agent *a, const struct vi_id *id)
{
    for (unsigned i = 0; i < AGENT_ENVS_MAX; i++)
        if (a->envs[i].used && vi_id_equal(&a->envs[i].id, id))
            return &a->envs[i];
    return NULL;
}

static struct agent_env *slot_for(struct agent *a, const struct vi_id *id, int *err)
{
    struct agent_env *slot = NULL;
    *err = VI_EFULL;
    for (unsigned i = 0; i < AGENT_ENVS_MAX; i++) {
        struct agent_env *e = &a->envs[i];
        if (e->used && !memcmp(e->id.b, id->b, 4)) {
            *err = VI_EEXIST;
            return NULL;
        }
        if (!e->used && !slot)
            slot = e;
    }
    return slot;
}

static void try_taps(struct agent *a)
{
    char why[AGENT_WHY] = "";
    if (a->taps != AGENT_TAPS_UNTRIED)
        return;
    a->taps = agent_tap_superframes(why, sizeof why) ? AGENT_TAPS_GOOD : AGENT_TAPS_BAD;
    if (why[0])
        vi_log(VI_LOG_WARN, "agent", "%s", why);
}

/* Installs the bridge's firewall chain. Without it only sysctls and masks protect the host, which
 * is logged once. */
static void guard(struct agent_env *e)
{
    char why[AGENT_WHY] = "";
    bool was = e->unguarded;
    e->unguarded = agent_guard_set(e->bridge, why, sizeof why) != 0;
    if (e->unguarded && !was)
        vi_log(VI_LOG_WARN, "agent", "%s", why);
}

void agent_env_guard_all(struct agent *a)
{
    unsigned looked = 0;
    for (unsigned i = 0; i < AGENT_ENVS_MAX && looked < GUARDED; i++) {
        struct agent_env *e = &a->envs[a->guard_next++ % AGENT_ENVS_MAX];
        bool was = e->unguarded;
        if (!e->used)
            continue;
        looked++;
        agent_bridge_keep_host_out(e->bridge, e->lan);
        if (agent_guard_stands(e->bridge))
            continue;
        guard(e);
        if (!e->unguarded)
            vi_log(VI_LOG_WARN, "agent",
                   "%s: the nf_tables chain that keeps guests from this host's addresses was %s",
                   e->bridge, was ? "missing; it is installed now" : "removed; it is restored");
    }
}

int agent_env_make(struct agent *a, const struct agent_request *q, struct agent_env **env,
                   char *why, size_t why_size)
{
    const struct vi_id *id = &q->uuid;
    int err = 0;
    struct agent_env *e = agent_env_find(a, id);
    *env = e;
    try_taps(a);
    if (e)
        return 0;
    e = slot_for(a, id, &err);
    if (!e)
        return vi_fail(err, why, why_size,
                       err == VI_EEXIST
                           ? "another environment here has an id with the same first 8 digits"
                           : "this host can't take part in more environments");
    memset(e, 0, sizeof *e);
    agent_bridge_name(id, e->bridge);
    agent_tap_name(id, e->tap);
    err = agent_bridge_open(e->bridge, q->mtu, why, why_size);
    if (err)
        return err;
    guard(e);
    e->tap_fd = agent_tap_open(e->tap, e->bridge, q->mtu, q->queues > 1, why, why_size);
    if (e->tap_fd < 0)
        return e->tap_fd;
    e->used = true;
    e->id = *id;
    e->mtu = q->mtu;
    e->queues = q->queues > 1;
    *env = e;
    return 0;
}

/* Also for an environment whose TAP ended with an earlier agent, because its bridge may still
 * exist. */
int agent_env_end(struct agent *a, const struct vi_id *id, bool remove_bridge, char *why,
                  size_t why_size)
{
    char bridge[AGENT_IFNAME];
    int err = 0;
    struct agent_env *e = agent_env_find(a, id);
    if (!e && !slot_for(a, id, &err) && err == VI_EEXIST)
        return 0; /* the bridge of this name belongs to another environment */
    if (remove_bridge) {
        agent_declared_end(a, id, e);
        agent_uplink_remove(id);
    }
    if (e) {
        if (remove_bridge && e->lan[0])
            (void)agent_iface_part(e->lan, e->bridge, why,
                                   /* if this fails, removing the bridge reports the interface */
                                   why_size);
        agent_probe_end(e);
        close(e->tap_fd);
        e->used = false;
    }
    agent_bridge_name(id, bridge);
    if (remove_bridge)
        (void)agent_reserve_set(bridge, NULL, &(struct agent_links){0}, 0, why, why_size);
    return remove_bridge ? agent_bridge_remove(bridge, why, why_size) : 0;
}

/* An emulated interface has `-emu` behind its name, and a renamed one is known by its device. */
static bool is_first_port(const struct agent_link *l, uint32_t domid)
{
    char name[sizeof l->device], device[sizeof l->device];

    snprintf(name, sizeof name, "vif%u.0", domid);
    snprintf(device, sizeof device, "vif-%u-0", domid);
    return !strncmp(l->name, name, strlen(name)) || !strcmp(l->device, device);
}

enum port_filter { FILTER_NONE, FILTER_ADDRESSES, FILTER_RANGES_TOO };

/* The ranges hold for a node's first interface, since a head's second one has a LAN's address. */
static enum port_filter filter_of(struct agent *a, const struct agent_reserved *r,
                                  const struct agent_link *l)
{
    char first[AGENT_IFNAME];

    for (const struct agent_guest *g = a->guests; g < a->guests + a->n_guests; g++) {
        agent_vif_name(a, g, 0, first);
        if (agent_port_domid(l) != g->domid && strcmp(l->name, first) != 0)
            continue;

        bool is_first = !strcmp(l->name, first) || is_first_port(l, g->domid);
        for (unsigned i = 0; i < r->n_guests; i++) {
            if (r->domid[i] == g->domid && i < r->n_nodes && is_first)
                return FILTER_RANGES_TOO;
            if (r->domid[i] == g->domid && r->n)
                return FILTER_ADDRESSES;
        }
    }
    return FILTER_NONE;
}

int agent_env_filter(struct agent *a, const struct agent_request *q, char *why, size_t why_size)
{
    struct agent_env *e = agent_env_find(a, &q->uuid);
    uint64_t hash = vi_bucket(&q->reserved, sizeof q->reserved);
    struct agent_links ports = {0};
    unsigned n = 0, n_of_nodes = 0;

    if (!e || agent_links_read(&ports)) {
        agent_links_free(&ports);
        return e ? VI_EAGAIN : VI_ENOTFOUND;
    }
    for (const struct agent_link *l = ports.link; l < ports.link + ports.n; l++) {
        const struct agent_link port = *l;
        enum port_filter filter = filter_of(a, &q->reserved, &port);
        if (filter == FILTER_NONE)
            continue;

        unsigned place = filter == FILTER_RANGES_TOO ? n_of_nodes++ : n;
        ports.link[n++] = ports.link[place];
        ports.link[place] = port;
        hash += vi_bucket(&port.index, sizeof port.index);
    }
    ports.n = n;

    bool stands = hash == e->filtered && (!n || agent_reserve_stands(e->bridge));
    int err =
        stands ? 0 : agent_reserve_set(e->bridge, &q->reserved, &ports, n_of_nodes, why, why_size);
    e->filtered = err ? 0 : hash;
    agent_links_free(&ports);
    return err;
}

/* Each environment can have one interface of the host. `iface` gets the one that is to join it. */
static int may_attach(struct agent *a, const struct agent_request *q, struct agent_env **env,
                      char iface[AGENT_IFNAME], char *why, size_t why_size)
{
    struct agent_env *e = *env = agent_env_find(a, &q->uuid);
    if (!e)
        return vi_fail(VI_ENOTFOUND, why, why_size,
                       "this host doesn't take part in the environment");

    agent_uplink_name(&e->id, q->iface, iface);
    if (e->lan[0] && strcmp(e->lan, iface) != 0)
        return vi_fail(VI_EEXIST, why, why_size, "%s is attached already", e->lan);

    int err = agent_uplink_open(a, &e->id, q->iface, why, why_size);
    return err ? err : agent_iface_check(iface, why, why_size);
}

int agent_lan_listen(struct agent *a, const struct agent_request *q, char *why, size_t why_size)
{
    if (vi_id_is_zero(&q->uuid) && a->options->outside_bridge) {
        int heads = agent_iface_hear_heads(a->options->outside_bridge, why, why_size);
        return heads < 0 ? heads : agent_beacons_open(heads, "", NULL);
    }

    char port[AGENT_IFNAME], iface[AGENT_IFNAME];
    struct agent_env *e = agent_env_find(a, &q->uuid);
    iface_pair_names(&q->uuid, port, iface);
    bool declared = e && e->declared.name[0] && !strcmp(q->iface, iface);
    int err = declared ? 0 : may_attach(a, q, &e, iface, why, why_size);
    int fd = err ? err : agent_iface_listen(iface, why, why_size);
    return fd < 0 ? fd : agent_beacons_open(fd, iface, declared ? NULL : e->bridge);
}

int agent_lan_attach(struct agent *a, const struct agent_request *q, char *why, size_t why_size)
{
    char iface[AGENT_IFNAME];
    struct agent_env *e;
    int err = may_attach(a, q, &e, iface, why, why_size);
    if (!err)
        err = agent_iface_join(iface, e->bridge, why, why_size);
    if (err)
        return err;
    snprintf(e->lan, sizeof e->lan, "%s", iface);
    e->lan_index = (int)if_nametoindex(e->lan);
    return 0;
}

/* Also takes out an interface that an earlier agent has put into the environment's bridge, but
 * never a guest's vif. */
int agent_lan_detach(struct agent *a, const struct agent_request *q, char *why, size_t why_size)
{
    struct agent_env *e = agent_env_find(a, &q->uuid);
    char iface[AGENT_IFNAME];
    int err;
    if (!e)
        return VI_ENOTFOUND;
    agent_uplink_name(&e->id, q->iface, iface);
    err = strcmp(e->lan, iface) ? agent_iface_check(iface, why, why_size) : 0;
    e->lan[0] =
        '\0'; /* even if it can't be taken out now: the agent doesn't put it back any more */
    if (err == VI_ENOTFOUND) /* the interface no longer exists, so there is nothing to do */
        err = 0;
    else if (!err)
        err = agent_iface_part(iface, e->bridge, why, why_size);
    return err;
}

void agent_env_end_all(struct agent *a)
{
    for (unsigned i = 0; i < AGENT_ENVS_MAX; i++)
        if (a->envs[i].used) {
            agent_probe_end(&a->envs[i]);
            close(a->envs[i].tap_fd);
            a->envs[i].used = false;
        }
}
