/* Asks the kernel about network interfaces. See links.h. The messages are those of rtnetlink(7). */
#include "peer/root/agent/bridges/links.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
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

int agent_links_read(struct agent_links *l)
{
    struct nlmsghdr *h = NETDEV_MESSAGE(RTM_GETLINK, 0);
    int err = EINTR;

    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    mnl_attr_put_u32(h, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    /* The kernel marks a list as interrupted if an interface has come or gone meanwhile. */
    for (unsigned i = 0; i < DUMP_TRIES && err == EINTR; i++) {
        l->n = 0;
        err = netlink_ask(NETLINK_ROUTE, h, on_link, l);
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

static int set_number(int index, uint16_t attribute, uint32_t value)
{
    struct nlmsghdr *h = NETDEV_MESSAGE(RTM_NEWLINK, index);
    mnl_attr_put_u32(h, attribute, value);
    return netlink_ask(NETLINK_ROUTE, h, NULL, NULL);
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
    return netlink_ask(NETLINK_ROUTE, h, NULL, NULL);
}
