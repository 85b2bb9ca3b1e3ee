/* See netdev.h. */
#include "peer/base/system/netdev.h"

#include <errno.h>
#include <linux/if_bridge.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>

#include "peer/base/file.h"

#define REPLY 32768 /* what the kernel recommends for a dump */

bool netdev_ask(const char *name, unsigned long what, struct ifreq *request)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    snprintf(request->ifr_name, sizeof request->ifr_name, "%.15s", name);
    bool is_done = fd >= 0 && ioctl(fd, what, request) >= 0;
    file_close(fd);
    return is_done;
}

bool netdev_change_flags(const char *name, unsigned set, unsigned clear)
{
    struct ifreq r = {0};
    if (!netdev_ask(name, SIOCGIFFLAGS, &r))
        return false;

    r.ifr_flags = (short)(((unsigned short)r.ifr_flags | set) & ~clear);
    return netdev_ask(name, SIOCSIFFLAGS, &r);
}

bool netdev_ports(const char *bridge, int index[NETDEV_PORTS])
{
    unsigned long args[4] = {BRCTL_GET_PORT_LIST, (unsigned long)index, NETDEV_PORTS, 0};

    memset(index, 0, NETDEV_PORTS * sizeof *index);
    return netdev_ask(bridge, SIOCDEVPRIVATE, &(struct ifreq){.ifr_data = (char *)args});
}

struct mnl_socket *netlink_send(int bus, const void *request, size_t len)
{
    struct timeval second = {.tv_sec = 1};
    struct mnl_socket *s = mnl_socket_open2(bus, SOCK_CLOEXEC);

    if (s && (mnl_socket_bind(s, 0, MNL_SOCKET_AUTOPID) < 0 ||
              setsockopt(mnl_socket_get_fd(s), SOL_SOCKET, SO_RCVTIMEO, &second, sizeof second) ||
              mnl_socket_sendto(s, request, len) < 0)) {
        int kept = errno;
        mnl_socket_close(s);
        errno = kept;
        return NULL;
    }
    return s;
}

int netlink_ask(int bus, const struct nlmsghdr *h, mnl_cb_t each, void *arg)
{
    _Alignas(struct nlmsghdr) char reply[REPLY];
    struct mnl_socket *s = netlink_send(bus, h, h->nlmsg_len);
    int more = MNL_CB_OK, err;
    if (!s)
        return errno;
    while (more == MNL_CB_OK) {
        ssize_t n = mnl_socket_recvfrom(s, reply, sizeof reply);
        more =
            n < 0 ? -1
                  : mnl_cb_run(reply, (size_t)n, h->nlmsg_seq, mnl_socket_get_portid(s), each, arg);
    }
    err = more < 0 ? errno : 0;
    mnl_socket_close(s);
    return err;
}

int netlink_watch(unsigned groups)
{
    struct sockaddr_nl at = {.nl_family = AF_NETLINK, .nl_groups = groups};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);

    if (fd >= 0 && bind(fd, (struct sockaddr *)&at, sizeof at)) {
        file_close(fd);
        return -1;
    }
    return fd;
}

struct nlmsghdr *netdev_message(void *buffer, uint16_t type, int index)
{
    struct nlmsghdr *h = mnl_nlmsg_put_header(buffer);
    struct ifinfomsg *i;
    h->nlmsg_type = type;
    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
    h->nlmsg_seq = 1;
    i = mnl_nlmsg_put_extra_header(h, sizeof *i);
    i->ifi_family = AF_UNSPEC;
    i->ifi_index = index;
    return h;
}

int netdev_pair(const char *first, const uint8_t *mac, const char *second, int second_in)
{
    struct nlmsghdr *h = NETDEV_MESSAGE(RTM_NEWLINK, 0);
    struct nlattr *info, *data, *peer;
    h->nlmsg_flags |= NLM_F_CREATE | NLM_F_EXCL;
    mnl_attr_put_strz(h, IFLA_IFNAME, first);
    if (mac)
        mnl_attr_put(h, IFLA_ADDRESS, 6, mac);

    info = mnl_attr_nest_start(h, IFLA_LINKINFO);
    mnl_attr_put_strz(h, IFLA_INFO_KIND, "veth");
    data = mnl_attr_nest_start(h, IFLA_INFO_DATA);
    peer = mnl_attr_nest_start(h, VETH_INFO_PEER);
    (void)mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(h, IFLA_IFNAME, second);
    if (second_in >= 0)
        mnl_attr_put_u32(h, IFLA_NET_NS_FD, (uint32_t)second_in);
    mnl_attr_nest_end(h, peer);
    mnl_attr_nest_end(h, data);
    mnl_attr_nest_end(h, info);
    return netlink_ask(NETLINK_ROUTE, h, NULL, NULL);
}

int netdev_remove(const char *name)
{
    int index = (int)if_nametoindex(name);

    return index ? netlink_ask(NETLINK_ROUTE, NETDEV_MESSAGE(RTM_DELLINK, index), NULL, NULL)
                 : ENODEV;
}
