/* Asks the kernel about network interfaces. See links.h. The messages are those of rtnetlink(7). */
#include "peer/root/agent/links.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/index/lists.h"

#define SEQ        1
#define DUMP_TRIES 10
#define REPLY      32768 /* what the kernel recommends for a dump */

struct mnl_socket *agent_netlink_send(int bus, const void *request, size_t len)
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

static int on_bridge(const struct nlattr *a, void *arg)
{
    struct agent_link *k = arg;
    if (mnl_attr_get_type(a) == IFLA_BR_VLAN_FILTERING && mnl_attr_validate(a, MNL_TYPE_U8) >= 0)
        k->filters_vlans = mnl_attr_get_u8(a);
    else if (mnl_attr_get_type(a) == IFLA_BR_VLAN_DEFAULT_PVID &&
             mnl_attr_validate(a, MNL_TYPE_U16) >= 0)
        k->default_vlan = mnl_attr_get_u16(a);
    return MNL_CB_OK;
}

/* The kernel sends the kind before its data. */
static int on_info(const struct nlattr *a, void *arg)
{
    struct agent_link *k = arg;
    if (mnl_attr_get_type(a) == IFLA_INFO_KIND && mnl_attr_validate(a, MNL_TYPE_NUL_STRING) >= 0)
        snprintf(k->kind, sizeof k->kind, "%s", mnl_attr_get_str(a));
    else if (mnl_attr_get_type(a) == IFLA_INFO_DATA && !strcmp(k->kind, "bridge"))
        (void)mnl_attr_parse_nested(a, on_bridge, k);
    return MNL_CB_OK;
}

static int on_attribute(const struct nlattr *a, void *arg)
{
    struct agent_link *k = arg;
    if (mnl_attr_get_type(a) == IFLA_IFNAME && mnl_attr_validate(a, MNL_TYPE_NUL_STRING) >= 0)
        snprintf(k->name, sizeof k->name, "%s", mnl_attr_get_str(a));
    else if (mnl_attr_get_type(a) == IFLA_MASTER && mnl_attr_validate(a, MNL_TYPE_U32) >= 0)
        k->master = (int)mnl_attr_get_u32(a);
    else if (mnl_attr_get_type(a) == IFLA_MTU && mnl_attr_validate(a, MNL_TYPE_U32) >= 0)
        k->mtu = mnl_attr_get_u32(a);
    else if (mnl_attr_get_type(a) == IFLA_PARENT_DEV_NAME &&
             mnl_attr_validate(a, MNL_TYPE_NUL_STRING) >= 0)
        snprintf(k->device, sizeof k->device, "%s", mnl_attr_get_str(a));
    else if (mnl_attr_get_type(a) == IFLA_LINKINFO)
        (void)mnl_attr_parse_nested(a, on_info, k);
    return MNL_CB_OK;
}

static int on_link(const struct nlmsghdr *h, void *arg)
{
    struct agent_links *l = arg;
    const struct ifinfomsg *i = mnl_nlmsg_get_payload(h);
    if (h->nlmsg_type != RTM_NEWLINK || mnl_nlmsg_get_payload_len(h) < sizeof *i)
        return MNL_CB_OK;

    struct agent_link *all = vi_grown(l->link, l->n, sizeof *all, UINT32_MAX);
    if (!all) {
        errno = ENOMEM;
        return MNL_CB_ERROR;
    }

    l->link = all;
    l->link[l->n] = (struct agent_link){.index = i->ifi_index, .up = i->ifi_flags & IFF_UP};
    (void)mnl_attr_parse(h, sizeof *i, on_attribute, &l->link[l->n]);
    l->n++;
    return MNL_CB_OK;
}

int agent_netlink_ask(int bus, const struct nlmsghdr *h, mnl_cb_t each, void *arg)
{
    _Alignas(struct nlmsghdr) char reply[REPLY];
    struct mnl_socket *s = agent_netlink_send(bus, h, h->nlmsg_len);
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

static struct nlmsghdr *message(char *buffer, uint16_t type, int index)
{
    struct nlmsghdr *h = mnl_nlmsg_put_header(buffer);
    struct ifinfomsg *i;
    h->nlmsg_type = type;
    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
    h->nlmsg_seq = SEQ;
    i = mnl_nlmsg_put_extra_header(h, sizeof *i);
    i->ifi_family = AF_UNSPEC;
    i->ifi_index = index;
    return h;
}

int agent_links_read(struct agent_links *l)
{
    _Alignas(struct nlmsghdr) char buffer[128];
    struct nlmsghdr *h = message(buffer, RTM_GETLINK, 0);
    int err = EINTR;

    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    mnl_attr_put_u32(h, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    /* The kernel marks a list as interrupted if an interface has come or gone meanwhile. */
    for (unsigned i = 0; i < DUMP_TRIES && err == EINTR; i++) {
        l->n = 0;
        err = agent_netlink_ask(NETLINK_ROUTE, h, on_link, l);
    }
    return err == ENOMEM ? VI_ENOMEM : err ? VI_EIO : 0;
}

const struct agent_link *agent_links_find(const struct agent_links *l, const char *name)
{
    for (unsigned i = 0; i < l->n; i++)
        if (!strcmp(l->link[i].name, name))
            return &l->link[i];
    return NULL;
}

const struct agent_link *agent_links_at(const struct agent_links *l, int index)
{
    for (unsigned i = 0; i < l->n; i++)
        if (l->link[i].index == index)
            return &l->link[i];
    return NULL;
}

const char *agent_links_name(const struct agent_links *l, int index)
{
    const struct agent_link *found = agent_links_at(l, index);
    return found ? found->name : "?";
}

void agent_links_free(struct agent_links *l)
{
    free(l->link);
    memset(l, 0, sizeof *l);
}

int agent_links_watch(void)
{
    struct sockaddr_nl at = {.nl_family = AF_NETLINK, .nl_groups = RTMGRP_LINK};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&at, sizeof at)) {
        close(fd);
        return -1;
    }
    return fd;
}

static int set_number(int index, uint16_t attribute, uint32_t value)
{
    _Alignas(struct nlmsghdr) char buffer[128];
    struct nlmsghdr *h = message(buffer, RTM_NEWLINK, index);
    mnl_attr_put_u32(h, attribute, value);
    return agent_netlink_ask(NETLINK_ROUTE, h, NULL, NULL);
}

int agent_link_pair(const char *first, const uint8_t mac[6], const char *second)
{
    _Alignas(struct nlmsghdr) char buffer[256] = {0};
    struct nlmsghdr *h = message(buffer, RTM_NEWLINK, 0);
    struct nlattr *info, *data, *peer;
    h->nlmsg_flags |= NLM_F_CREATE | NLM_F_EXCL;
    mnl_attr_put_strz(h, IFLA_IFNAME, first);
    mnl_attr_put(h, IFLA_ADDRESS, 6, mac);

    info = mnl_attr_nest_start(h, IFLA_LINKINFO);
    mnl_attr_put_strz(h, IFLA_INFO_KIND, "veth");
    data = mnl_attr_nest_start(h, IFLA_INFO_DATA);
    peer = mnl_attr_nest_start(h, VETH_INFO_PEER);
    (void)mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(h, IFLA_IFNAME, second);
    mnl_attr_nest_end(h, peer);
    mnl_attr_nest_end(h, data);
    mnl_attr_nest_end(h, info);
    return agent_netlink_ask(NETLINK_ROUTE, h, NULL, NULL);
}

int agent_link_remove(int index)
{
    _Alignas(struct nlmsghdr) char buffer[128];
    return agent_netlink_ask(NETLINK_ROUTE, message(buffer, RTM_DELLINK, index), NULL, NULL);
}

int agent_link_join(int port, int bridge)
{
    return set_number(port, IFLA_MASTER, (uint32_t)bridge);
}

int agent_link_mtu(int index, unsigned mtu)
{
    return set_number(index, IFLA_MTU, mtu);
}

int agent_link_station(int port, const uint8_t mac[6])
{
    _Alignas(struct nlmsghdr) char buffer[128];
    struct nlmsghdr *h = mnl_nlmsg_put_header(buffer);
    struct ndmsg *n;
    h->nlmsg_type = RTM_NEWNEIGH;
    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE;
    h->nlmsg_seq = SEQ;
    n = mnl_nlmsg_put_extra_header(h, sizeof *n);
    n->ndm_family = AF_BRIDGE;
    n->ndm_ifindex = port;
    n->ndm_state = NUD_NOARP;
    n->ndm_flags = NTF_MASTER;
    mnl_attr_put(h, NDA_LLADDR, 6, mac);
    return agent_netlink_ask(NETLINK_ROUTE, h, NULL, NULL);
}
