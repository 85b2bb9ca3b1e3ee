/* Lists this host's addresses, and chooses the one for the others. See interfaces.h. */
#include "peer/daemon/net/interfaces.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "peer/base/system/netdev.h"

/* Flags of /proc/net/if_inet6, from linux/if_addr.h: the address changes every day, failed the
 * check for duplicates, or is about to go. */
#define UNSTABLE (0x01 | 0x08 | 0x20)

static bool exists(const char *sys, const char *name, const char *what)
{
    return access(PATH_OF("%s/%s/%s", sys, name, what), F_OK) == 0;
}

/* Does a cable or a network beyond this host end in this port of a bridge? A VLAN or a bond names
 * the interface below it in a link `lower_NAME`. */
static bool leads_out(const char *sys, const char *port)
{
    return exists(sys, port, "device") ||
           file_count(PATH_OF("%s/%s", sys, port), "lower_*", NULL, 0);
}

static bool inner_bridge(const char *sys, const char *name)
{
    EACH_NAME (port, PATH_OF("%s/%s/brif", sys, name))
        if (leads_out(sys, port.name))
            return false;
    return exists(sys, name, "brif");
}

/* A virtual network over other ones, by the type that the kernel names. */
static bool overlay_network(const char *sys, const char *name)
{
    const char *path = PATH_OF("%s/%s/uevent", sys, name);

    return file_has(path, "DEVTYPE=vxlan\n") || file_has(path, "DEVTYPE=geneve\n") ||
           file_has(path, "DEVTYPE=wireguard\n");
}

/* Names that VPN programs and container engines give. Some of their interfaces look like a network
 * card otherwise. */
static bool inward_name(const char *name)
{
    static const char *const begins[] = {"docker", "virbr", "podman", "cni", "flannel",   "cali",
                                         "lxc",    "lxd",   "tun",    "vpn", "tailscale", "wg"};
    for (unsigned i = 0; i < ARRAY_SIZE(begins); i++)
        if (!strncmp(name, begins[i], strlen(begins[i])))
            return true;
    return false;
}

enum interface_rank interface_rank(const char *sys, const char *name, unsigned flags)
{
    /* In a routed network, the host's own address may be on lo. 127.0.0.1 and ::1 are left out
     * below. */
    if (!(flags & IFF_UP) || !strncmp(name, "vi-", 3))
        return INTERFACE_NEVER;
    if (!(flags & IFF_RUNNING))
        return INTERFACE_DOWN;
    return (flags & IFF_POINTOPOINT) || inward_name(name) || exists(sys, name, "tun_flags") ||
                   overlay_network(sys, name) || inner_bridge(sys, name)
               ? INTERFACE_INWARD
               : INTERFACE_OUTWARD;
}

/* ---- the list ---- */

static unsigned bits(const struct mesh_addr *mask)
{
    unsigned n = 0;
    while (n < 128 && (mask->ip[n / 8] >> (7 - n % 8) & 1))
        n++;
    return n;
}

static bool unstable(const struct mesh_addr *a)
{
    char line[128], ip[33];
    unsigned flags;

    sodium_bin2hex(ip, sizeof ip, a->ip, 16);
    return file_find_line("/proc/self/net/if_inet6", ip, line, sizeof line) &&
           sscanf(line, "%*s %*x %*x %*x %x", &flags) == 1 && (flags & UNSTABLE);
}

static bool link_local(const struct mesh_addr *a)
{
    return a->family == 4 ? a->ip[0] == 169 && a->ip[1] == 254
                          : a->ip[0] == 0xfe && (a->ip[1] & 0xc0) == 0x80;
}

/* An IPv6 address of one link means nothing without the link's name, which no message has. */
static bool read_one(struct interface_address *a, const struct ifaddrs *i)
{
    struct mesh_addr mask;
    memset(a, 0, sizeof *a);
    netaddr_from_sockaddr(&a->addr, i->ifa_addr);
    a->addr.port = 0;
    if (!a->addr.family || netaddr_is_loopback(&a->addr) ||
        (a->addr.family == 6 && (link_local(&a->addr) || unstable(&a->addr))))
        return false;
    netaddr_from_sockaddr(&mask, i->ifa_netmask);
    a->prefix = bits(&mask);
    if (a->addr.family == 4 && (i->ifa_flags & IFF_BROADCAST) && a->prefix < 31) {
        /* the last address of the network; `ip address add` doesn't set ifa_broadaddr */
        a->broadcast = a->addr;
        for (unsigned b = a->prefix; b < 32; b++)
            a->broadcast.ip[b / 8] |= (uint8_t)(0x80 >> b % 8);
    }
    a->rank = interface_rank("/sys/class/net", i->ifa_name, i->ifa_flags);
    if (a->rank < INTERFACE_DOWN && link_local(&a->addr))
        a->rank = INTERFACE_DOWN;
    return a->rank != INTERFACE_NEVER;
}

/* getifaddrs() has the kernel describe each link, and each environment adds a bridge and a TAP. So
 * the list is kept until the kernel tells of a change of any link or address. */
static struct {
    int changes; /* a netlink socket; -1: there is none yet */
    bool is_known, v6;
    unsigned n;
    struct interface_address address[INTERFACE_ADDRESSES];
} kept = {.changes = -1};

static bool may_have_changed(void)
{
    bool has_news = false;

    if (kept.changes < 0) {
        kept.changes = netlink_watch(RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR);
        return true;
    }
    while (recv(kept.changes, NULL, 0, 0) >= 0)
        has_news = true;
    return has_news || errno != EAGAIN; /* ENOBUFS: some were lost */
}

static void read_all(bool v6)
{
    struct ifaddrs *all;

    kept.n = 0;
    kept.v6 = v6;
    kept.is_known = getifaddrs(&all) == 0;
    if (!kept.is_known)
        return;

    for (const struct ifaddrs *i = all; i && kept.n < INTERFACE_ADDRESSES; i = i->ifa_next) {
        struct interface_address *a = &kept.address[kept.n];

        kept.n += read_one(a, i) && (v6 || a->addr.family == 4);
    }
    freeifaddrs(all);
}

unsigned interfaces_list(struct interface_address out[INTERFACE_ADDRESSES], bool v6)
{
    if (may_have_changed() || !kept.is_known || kept.v6 != v6)
        read_all(v6);
    memcpy(out, kept.address, kept.n * sizeof *out);
    return kept.n;
}

/* ---- the choice ---- */

bool interface_has(const struct interface_address *a, const struct mesh_addr *ip)
{
    return a->addr.family == ip->family && !memcmp(a->addr.ip, ip->ip, sizeof ip->ip);
}

bool interface_on_link(const struct interface_address *a, const struct mesh_addr *to)
{
    unsigned whole = a->prefix / 8, rest = a->prefix % 8;
    return a->addr.family == to->family && a->prefix && !memcmp(a->addr.ip, to->ip, whole) &&
           (!rest || !((a->addr.ip[whole] ^ to->ip[whole]) >> (8 - rest)));
}

/* Without a peer that tells: the better interface, then IPv4, then the default route's. */
static bool better(const struct interface_address *a, const struct interface_address *b,
                   const struct mesh_addr *outside)
{
    if (a->rank != b->rank)
        return a->rank < b->rank;
    if (a->far != b->far)
        return a->far > b->far;
    if (a->addr.family != b->addr.family)
        return a->addr.family == 4;
    return interface_has(a, outside) && !interface_has(b, outside);
}

const struct interface_address *interfaces_choose(const struct interface_address *a, unsigned n,
                                                  const struct mesh_addr *present,
                                                  const struct mesh_addr *outside)
{
    const struct interface_address *now = NULL, *near = NULL, *best = NULL;
    for (unsigned i = 0; i < n; i++)
        if (!best || better(&a[i], best, outside))
            best = &a[i];
    for (unsigned i = 0; i < n; i++) {
        /* the system's routes through an interface stay when its cable is cut */
        if (a[i].rank == INTERFACE_DOWN && best->rank != INTERFACE_DOWN)
            continue;
        if (interface_has(&a[i], present))
            now = &a[i];
        if (a[i].near && (!near || a[i].near > near->near))
            near = &a[i];
    }
    /* An address that was only taken for want of a better one goes, unless a peer is reached by it.
     */
    if (now && (now->near || (!near && (now->far || now->rank <= best->rank))))
        return now;
    return near ? near : best;
}
