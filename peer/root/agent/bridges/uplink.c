/* See uplink.h. */
#include "peer/root/agent/bridges/uplink.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/root/agent/bridges/links.h"

/* A bridge takes its ports' least address, and this is the greatest. */
static const uint8_t port_mac[6] = {0xfe, 0xff, 0xff, 0xff, 0xff, 0xff};

struct pair {
    char port[AGENT_IFNAME], end[AGENT_IFNAME];
};

static struct pair pair_of(const struct vi_id *env)
{
    struct pair p;

    snprintf(p.port, sizeof p.port, "vu-%02x%02x%02x%02x", env->b[0], env->b[1], env->b[2],
             env->b[3]);
    snprintf(p.end, sizeof p.end, "vw-%.8s", p.port + strlen("vu-"));
    return p;
}

/* False: it is none, or one of Violin's own. */
static bool find_bridge(const char *name, struct agent_link *out)
{
    struct agent_links links = {0};
    const struct agent_link *l = iface_may_be_declared(name) && !agent_links_read(&links)
                                     ? agent_links_find(&links, name)
                                     : NULL;
    bool is_bridge = l && !strcmp(l->kind, "bridge");

    if (is_bridge)
        *out = *l;
    agent_links_free(&links);
    return is_bridge;
}

void agent_uplink_name(const struct vi_id *env, const char *iface, char out[AGENT_IFNAME])
{
    const struct pair p = pair_of(env);
    struct agent_link unused;

    snprintf(out, AGENT_IFNAME, "%s", find_bridge(iface, &unused) ? p.end : iface);
}

int agent_uplink_open(const struct agent *a, const struct vi_id *env, const char *iface, char *why,
                      size_t cap)
{
    const struct pair p = pair_of(env);
    struct agent_link bridge;

    if (!find_bridge(iface, &bridge))
        return 0;
    if (!allowed_bridge(a->allowed.lan_bridges.at, a->allowed.lan_bridges.n, iface))
        return vi_fail(VI_EREFUSED, why, cap,
                       "`%s` isn't in this host's `lan-bridges`: add it in violin.conf, and use "
                       "`violin config reload`",
                       iface);

    int error = if_nametoindex(p.port) ? 0 : netdev_pair(p.port, port_mac, p.end, -1);
    if (error)
        return vi_fail(VI_EIO, why, cap, "%s: can't make it (modprobe veth): %s", p.port,
                       strerror(error));

    int err = agent_port_up(p.port, bridge.mtu, why, cap);
    if (err || (err = agent_port_up(p.end, bridge.mtu, why, cap)) != 0)
        return err;
    if ((error = agent_link_join((int)if_nametoindex(p.port), bridge.index)) != 0)
        return vi_fail(VI_EIO, why, cap, "%s takes no further port: %s", iface, strerror(error));
    return 0;
}

void agent_uplink_remove(const struct vi_id *env)
{
    (void)netdev_remove(pair_of(env).port);
}
