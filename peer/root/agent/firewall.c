/* Installs and checks a bridge's firewall chain. See firewall.h. The messages are those of
 * linux/netfilter/nf_tables.h, in a batch that the kernel accepts or refuses as a whole. */
#include "peer/root/agent/firewall.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_ether.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"

#define CHAIN      "to-host"
#define PRIORITY   (-500) /* before the host's own rules */
#define BATCH      (128 << 10)
#define PORTS_MOST AGENT_RESERVED /* so that a batch has room for all */

struct batch {
    _Alignas(struct nlmsghdr) char data[BATCH];
    size_t len;
    uint32_t seq; /* number of the last message */
    struct nlmsghdr *last;
};

static struct nlmsghdr *add(struct batch *b, uint16_t type, uint8_t family, uint16_t flags)
{
    struct nlmsghdr *h = mnl_nlmsg_put_header(b->data + b->len);
    struct nfgenmsg *g;
    h->nlmsg_type = type;
    h->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
    h->nlmsg_seq = ++b->seq;
    g = mnl_nlmsg_put_extra_header(h, sizeof *g);
    g->nfgen_family = family;
    g->version = NFNETLINK_V0;
    g->res_id = type == NFNL_MSG_BATCH_BEGIN || type == NFNL_MSG_BATCH_END
                    ? htons(NFNL_SUBSYS_NFTABLES)
                    : 0;
    return h;
}

static void added(struct batch *b, struct nlmsghdr *h)
{
    b->last = h;
    b->len += NLMSG_ALIGN(h->nlmsg_len);
}

static void add_table(struct batch *b, uint16_t what, const char *bridge)
{
    struct nlmsghdr *h = add(b, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | what), NFPROTO_NETDEV,
                             what == NFT_MSG_NEWTABLE ? NLM_F_CREATE : 0);
    mnl_attr_put_strz(h, NFTA_TABLE_NAME, bridge);
    added(b, h);
}

/* device: at whose ingress it is, or NULL for a chain that others call. */
static void add_chain(struct batch *b, const char *table, const char *name, const char *device,
                      uint32_t policy)
{
    struct nlmsghdr *h =
        add(b, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWCHAIN, NFPROTO_NETDEV, NLM_F_CREATE);

    mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, table);
    mnl_attr_put_strz(h, NFTA_CHAIN_NAME, name);
    if (device) {
        struct nlattr *hook = mnl_attr_nest_start(h, NFTA_CHAIN_HOOK);
        mnl_attr_put_u32(h, NFTA_HOOK_HOOKNUM, htonl(NF_NETDEV_INGRESS));
        mnl_attr_put_u32(h, NFTA_HOOK_PRIORITY, htonl((uint32_t)PRIORITY));
        mnl_attr_put_strz(h, NFTA_HOOK_DEV, device);
        mnl_attr_nest_end(h, hook);
        mnl_attr_put_u32(h, NFTA_CHAIN_POLICY, htonl(policy));
        mnl_attr_put_strz(h, NFTA_CHAIN_TYPE, "filter");
    }
    added(b, h);
}

/* What the kernel says about a chain. */
struct told {
    const char *bridge;
    bool drops, there;
};

static int on_hook(const struct nlattr *a, void *arg)
{
    struct told *t = arg;
    if (mnl_attr_get_type(a) == NFTA_HOOK_DEV && mnl_attr_validate(a, MNL_TYPE_NUL_STRING) >= 0)
        t->there = !strcmp(mnl_attr_get_str(a), t->bridge);
    return MNL_CB_OK;
}

static int on_chain(const struct nlattr *a, void *arg)
{
    struct told *t = arg;
    if (mnl_attr_get_type(a) == NFTA_CHAIN_POLICY && mnl_attr_validate(a, MNL_TYPE_U32) >= 0)
        t->drops = ntohl(mnl_attr_get_u32(a)) == NF_DROP;
    else if (mnl_attr_get_type(a) == NFTA_CHAIN_HOOK)
        (void)mnl_attr_parse_nested(a, on_hook, t);
    return MNL_CB_OK;
}

static bool drops_at(const struct nlmsghdr *h, const char *bridge)
{
    struct told t = {.bridge = bridge};
    (void)mnl_attr_parse(h, sizeof(struct nfgenmsg), on_chain, &t);
    return t.drops && t.there;
}

/* Sends the batch, and reads until message seq is answered or any message is refused. Returns 0 or
 * an errno. guards (may be NULL) is the bridge that the requested chain should guard; ENOENT if it
 * doesn't. */
static int ask(struct batch *b, uint32_t seq, const char *guards)
{
    _Alignas(struct nlmsghdr) char reply[8192];
    int result = -1;
    struct mnl_socket *s = netlink_send(NETLINK_NETFILTER, b->data, b->len);
    if (!s)
        return errno;
    while (result < 0) {
        ssize_t n = mnl_socket_recvfrom(s, reply, sizeof reply);
        int left = (int)n;
        if (n < 0)
            result = errno;
        for (struct nlmsghdr *h = (struct nlmsghdr *)reply;
             n > 0 && result < 0 && mnl_nlmsg_ok(h, left); h = mnl_nlmsg_next(h, &left)) {
            const struct nlmsgerr *e = mnl_nlmsg_get_payload(h);
            bool refusal =
                h->nlmsg_type == NLMSG_ERROR && mnl_nlmsg_get_payload_len(h) >= sizeof *e;
            if (refusal && e->error)
                result = -e->error;
            else if (h->nlmsg_seq == seq)
                result = !guards || refusal || drops_at(h, guards) ? 0 : ENOENT;
        }
    }
    mnl_socket_close(s);
    return result;
}

static void begin(struct batch *b)
{
    b->len = b->seq = 0;
    added(b, add(b, NFNL_MSG_BATCH_BEGIN, AF_UNSPEC, 0));
}

static uint32_t end(struct batch *b)
{
    uint32_t last = b->seq;

    b->last->nlmsg_flags |= NLM_F_ACK;
    added(b, add(b, NFNL_MSG_BATCH_END, AF_UNSPEC, 0));
    return last;
}

int agent_guard_set(const char *bridge, char *why, size_t why_size)
{
    struct batch b;
    int err;
    begin(&b);
    add_table(&b, NFT_MSG_NEWTABLE, bridge); /* so that the next message has a table to remove */
    add_table(&b, NFT_MSG_DELTABLE, bridge);
    add_table(&b, NFT_MSG_NEWTABLE, bridge);
    add_chain(&b, bridge, CHAIN, bridge, NF_DROP);
    err = ask(&b, end(&b), NULL);
    if (!err)
        return 0;
    return vi_fail(
        VI_EIO, why, why_size,
        "%s: the kernel's nf_tables can't keep the guests from this host's own addresses: "
        "%s (modprobe nf_tables)",
        bridge, strerror(err));
}

static bool has_chain(const char *table, const char *name, const char *guards)
{
    struct batch b;

    b.len = b.seq = 0;
    struct nlmsghdr *h = add(&b, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN, NFPROTO_NETDEV, 0);
    mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, table);
    mnl_attr_put_strz(h, NFTA_CHAIN_NAME, name);
    added(&b, h);
    return ask(&b, b.seq, guards) != ENOENT;
}

bool agent_guard_stands(const char *bridge)
{
    return has_chain(bridge, CHAIN, bridge);
}

void agent_guard_remove(const char *bridge)
{
    struct batch b;
    begin(&b);
    add_table(&b, NFT_MSG_NEWTABLE, bridge);
    add_table(&b, NFT_MSG_DELTABLE, bridge);
    (void)ask(&b, end(&b), NULL);
}

/* ---- reserved addresses ---- */

#define RESERVED_TABLE "%s-reserved"
#define CHECK          "reserved-addresses" /* no port can have so long a name */
#define TABLE_NAME     32

/* The types are those by which `nft list` prints the elements. */
static const struct address_set {
    const char *name;
    uint32_t type, len;
} macs = {"mac", 9, 6}, ip4 = {"ip4", 7, 4}, ip6 = {"ip6", 8, 16};

/* Where a frame names its sender. */
static const struct claim {
    uint16_t protocol; /* 0: any */
    uint32_t base, at;
    const struct address_set *set; /* NULL: all such frames are dropped */
} claims[] = {{0, NFT_PAYLOAD_LL_HEADER, 6, &macs},
              {ETH_P_IP, NFT_PAYLOAD_NETWORK_HEADER, 12, &ip4},
              {ETH_P_ARP, NFT_PAYLOAD_NETWORK_HEADER, 14, &ip4},
              {ETH_P_IPV6, NFT_PAYLOAD_NETWORK_HEADER, 8, &ip6},
              {ETH_P_IPV6, NFT_PAYLOAD_TRANSPORT_HEADER, 8, &ip6}, /* a neighbour advertisement */
              /* The kernel has taken off one tag. A second one could hide all of these. */
              {.protocol = ETH_P_8021Q},
              {.protocol = ETH_P_8021AD}};

static struct nlmsghdr *add_new(struct batch *b, uint16_t what, uint16_t flags)
{
    return add(b, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | what), NFPROTO_NETDEV,
               NLM_F_CREATE | flags);
}

static void put_value(struct nlmsghdr *h, uint16_t type, const void *value, size_t len)
{
    struct nlattr *data = mnl_attr_nest_start(h, type);

    mnl_attr_put(h, NFTA_DATA_VALUE, len, value);
    mnl_attr_nest_end(h, data);
}

static void add_set(struct batch *b, const char *table, const struct address_set *s,
                    const struct agent_reserved *r)
{
    static const uint8_t mapped[12] = {[10] = 0xff, 0xff};
    struct nlmsghdr *h = add_new(b, NFT_MSG_NEWSET, 0);

    mnl_attr_put_strz(h, NFTA_SET_TABLE, table);
    mnl_attr_put_strz(h, NFTA_SET_NAME, s->name);
    mnl_attr_put_u32(h, NFTA_SET_ID, htonl(s->type));
    mnl_attr_put_u32(h, NFTA_SET_KEY_TYPE, htonl(s->type));
    mnl_attr_put_u32(h, NFTA_SET_KEY_LEN, htonl(s->len));
    added(b, h);

    h = add_new(b, NFT_MSG_NEWSETELEM, 0);
    mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_TABLE, table);
    mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_SET, s->name);
    struct nlattr *all = mnl_attr_nest_start(h, NFTA_SET_ELEM_LIST_ELEMENTS);
    for (unsigned i = 0; i < r->n; i++) {
        const uint8_t *ip = r->address[i].ip;
        if (s != &macs && s != (memcmp(ip, mapped, sizeof mapped) ? &ip6 : &ip4))
            continue;

        struct nlattr *one = mnl_attr_nest_start(h, NFTA_LIST_ELEM);
        put_value(h, NFTA_SET_ELEM_KEY, s == &macs ? r->address[i].mac : ip + 16 - s->len, s->len);
        mnl_attr_nest_end(h, one);
    }
    mnl_attr_nest_end(h, all);
    added(b, h);
}

/* A rule is a list of expressions. These load a value into the first register, or test that. */
struct rule {
    struct nlmsghdr *h;
    struct nlattr *all, *expression, *data;
};

static void end_expression(struct rule *r)
{
    if (!r->expression)
        return;
    mnl_attr_nest_end(r->h, r->data);
    mnl_attr_nest_end(r->h, r->expression);
}

static void begin_expression(struct rule *r, const char *name, uint16_t of_register,
                             uint32_t number)
{
    end_expression(r);
    r->expression = mnl_attr_nest_start(r->h, NFTA_LIST_ELEM);
    mnl_attr_put_strz(r->h, NFTA_EXPR_NAME, name);
    r->data = mnl_attr_nest_start(r->h, NFTA_EXPR_DATA);
    mnl_attr_put_u32(r->h, of_register, htonl(number));
}

static void load_meta(struct rule *r, uint32_t key)
{
    begin_expression(r, "meta", NFTA_META_DREG, NFT_REG_1);
    mnl_attr_put_u32(r->h, NFTA_META_KEY, htonl(key));
}

static void load_bytes(struct rule *r, uint32_t base, uint32_t at, uint32_t len)
{
    begin_expression(r, "payload", NFTA_PAYLOAD_DREG, NFT_REG_1);
    mnl_attr_put_u32(r->h, NFTA_PAYLOAD_BASE, htonl(base));
    mnl_attr_put_u32(r->h, NFTA_PAYLOAD_OFFSET, htonl(at));
    mnl_attr_put_u32(r->h, NFTA_PAYLOAD_LEN, htonl(len));
}

static void must_equal(struct rule *r, const void *value, size_t len)
{
    begin_expression(r, "cmp", NFTA_CMP_SREG, NFT_REG_1);
    mnl_attr_put_u32(r->h, NFTA_CMP_OP, htonl(NFT_CMP_EQ));
    put_value(r->h, NFTA_CMP_DATA, value, len);
}

static struct rule begin_rule(struct batch *b, const char *table, const char *chain)
{
    struct rule r = {.h = add_new(b, NFT_MSG_NEWRULE, NLM_F_APPEND)};

    mnl_attr_put_strz(r.h, NFTA_RULE_TABLE, table);
    mnl_attr_put_strz(r.h, NFTA_RULE_CHAIN, chain);
    r.all = mnl_attr_nest_start(r.h, NFTA_RULE_EXPRESSIONS);
    return r;
}

/* It goes on with that chain, or drops the frame for NULL. */
static void end_rule(struct batch *b, struct rule *r, const char *chain)
{
    begin_expression(r, "immediate", NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
    struct nlattr *data = mnl_attr_nest_start(r->h, NFTA_IMMEDIATE_DATA);
    struct nlattr *verdict = mnl_attr_nest_start(r->h, NFTA_DATA_VERDICT);
    mnl_attr_put_u32(r->h, NFTA_VERDICT_CODE, htonl(chain ? (uint32_t)NFT_JUMP : NF_DROP));
    if (chain)
        mnl_attr_put_strz(r->h, NFTA_VERDICT_CHAIN, chain);
    mnl_attr_nest_end(r->h, verdict);
    mnl_attr_nest_end(r->h, data);

    end_expression(r);
    mnl_attr_nest_end(r->h, r->all);
    added(b, r->h);
}

static void add_claim(struct batch *b, const char *table, const struct claim *c)
{
    struct rule r = begin_rule(b, table, CHECK);

    if (c->protocol) {
        load_meta(&r, NFT_META_PROTOCOL);
        must_equal(&r, &(uint16_t){htons(c->protocol)}, 2);
    }
    if (c->base == NFT_PAYLOAD_TRANSPORT_HEADER) {
        load_meta(&r, NFT_META_L4PROTO);
        must_equal(&r, &(uint8_t){IPPROTO_ICMPV6}, 1);
        load_bytes(&r, c->base, 0, 1);
        must_equal(&r, &(uint8_t){ND_NEIGHBOR_ADVERT}, 1);
    }
    if (c->set) {
        load_bytes(&r, c->base, c->at, c->set->len);
        begin_expression(&r, "lookup", NFTA_LOOKUP_SREG, NFT_REG_1);
        mnl_attr_put_strz(r.h, NFTA_LOOKUP_SET, c->set->name);
    }
    end_rule(b, &r, NULL);
}

static void add_filter(struct batch *b, const char *table, const struct agent_reserved *r,
                       const struct agent_links *ports)
{
    add_table(b, NFT_MSG_NEWTABLE, table);
    add_set(b, table, &macs, r);
    add_set(b, table, &ip4, r);
    add_set(b, table, &ip6, r);
    add_chain(b, table, CHECK, NULL, NF_ACCEPT);
    for (size_t i = 0; i < ARRAY_SIZE(claims); i++)
        add_claim(b, table, &claims[i]);

    for (const struct agent_link *l = ports->link; l < ports->link + ports->n; l++) {
        add_chain(b, table, l->name, l->name, NF_ACCEPT);
        struct rule jump = begin_rule(b, table, l->name);
        end_rule(b, &jump, CHECK);
    }
}

int agent_reserve_set(const char *bridge, const struct agent_reserved *r,
                      const struct agent_links *ports, char *why, size_t why_size)
{
    char table[TABLE_NAME];
    struct batch b;

    if (ports->n > PORTS_MOST)
        return vi_fail(VI_EIO, why, why_size, "%s: they have more than %d ports", bridge,
                       PORTS_MOST);

    snprintf(table, sizeof table, RESERVED_TABLE, bridge);
    begin(&b);
    add_table(&b, NFT_MSG_NEWTABLE, table);
    add_table(&b, NFT_MSG_DELTABLE, table);
    if (ports->n)
        add_filter(&b, table, r, ports);

    int err = ask(&b, end(&b), NULL);
    if (!err || !ports->n)
        return 0;
    for (const struct agent_link *l = ports->link; l < ports->link + ports->n; l++)
        if (!if_nametoindex(l->name))
            return VI_EAGAIN;
    return vi_fail(VI_EIO, why, why_size,
                   "%s: nf_tables refuses their filter: %s (modprobe nf_tables)", bridge,
                   strerror(err));
}

bool agent_reserve_stands(const char *bridge)
{
    char table[TABLE_NAME];

    snprintf(table, sizeof table, RESERVED_TABLE, bridge);
    return has_chain(table, CHECK, NULL);
}
