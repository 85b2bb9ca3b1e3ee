/* See ports.h. */
#include "peer/root/agent/bridges/ports.h"

#include <errno.h>
#include <linux/if_bridge.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/index/lists.h"
#include "peer/base/text.h"

static uint32_t number_between(const char *text, const char *prefix, char after)
{
    size_t n = strlen(prefix);
    char *end;
    if (strncmp(text, prefix, n) != 0)
        return 0;

    unsigned long number = strtoul(text + n, &end, 10);
    return *end == after && number <= UINT16_MAX ? (uint32_t)number : 0;
}

/* `vifname` renames vif3.0, but not its device vif-3-0. The emulated vif3.0-emu has no device. */
uint32_t agent_port_domid(const struct agent_link *l)
{
    return l->device[0] ? number_between(l->device, "vif-", '-')
                        : number_between(l->name, "vif", '.');
}

static bool add(struct agent_ports *ports, const struct agent_link *l, const char *bridge,
                const char *vlans)
{
    struct agent_port *all = vi_grown(ports->port, ports->n, sizeof *all, UINT32_MAX);
    if (!all)
        return false;

    ports->port = all;
    struct agent_port *p = &ports->port[ports->n++];
    p->domid = agent_port_domid(l);
    snprintf(p->name, sizeof p->name, "%s", l->name);
    snprintf(p->bridge, sizeof p->bridge, "%s", bridge);
    snprintf(p->vlans, sizeof p->vlans, "%s", vlans);
    return true;
}

static bool replace_if(bool good, struct agent_ports *ports, struct agent_ports *found)
{
    agent_ports_free(good ? ports : found);
    if (good)
        *ports = *found;
    return good;
}

const struct agent_port *agent_ports_find(const struct agent_ports *ports, const char *name)
{
    for (unsigned i = 0; i < ports->n; i++)
        if (!strcmp(ports->port[i].name, name))
            return &ports->port[i];
    return NULL;
}

void agent_ports_free(struct agent_ports *ports)
{
    free(ports->port);
    *ports = (struct agent_ports){0};
}

/* ---- Linux ---- */

struct reading {
    const struct agent_links *links;
    struct agent_ports found;
};

static int on_vlan(const struct nlattr *a, void *vlans)
{
    const struct bridge_vlan_info *v = mnl_attr_get_payload(a);
    if (mnl_attr_get_type(a) != IFLA_BRIDGE_VLAN_INFO || mnl_attr_get_payload_len(a) < sizeof *v)
        return MNL_CB_OK;

    const char *how = v->flags & BRIDGE_VLAN_INFO_RANGE_BEGIN   ? ""
                      : !(v->flags & BRIDGE_VLAN_INFO_UNTAGGED) ? " tagged"
                      : !(v->flags & BRIDGE_VLAN_INFO_PVID)     ? " egress untagged"
                                                                : "";
    vi_text_item(vlans, PORT_VLANS, v->flags & BRIDGE_VLAN_INFO_RANGE_END ? "-" : ", ", "%u%s",
                 v->vid, how);
    return MNL_CB_OK;
}

static int on_attribute(const struct nlattr *a, void *vlans)
{
    if (mnl_attr_get_type(a) == IFLA_AF_SPEC)
        (void)mnl_attr_parse_nested(a, on_vlan, vlans);
    return MNL_CB_OK;
}

static int on_port(const struct nlmsghdr *h, void *arg)
{
    struct reading *r = arg;
    const struct ifinfomsg *i = mnl_nlmsg_get_payload(h);
    char vlans[PORT_VLANS] = "", usual[PORT_VLANS] = "";
    if (h->nlmsg_type != RTM_NEWLINK || mnl_nlmsg_get_payload_len(h) < sizeof *i)
        return MNL_CB_OK;

    const struct agent_link *port = agent_links_at(r->links, i->ifi_index);
    const struct agent_link *bridge = port ? agent_links_at(r->links, port->master) : NULL;
    if (!bridge || !bridge->filters_vlans)
        return MNL_CB_OK;

    if (bridge->default_vlan)
        snprintf(usual, sizeof usual, "%u", bridge->default_vlan);
    (void)mnl_attr_parse(h, sizeof *i, on_attribute, vlans);
    if (!strcmp(vlans, usual) || add(&r->found, port, bridge->name, vlans[0] ? vlans : "none"))
        return MNL_CB_OK;
    errno = ENOMEM;
    return MNL_CB_ERROR;
}

bool agent_ports_read_linux(struct agent_ports *ports, const struct agent_links *links)
{
    _Alignas(struct nlmsghdr) char buffer[128];
    struct nlmsghdr *h = mnl_nlmsg_put_header(buffer);
    struct ifinfomsg *i = mnl_nlmsg_put_extra_header(h, sizeof *i);
    struct reading r = {.links = links};
    bool any_filters = false;

    for (unsigned k = 0; k < links->n; k++)
        any_filters |= links->link[k].filters_vlans;

    h->nlmsg_type = RTM_GETLINK;
    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    i->ifi_family = AF_BRIDGE;
    mnl_attr_put_u32(h, IFLA_EXT_MASK, RTEXT_FILTER_BRVLAN_COMPRESSED);
    bool good = !any_filters || !netlink_ask(NETLINK_ROUTE, h, on_port, &r);
    return replace_if(good, ports, &r.found);
}

/* ---- Open vSwitch ---- */

/* The modes are those of the table Port in ovs-vswitchd.conf.db(5). */
static void ovs_vlans(const char *tag, const char *trunks, const char *mode, char out[PORT_VLANS])
{
    if (!mode[0])
        mode = tag[0] ? "access" : "trunk";
    if (!trunks[0])
        trunks = "all";

    out[0] = '\0';
    if (!strcmp(mode, "access"))
        vi_text_add(out, PORT_VLANS, "%s", tag[0] ? tag : "0");
    else if (!strcmp(mode, "trunk"))
        vi_text_add(out, PORT_VLANS, "%s tagged", trunks);
    else
        vi_text_add(out, PORT_VLANS, "%s %s, %s tagged", tag, mode, trunks);
}

bool agent_ports_read_ovs(struct agent_ports *ports, const struct agent_links *links, FILE *table)
{
    struct agent_ports found = {0};
    char *line = NULL, vlans[PORT_VLANS];
    size_t cap = 0;
    bool good = true;

    while (good && getline(&line, &cap, table) > 0) {
        char *rest = line;
        const char *name = strsep(&rest, ","), *tag = strsep(&rest, ",");
        const char *trunks = strsep(&rest, ","), *mode = strsep(&rest, "\n");
        const struct agent_link *l = mode ? agent_links_find(links, name) : NULL;
        if (!l)
            continue;
        ovs_vlans(tag, trunks, mode, vlans);
        good = add(&found, l, "", vlans);
    }
    free(line);
    return replace_if(good && !ferror(table), ports, &found);
}
