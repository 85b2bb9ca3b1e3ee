/* Finds the host's packet filters. See filter.h. The messages are those of
 * linux/netfilter/nf_tables.h; the older iptables-legacy only shows the names of its tables. */
#include "peer/root/agent/bridges/filter.h"

#include <arpa/inet.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "peer/root/agent/bridges/firewall.h"
#include "peer/root/agent/bridges/links.h"
#include "peer/base/file.h"
#include "peer/base/text.h"

#define SEQ       1
#define NAME      40 /* longer names are nobody's that is known */
#define CHAINS    8
#define INTERFACE "vi-"

struct chain {
    uint8_t family;
    char table[NAME], name[NAME];
    uint32_t hook; /* NF_INET_NUMHOOKS: none, it is only called by other chains */
    bool drops;    /* what none of its rules decides */
};

struct chains {
    bool ip;          /* the bridge calls the IP packet filter */
    bool any;         /* stop at the first one that sees packets which the host passes on */
    bool docker_user; /* Docker's chain for the owner's rules, which it calls before its own */
    unsigned n;
    struct chain chain[CHAINS];
};

/* ---- nf_tables ------------------------------------------------------------------------------- */

static int on_hook(const struct nlattr *a, void *arg)
{
    struct chain *c = arg;
    if (mnl_attr_get_type(a) == NFTA_HOOK_HOOKNUM && mnl_attr_validate(a, MNL_TYPE_U32) >= 0)
        c->hook = ntohl(mnl_attr_get_u32(a));
    return MNL_CB_OK;
}

static int on_attribute(const struct nlattr *a, void *arg)
{
    struct chain *c = arg;
    uint16_t type = mnl_attr_get_type(a);
    if (type == NFTA_CHAIN_HOOK)
        return mnl_attr_parse_nested(a, on_hook, c);
    if (type == NFTA_CHAIN_POLICY && mnl_attr_validate(a, MNL_TYPE_U32) >= 0)
        c->drops = ntohl(mnl_attr_get_u32(a)) == NF_DROP;
    else if (type == NFTA_CHAIN_TABLE && mnl_attr_validate(a, MNL_TYPE_NUL_STRING) >= 0)
        snprintf(c->table, sizeof c->table, "%s", mnl_attr_get_str(a));
    else if (type == NFTA_CHAIN_NAME && mnl_attr_validate(a, MNL_TYPE_NUL_STRING) >= 0)
        snprintf(c->name, sizeof c->name, "%s", mnl_attr_get_str(a));
    return MNL_CB_OK;
}

static int on_chain(const struct nlmsghdr *h, void *arg)
{
    struct chains *all = arg;
    const struct nfgenmsg *g = mnl_nlmsg_get_payload(h);
    struct chain c = {.hook = NF_INET_NUMHOOKS};
    if (mnl_nlmsg_get_payload_len(h) < sizeof *g)
        return MNL_CB_OK;
    c.family = g->nfgen_family;
    if (c.family != NFPROTO_BRIDGE &&
        !(all->ip &&
          (c.family == NFPROTO_IPV4 || c.family == NFPROTO_IPV6 || c.family == NFPROTO_INET)))
        return MNL_CB_OK;
    (void)mnl_attr_parse(h, sizeof *g, on_attribute, &c);
    if (!strcmp(c.table, AGENT_OWNERS_TABLE))
        return MNL_CB_OK;
    /* The family `bridge` has the same numbers for these hooks. */
    if (all->any && (c.hook == NF_INET_PRE_ROUTING || c.hook == NF_INET_FORWARD)) {
        all->n = 1;
        return MNL_CB_STOP;
    }
    if (!strcmp(c.name, "DOCKER-USER"))
        all->docker_user = true;
    if (!all->any && c.hook == NF_INET_FORWARD && all->n < CHAINS)
        all->chain[all->n++] = c;
    return MNL_CB_OK;
}

static void read_chains(struct chains *all)
{
    _Alignas(struct nlmsghdr) char b[128];
    struct nlmsghdr *h = mnl_nlmsg_put_header(b);
    struct nfgenmsg *g;
    h->nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN;
    h->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    h->nlmsg_seq = SEQ;
    g = mnl_nlmsg_put_extra_header(h, sizeof *g);
    g->nfgen_family = NFPROTO_UNSPEC;
    g->version = NFNETLINK_V0;
    (void)netlink_ask(NETLINK_NETFILTER, h, on_chain, all);
}

/* ---- does it apply? -------------------------------------------------------------------------- */

static bool legacy(bool ipv6)
{
    return file_has(ipv6 ? "/proc/net/ip6_tables_names" : "/proc/net/ip_tables_names", "filter");
}

static bool calls_ip(const char *bridge)
{
    static const char *const family[] = {"iptables", "ip6tables"};
    bool called = false;
    for (unsigned i = 0; i < 2; i++) {
        called |= file_has(PATH_OF("/proc/sys/net/bridge/bridge-nf-call-%s", family[i]), "1");
        called |=
            file_has(PATH_OF("/sys/class/net/%.15s/bridge/nf_call_%s", bridge, family[i]), "1");
    }
    return called;
}

bool agent_filter_sees(const char *bridge)
{
    struct chains all = {.ip = calls_ip(bridge), .any = true};
    read_chains(&all);
    return all.n > 0 || (all.ip && (legacy(false) || legacy(true)));
}

/* ---- the remedy ------------------------------------------------------------------------------ */

static void add(char *out, size_t size, const char *command)
{
    size_t n = strlen(out);
    if (!strstr(out, command) && n + strlen(command) + 3 <= size)
        vi_text_item(out, size, "; ", "%s", command);
}

static bool installed(const char *program)
{
    return access(PATH_OF("/usr/sbin/%s", program), X_OK) == 0;
}

/* firewalld also drops IPv6 that comes from where this host has no route to, as guests' does. */
#define FIREWALLD "firewall-cmd --permanent --zone=trusted --add-interface=" INTERFACE "+; "
#define RPFILTER  "sed -i '/^IPv6_rpf/s/=.*/=no/' /etc/firewalld/firewalld.conf; "

static void let_pass(const struct chains *all, const struct chain *c, bool ipv6, char *out,
                     size_t size)
{
    static const char *const family[] = {[NFPROTO_INET] = "inet",
                                         [NFPROTO_IPV4] = "ip",
                                         [NFPROTO_IPV6] = "ip6",
                                         [NFPROTO_BRIDGE] = "bridge"};
    const char *program = c->family == NFPROTO_IPV6 ? "ip6tables" : "iptables";
    bool iptables = (c->family == NFPROTO_IPV4 || c->family == NFPROTO_IPV6) &&
                    !strcmp(c->table, "filter") && !strcmp(c->name, "FORWARD");
    const char *name = iptables && all->docker_user ? "DOCKER-USER" : c->name;
    char command[200];
    if (!strcmp(c->table, "firewalld"))
        snprintf(command, sizeof command, FIREWALLD "%sfirewall-cmd --reload",
                 ipv6 ? RPFILTER : "");
    else if (c->family == NFPROTO_BRIDGE)
        snprintf(command, sizeof command,
                 "nft insert rule bridge %s %s ibrname \"" INTERFACE "*\" accept", c->table, name);
    else if (iptables && installed(program))
        snprintf(command, sizeof command, "%s -I %s -i " INTERFACE "+ -o " INTERFACE "+ -j ACCEPT",
                 program, name);
    else
        snprintf(command, sizeof command,
                 "nft insert rule %s %s %s iifname \"" INTERFACE "*\" oifname \"" INTERFACE
                 "*\" accept",
                 family[c->family], c->table, name);
    add(out, size, command);
}

void agent_filter_remedy(const char *bridge, bool ipv4, bool ipv6, char *out, size_t size)
{
    struct chains all = {.ip = calls_ip(bridge)};
    out[0] = '\0';
    read_chains(&all);
    /* First those that drop what they don't know, and firewalld, whose last rule does it. If there
     * are none, it may be any. */
    for (unsigned sure = 2; sure-- > 0 && !out[0];) {
        for (unsigned i = 0; i < all.n; i++) {
            const struct chain *c = &all.chain[i];
            bool concerned = c->family == NFPROTO_IPV4   ? ipv4
                             : c->family == NFPROTO_IPV6 ? ipv6
                                                         : true;
            if (concerned && (!sure || c->drops || !strcmp(c->table, "firewalld")))
                let_pass(&all, c, ipv6, out, size);
        }
        if (!out[0] && ipv4 && legacy(false))
            add(out, size, "iptables-legacy -I FORWARD -i vi-+ -o vi-+ -j ACCEPT");
        if (!out[0] && ipv6 && legacy(true))
            add(out, size, "ip6tables-legacy -I FORWARD -i vi-+ -o vi-+ -j ACCEPT");
    }
    if (!out[0])
        snprintf(out, size, "sysctl net.bridge.bridge-nf-call-%s=0",
                 ipv4 ? "iptables" : "ip6tables");
}
