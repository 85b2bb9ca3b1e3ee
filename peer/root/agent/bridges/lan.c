/* Connects a host's interface to an environment's bridge. See lan.h. */
#include "peer/root/agent/bridges/lan.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/if_bridge.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/root/agent/bridges/tap.h"
#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/system/netdev.h"
#include "peer/common/link/iface.h"

/* Gives the host's first address on the interface, except link-local ones. False: it has none. */
static bool has_address(const char *iface, char *out, socklen_t size)
{
    struct ifaddrs *list, *a;
    bool found = false;
    if (getifaddrs(&list))
        return false;
    for (a = list; a && !found; a = a->ifa_next) {
        if (!a->ifa_addr || strcmp(a->ifa_name, iface) != 0)
            continue;
        if (a->ifa_addr->sa_family == AF_INET) {
            struct sockaddr_in v4;
            memcpy(&v4, a->ifa_addr, sizeof v4);
            found = inet_ntop(AF_INET, &v4.sin_addr, out, size) != NULL;
        } else if (a->ifa_addr->sa_family == AF_INET6) {
            struct sockaddr_in6 v6;
            memcpy(&v6, a->ifa_addr, sizeof v6);
            found = !IN6_IS_ADDR_LINKLOCAL(&v6.sin6_addr) &&
                    inet_ntop(AF_INET6, &v6.sin6_addr, out, size);
        }
    }
    freeifaddrs(list);
    return found;
}

int agent_iface_check(const char *iface, char *why, size_t why_size)
{
    char address[INET6_ADDRSTRLEN];
    struct ifreq r = {0};
    if (!iface_may_be_declared(iface) || !strncmp(iface, "vif", 3))
        return vi_fail(VI_EINVAL, why, why_size,
                       "%s is an environment's or a guest's own: name an interface of the host",
                       iface);
    if (!netdev_ask(iface, SIOCGIFHWADDR, &r))
        return vi_fail(VI_ENOTFOUND, why, why_size, "there is no interface %s", iface);
    if (r.ifr_hwaddr.sa_family != ARPHRD_ETHER)
        return vi_fail(VI_EINVAL, why, why_size, "%s is no Ethernet interface", iface);
    if (has_address(iface, address, sizeof address))
        return vi_fail(
            VI_ESTATE, why, why_size,
            "%s has this host's address %s, but an attached interface may have none; use "
            "another interface",
            iface, address);
    return 0;
}

/* An interface that is heard in full is also set up. */
static int listen_to(const char *iface, uint16_t protocol, struct sock_fprog filter, char *why,
                     size_t why_size)
{
    struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_protocol = htons(protocol)};
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return agent_cant(why, why_size, iface, "make a packet socket");
    at.sll_ifindex = (int)if_nametoindex(iface);
    if (!at.sll_ifindex || (protocol == ETH_P_ALL && !netdev_change_flags(iface, IFF_UP, 0)) ||
        setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) ||
        bind(fd, (struct sockaddr *)&at, sizeof at)) {
        int err = agent_cant(why, why_size, iface, "listen on it");
        close(fd);
        return err;
    }
    return fd;
}

int agent_iface_listen(const char *iface, char *why, size_t why_size)
{
    struct sock_filter only[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 12),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ATTACH_TYPE, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, ATTACH_FRAME),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    return listen_to(iface, ETH_P_ALL, (struct sock_fprog){ARRAY_SIZE(only), only}, why, why_size);
}

/* The MAC address of a head's outside card begins with 06 and ends with ff. */
int agent_iface_hear_heads(const char *bridge, char *why, size_t why_size)
{
    struct sock_filter only[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 6),  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0x06, 0, 3),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 11), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0xff, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, ETH_ZLEN),    BPF_STMT(BPF_RET | BPF_K, 0),
    };
    return listen_to(bridge, ETH_P_ARP, (struct sock_fprog){ARRAY_SIZE(only), only}, why, why_size);
}

static bool change_port(const char *iface, const char *bridge, unsigned long what)
{
    return netdev_ask(bridge, what, &(struct ifreq){.ifr_ifindex = (int)if_nametoindex(iface)});
}

int agent_iface_join(const char *iface, const char *bridge, char *why, size_t why_size)
{
    bool is_in = iface_in_bridge(iface, bridge) || change_port(iface, bridge, SIOCBRADDIF);

    if (is_in && netdev_change_flags(iface, IFF_UP, 0))
        return 0;
    if (errno != EBUSY)
        return agent_cant(why, why_size, iface, "put it into the bridge");
    return vi_fail(VI_ESTATE, why, why_size, "%s is in another bridge", iface);
}

int agent_iface_part(const char *iface, const char *bridge, char *why, size_t why_size)
{
    return iface_in_bridge(iface, bridge) && !change_port(iface, bridge, SIOCBRDELIF)
               ? agent_cant(why, why_size, iface, "take it out of the bridge")
               : 0;
}
