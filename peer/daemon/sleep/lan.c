/* Wake-on-LAN: which LAN this host is in, and the packet that wakes a neighbour there. */
#include "peer/daemon/sleep/internal.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define IPV4         4 /* the family in struct mesh_addr */
#define DISCARD_PORT 9
#define REPEATS      16 /* of the card's address in the magic packet, behind six bytes of 0xff */

static const uint8_t *bytes_of(const struct sockaddr *a, unsigned family)
{
    return (const uint8_t *)a + (family == IPV4 ? offsetof(struct sockaddr_in, sin_addr)
                                                : offsetof(struct sockaddr_in6, sin6_addr));
}

bool sleep_lan_of(const struct mesh_addr *own, struct sleep_ways *ways, char iface[SLEEP_IFACE])
{
    size_t len = own->family == IPV4 ? sizeof(struct in_addr) : sizeof(struct in6_addr);
    struct ifaddrs *all;

    ways->family = ways->prefix = 0;
    memset(ways->network, 0, sizeof ways->network);
    if (!own->family || getifaddrs(&all))
        return false;

    for (const struct ifaddrs *a = all; a && !ways->family; a = a->ifa_next) {
        if (!a->ifa_addr || !a->ifa_netmask || !(a->ifa_flags & IFF_BROADCAST) ||
            a->ifa_addr->sa_family != (own->family == IPV4 ? AF_INET : AF_INET6) ||
            memcmp(bytes_of(a->ifa_addr, own->family), own->ip, len) != 0)
            continue;

        ways->family = own->family;
        for (size_t i = 0; i < len; i++) {
            uint8_t mask = bytes_of(a->ifa_netmask, own->family)[i];
            ways->network[i] = own->ip[i] & mask;
            ways->prefix = (uint8_t)(ways->prefix + __builtin_popcount(mask));
        }

        /* An address may have a label such as eth0:1. */
        snprintf(iface, SLEEP_IFACE, "%.*s", (int)strcspn(a->ifa_name, ":"), a->ifa_name);
    }

    freeifaddrs(all);
    return ways->family != 0;
}

/* The source address chooses the interface, and no router passes this broadcast on. */
static bool broadcast4(int fd, const struct mesh_addr *own, const void *packet, size_t len)
{
    struct sockaddr_in from = {.sin_family = AF_INET}, to = from;
    int yes = 1;

    memcpy(&from.sin_addr, own->ip, sizeof from.sin_addr);
    to.sin_addr.s_addr = htonl(INADDR_BROADCAST);
    to.sin_port = htons(DISCARD_PORT);
    return !setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &yes, sizeof yes) &&
           !bind(fd, (struct sockaddr *)&from, sizeof from) &&
           sendto(fd, packet, len, 0, (struct sockaddr *)&to, sizeof to) >= 0;
}

static bool broadcast6(int fd, const char *iface, const void *packet, size_t len)
{
    struct sockaddr_in6 all_nodes = {.sin6_family = AF_INET6,
                                     .sin6_port = htons(DISCARD_PORT),
                                     .sin6_addr.s6_addr = {0xff, 2, [15] = 1},
                                     .sin6_scope_id = if_nametoindex(iface)};
    return sendto(fd, packet, len, 0, (struct sockaddr *)&all_nodes, sizeof all_nodes) >= 0;
}

int sleep_lan_wake(const struct mesh_addr *own, const uint8_t mac[6])
{
    uint8_t packet[1 + REPEATS][6];
    char iface[SLEEP_IFACE];
    struct sleep_ways lan;
    int fd, err = 0;

    if (!sleep_lan_of(own, &lan, iface))
        return EADDRNOTAVAIL;

    memset(packet[0], 0xff, sizeof packet[0]);
    for (unsigned i = 1; i <= REPEATS; i++)
        memcpy(packet[i], mac, sizeof packet[i]);
    fd = socket(lan.family == IPV4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK,
                0);
    if (fd < 0)
        return errno;

    if (lan.family == IPV4 ? !broadcast4(fd, own, packet, sizeof packet)
                           : !broadcast6(fd, iface, packet, sizeof packet))
        err = errno;
    close(fd);
    return err;
}
