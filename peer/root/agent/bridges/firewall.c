/* Installs and checks a bridge's firewall chain. See firewall.h. The messages are those of
 * linux/netfilter/nf_tables.h, in a batch that the kernel accepts or refuses as a whole. */
#include "peer/root/agent/bridges/firewall.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_ether.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter_arp.h>
#include <linux/netfilter_bridge.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netinet/icmp6.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"

#define CHAIN      "to-host"
#define PRIORITY   (-500)         /* before the host's own rules */
#define BATCH      (192 << 10)    /* a netlink socket takes 208 KiB at a time */
#define PORTS_MOST AGENT_RESERVED /* so that a batch has room for all */

struct batch {
    _Alignas(struct nlmsghdr) char data[BATCH];
    size_t len;
    uint32_t seq;   /* number of the last message */
    uint8_t family; /* of the tables that the next messages are about */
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
    struct nlmsghdr *h = add(b, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | what), b->family,
                             what == NFT_MSG_NEWTABLE ? NLM_F_CREATE : 0);
    mnl_attr_put_strz(h, NFTA_TABLE_NAME, bridge);
    added(b, h);
}

/* Where a chain gets its packets. */
struct hook {
    uint32_t number, policy;
    const char *device; /* only in the family netdev */
};

#define INGRESS(device, policy) (&(struct hook){NF_NETDEV_INGRESS, (policy), (device)})

/* `at` is NULL for a chain that others call. */
static void add_chain(struct batch *b, const char *table, const char *name, const struct hook *at)
{
    struct nlmsghdr *h =
        add(b, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWCHAIN, b->family, NLM_F_CREATE);

    mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, table);
    mnl_attr_put_strz(h, NFTA_CHAIN_NAME, name);
    if (at) {
        struct nlattr *hook = mnl_attr_nest_start(h, NFTA_CHAIN_HOOK);
        mnl_attr_put_u32(h, NFTA_HOOK_HOOKNUM, htonl(at->number));
        mnl_attr_put_u32(h, NFTA_HOOK_PRIORITY, htonl((uint32_t)PRIORITY));
        if (at->device)
            mnl_attr_put_strz(h, NFTA_HOOK_DEV, at->device);
        mnl_attr_nest_end(h, hook);
        mnl_attr_put_u32(h, NFTA_CHAIN_POLICY, htonl(at->policy));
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
    b->family = NFPROTO_NETDEV;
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
    add_chain(&b, bridge, CHAIN, INGRESS(bridge, NF_DROP));
    err = ask(&b, end(&b), NULL);
    if (!err)
        return 0;
    return vi_fail(
        VI_EIO, why, why_size,
        "%s: the kernel's nf_tables can't keep the guests from this host's own addresses: "
        "%s (modprobe nf_tables)",
        bridge, strerror(err));
}

static bool has_chain(uint8_t family, const char *table, const char *name, const char *guards)
{
    struct batch b;

    b.len = b.seq = 0;
    struct nlmsghdr *h = add(&b, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN, family, 0);
    mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, table);
    mnl_attr_put_strz(h, NFTA_CHAIN_NAME, name);
    added(&b, h);
    return ask(&b, b.seq, guards) != ENOENT;
}

bool agent_guard_stands(const char *bridge)
{
    return has_chain(NFPROTO_NETDEV, bridge, CHAIN, bridge);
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
#define CHECK_NODE     "addresses-of-no-node"
#define TABLE_NAME     32
#define KEYS_MOST      1024 /* in one message, since an attribute holds at most 64 KiB */

/* The types are those by which `nft list` prints the elements. */
#define TYPE_IFNAME 41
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
    return add(b, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | what), b->family, NLM_F_CREATE | flags);
}

static void put_value(struct nlmsghdr *h, uint16_t type, const void *value, size_t len)
{
    struct nlattr *data = mnl_attr_nest_start(h, type);

    mnl_attr_put(h, NFTA_DATA_VALUE, len, value);
    mnl_attr_nest_end(h, data);
}

static void add_empty_set(struct batch *b, const char *table, const struct address_set *s)
{
    /* This note makes nft(8) read the keys in the host's byte order, as names need it. */
    static const struct __attribute__((packed)) {
        uint8_t type, len;
        uint32_t order;
    } host_order = {0, 4, 1};
    struct nlmsghdr *h = add_new(b, NFT_MSG_NEWSET, 0);

    mnl_attr_put_strz(h, NFTA_SET_TABLE, table);
    mnl_attr_put_strz(h, NFTA_SET_NAME, s->name);
    mnl_attr_put_u32(h, NFTA_SET_ID, htonl(b->seq));
    mnl_attr_put_u32(h, NFTA_SET_KEY_TYPE, htonl(s->type));
    mnl_attr_put_u32(h, NFTA_SET_KEY_LEN, htonl(s->len));
    if (s->type == TYPE_IFNAME)
        mnl_attr_put(h, NFTA_SET_USERDATA, sizeof host_order, &host_order);
    added(b, h);
}

/* Adds a set with n keys, which follow each other at `keys`. */
static void add_set(struct batch *b, const char *table, const struct address_set *s,
                    const void *keys, size_t n)
{
    add_empty_set(b, table, s);
    for (size_t i = 0; i < n;) {
        struct nlmsghdr *h = add_new(b, NFT_MSG_NEWSETELEM, 0);

        mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_TABLE, table);
        mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_SET, s->name);
        struct nlattr *all = mnl_attr_nest_start(h, NFTA_SET_ELEM_LIST_ELEMENTS);
        for (size_t last = i + KEYS_MOST; i < n && i < last; i++) {
            struct nlattr *one = mnl_attr_nest_start(h, NFTA_LIST_ELEM);
            put_value(h, NFTA_SET_ELEM_KEY, (const uint8_t *)keys + i * s->len, s->len);
            mnl_attr_nest_end(h, one);
        }
        mnl_attr_nest_end(h, all);
        added(b, h);
    }
}

static void add_reserved(struct batch *b, const char *table, const struct address_set *s,
                         const struct agent_reserved *r)
{
    static const uint8_t mapped[12] = {[10] = 0xff, 0xff};
    uint8_t keys[AGENT_RESERVED * sizeof r->address[0].ip];
    size_t n = 0;

    for (unsigned i = 0; i < r->n; i++) {
        const uint8_t *ip = r->address[i].ip;
        if (s == &macs || s == (memcmp(ip, mapped, sizeof mapped) ? &ip6 : &ip4))
            memcpy(keys + n++ * s->len, s == &macs ? r->address[i].mac : ip + 16 - s->len, s->len);
    }
    add_set(b, table, s, keys, n);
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

static void must_compare(struct rule *r, enum nft_cmp_ops how, const void *value, size_t len)
{
    begin_expression(r, "cmp", NFTA_CMP_SREG, NFT_REG_1);
    mnl_attr_put_u32(r->h, NFTA_CMP_OP, htonl(how));
    put_value(r->h, NFTA_CMP_DATA, value, len);
}

static void must_equal(struct rule *r, const void *value, size_t len)
{
    must_compare(r, NFT_CMP_EQ, value, len);
}

static void must_be_in(struct rule *r, const struct address_set *s)
{
    begin_expression(r, "lookup", NFTA_LOOKUP_SREG, NFT_REG_1);
    mnl_attr_put_strz(r->h, NFTA_LOOKUP_SET, s->name);
}

static struct rule begin_rule(struct batch *b, const char *table, const char *chain)
{
    struct rule r = {.h = add_new(b, NFT_MSG_NEWRULE, NLM_F_APPEND)};

    mnl_attr_put_strz(r.h, NFTA_RULE_TABLE, table);
    mnl_attr_put_strz(r.h, NFTA_RULE_CHAIN, chain);
    r.all = mnl_attr_nest_start(r.h, NFTA_RULE_EXPRESSIONS);
    return r;
}

static void close_rule(struct batch *b, struct rule *r)
{
    end_expression(r);
    mnl_attr_nest_end(r->h, r->all);
    added(b, r->h);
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
    close_rule(b, r);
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
        must_be_in(&r, c->set);
    }
    end_rule(b, &r, NULL);
}

static void add_range(struct batch *b, const char *table, const struct claim *c,
                      const struct agent_range *range)
{
    struct rule r = begin_rule(b, table, CHECK_NODE);

    load_meta(&r, NFT_META_PROTOCOL);
    must_equal(&r, &(uint16_t){htons(c->protocol)}, 2);
    load_bytes(&r, c->base, c->at, ip4.len);
    must_compare(&r, NFT_CMP_GTE, range->first, ip4.len);
    must_compare(&r, NFT_CMP_LTE, range->last, ip4.len);
    end_rule(b, &r, NULL);
}

static void add_node_chain(struct batch *b, const char *table, const struct agent_reserved *r)
{
    add_chain(b, table, CHECK_NODE, NULL);
    for (size_t i = 0; i < ARRAY_SIZE(claims); i++)
        for (unsigned k = 0; claims[i].set == &ip4 && k < r->n_ranges; k++)
            add_range(b, table, &claims[i], &r->range[k]);

    struct rule jump = begin_rule(b, table, CHECK_NODE);
    end_rule(b, &jump, CHECK);
}

static void add_filter(struct batch *b, const char *table, const struct agent_reserved *r,
                       const struct agent_links *ports, unsigned n_of_nodes)
{
    add_table(b, NFT_MSG_NEWTABLE, table);
    add_reserved(b, table, &macs, r);
    add_reserved(b, table, &ip4, r);
    add_reserved(b, table, &ip6, r);
    add_chain(b, table, CHECK, NULL);
    for (size_t i = 0; i < ARRAY_SIZE(claims); i++)
        add_claim(b, table, &claims[i]);
    add_node_chain(b, table, r);

    for (const struct agent_link *l = ports->link; l < ports->link + ports->n; l++) {
        add_chain(b, table, l->name, INGRESS(l->name, NF_ACCEPT));
        struct rule jump = begin_rule(b, table, l->name);
        end_rule(b, &jump, l < ports->link + n_of_nodes ? CHECK_NODE : CHECK);
    }
}

int agent_reserve_set(const char *bridge, const struct agent_reserved *r,
                      const struct agent_links *ports, unsigned n_of_nodes, char *why,
                      size_t why_size)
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
        add_filter(&b, table, r, ports, n_of_nodes);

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
    return has_chain(NFPROTO_NETDEV, table, CHECK, NULL);
}

/* ---- owners' guests ---- */

#define CLASSIFY "mark-owners"
#define ROUTED   "through-host"

static const uint32_t owners_mark = AGENT_OWNERS_MARK;
static const uint8_t owners_families[] = {NFPROTO_BRIDGE, NFPROTO_ARP, NFPROTO_INET,
                                          NFPROTO_NETDEV};
static const struct address_set owners_ports = {"ports", TYPE_IFNAME, AGENT_IFNAME},
                                outside_ports = {"outside", TYPE_IFNAME, AGENT_IFNAME};

static void end_with_mark(struct batch *b, struct rule *r)
{
    begin_expression(r, "immediate", NFTA_IMMEDIATE_DREG, NFT_REG_1);
    put_value(r->h, NFTA_IMMEDIATE_DATA, &owners_mark, sizeof owners_mark);
    begin_expression(r, "meta", NFTA_META_SREG, NFT_REG_1);
    mnl_attr_put_u32(r->h, NFTA_META_KEY, htonl(NFT_META_MARK));
    close_rule(b, r);
}

/* Clears the bits of the loaded value that the mask lacks. */
static void keep_bits(struct rule *r, const uint8_t *mask, uint32_t len)
{
    static const uint8_t zeros[NFT_REG_SIZE];

    begin_expression(r, "bitwise", NFTA_BITWISE_SREG, NFT_REG_1);
    mnl_attr_put_u32(r->h, NFTA_BITWISE_DREG, htonl(NFT_REG_1));
    mnl_attr_put_u32(r->h, NFTA_BITWISE_LEN, htonl(len));
    put_value(r->h, NFTA_BITWISE_MASK, mask, len);
    put_value(r->h, NFTA_BITWISE_XOR, zeros, len);
}

/* Loads the MAC address at this offset of the frame, with only some bits of its last byte. */
static void load_masked_mac(struct rule *r, uint32_t at, uint8_t last_bits)
{
    load_bytes(r, NFT_PAYLOAD_LL_HEADER, at, ETH_ALEN);
    keep_bits(r, (uint8_t[ETH_ALEN]){0xff, 0xff, 0xff, 0xff, 0xff, last_bits}, ETH_ALEN);
}

/* Loads the sender's MAC address without its last byte, which is a node's number. */
static void load_cluster_mac(struct rule *r)
{
    load_masked_mac(r, ETH_ALEN, 0);
}

static void add_classification(struct batch *b)
{
    add_chain(b, AGENT_OWNERS_TABLE, CLASSIFY, NULL);

    struct rule r = begin_rule(b, AGENT_OWNERS_TABLE, CLASSIFY);
    load_meta(&r, NFT_META_IIFNAME);
    must_be_in(&r, &outside_ports);
    load_cluster_mac(&r);
    must_be_in(&r, &macs);
    mnl_attr_put_u32(r.h, NFTA_LOOKUP_FLAGS, htonl(NFT_LOOKUP_F_INV));
    end_rule(b, &r, NULL);

    r = begin_rule(b, AGENT_OWNERS_TABLE, CLASSIFY);
    load_meta(&r, NFT_META_IIFNAME);
    must_be_in(&r, &owners_ports);
    end_with_mark(b, &r);

    r = begin_rule(b, AGENT_OWNERS_TABLE, CLASSIFY);
    load_cluster_mac(&r);
    must_be_in(&r, &macs);
    end_with_mark(b, &r);
}

static void add_classifying_chain(struct batch *b, const char *name, uint32_t hook)
{
    add_chain(b, AGENT_OWNERS_TABLE, name, &(struct hook){hook, NF_ACCEPT, NULL});
    struct rule jump = begin_rule(b, AGENT_OWNERS_TABLE, name);
    end_rule(b, &jump, CLASSIFY);
}

static struct rule begin_rule_for_marked(struct batch *b, const char *chain)
{
    struct rule r = begin_rule(b, AGENT_OWNERS_TABLE, chain);

    load_meta(&r, NFT_META_MARK);
    must_equal(&r, &owners_mark, sizeof owners_mark);
    return r;
}

/* ARP goes on to the family arp, because the daemon learns the heads' addresses from it on the way.
 */
static struct rule begin_rule_for_marked_but_arp(struct batch *b)
{
    struct rule r = begin_rule_for_marked(b, CHAIN);

    load_meta(&r, NFT_META_PROTOCOL);
    must_compare(&r, NFT_CMP_NEQ, &(uint16_t){htons(ETH_P_ARP)}, 2);
    return r;
}

/* A frame from another host passes a bridge's hook `input` on its way to a VLAN device, which may
 * be a port of the guests' bridge. So such a frame goes on if it names a VLAN. It keeps its mark,
 * by which the upper bridge or the families inet and arp keep it from the host. */
static void add_bridge_input_rules(struct batch *b)
{
    struct rule r = begin_rule_for_marked_but_arp(b);
    load_meta(&r, NFT_META_IIFNAME);
    must_be_in(&r, &owners_ports);
    end_rule(b, &r, NULL);

    r = begin_rule_for_marked_but_arp(b);
    load_bytes(&r, NFT_PAYLOAD_LL_HEADER, 2 * ETH_ALEN, 2);
    must_compare(&r, NFT_CMP_NEQ, &(uint16_t){htons(ETH_P_8021Q)}, 2);
    load_bytes(&r, NFT_PAYLOAD_LL_HEADER, 2 * ETH_ALEN, 2);
    must_compare(&r, NFT_CMP_NEQ, &(uint16_t){htons(ETH_P_8021AD)}, 2);
    end_rule(b, &r, NULL);

    /* A tag with VLAN 0 only gives a priority, and Linux takes the frame as an untagged one. */
    r = begin_rule_for_marked_but_arp(b);
    load_bytes(&r, NFT_PAYLOAD_LL_HEADER, ETH_HLEN, 2);
    keep_bits(&r, (uint8_t[]){0x0f, 0xff}, 2);
    must_equal(&r, &(uint16_t){0}, 2);
    end_rule(b, &r, NULL);
}

/* Frames to most link-local groups skip the hook `prerouting`, so `input` classifies, too. */
static void add_bridge_table(struct batch *b, const struct agent_owners_filter *f)
{
    b->family = NFPROTO_BRIDGE;
    add_table(b, NFT_MSG_NEWTABLE, AGENT_OWNERS_TABLE);
    add_set(b, AGENT_OWNERS_TABLE, &owners_ports, f->ports.name, f->ports.n);
    add_set(b, AGENT_OWNERS_TABLE, &outside_ports, f->outside.name, f->outside.n);
    add_set(b, AGENT_OWNERS_TABLE, &macs, f->cluster_mac, f->n_clusters);
    add_classification(b);
    add_classifying_chain(b, "from-ports", NF_BR_PRE_ROUTING);
    add_classifying_chain(b, CHAIN, NF_BR_LOCAL_IN);
    add_bridge_input_rules(b);
}

static void add_input_table(struct batch *b, uint8_t family, uint32_t hook)
{
    b->family = family;
    add_table(b, NFT_MSG_NEWTABLE, AGENT_OWNERS_TABLE);
    add_chain(b, AGENT_OWNERS_TABLE, CHAIN, &(struct hook){hook, NF_ACCEPT, NULL});
    struct rule r = begin_rule_for_marked(b, CHAIN);
    end_rule(b, &r, NULL);

    /* A bridge gives the host the frames to some link-local groups without asking any of its own
     * hooks: see br_handle_frame() in Linux. Neither IP nor ARP has any use for those groups. */
    r = begin_rule(b, AGENT_OWNERS_TABLE, CHAIN);
    load_meta(&r, NFT_META_IIFTYPE);
    must_equal(&r, &(uint16_t){ARPHRD_ETHER}, 2);
    load_masked_mac(&r, 0, 0xf0);
    must_equal(&r, (uint8_t[ETH_ALEN]){0x01, 0x80, 0xc2}, ETH_ALEN);
    end_rule(b, &r, NULL);
}

/* Keeps the host from routing what a VLAN device has received. A packet that seems to come from a
 * bridge must pass, because br_netfilter shows this hook the frames between that bridge's ports. */
static void add_routing_chain(struct batch *b)
{
    b->family = NFPROTO_INET;
    add_chain(b, AGENT_OWNERS_TABLE, ROUTED, &(struct hook){NF_INET_FORWARD, NF_ACCEPT, NULL});

    struct rule r = begin_rule_for_marked(b, ROUTED);
    load_meta(&r, NFT_META_IIFKIND);
    must_compare(&r, NFT_CMP_NEQ, (char[AGENT_IFNAME]){"bridge"}, AGENT_IFNAME);
    end_rule(b, &r, NULL);
}

static void add_ingress_table(struct batch *b, const struct agent_port_names *ports)
{
    b->family = NFPROTO_NETDEV;
    add_table(b, NFT_MSG_NEWTABLE, AGENT_OWNERS_TABLE);
    for (unsigned i = 0; i < ports->n; i++) {
        add_chain(b, AGENT_OWNERS_TABLE, ports->name[i], INGRESS(ports->name[i], NF_ACCEPT));
        struct rule r = begin_rule(b, AGENT_OWNERS_TABLE, ports->name[i]);
        end_with_mark(b, &r);
    }
}

int agent_owners_filter_set(const struct agent_owners_filter *f, char *why, size_t why_size)
{
    struct batch b;

    if (f->ports.n > OWNERS_PORTS || f->outside.n > OWNERS_OUTSIDE ||
        f->unbridged.n > OWNERS_UNBRIDGED)
        return vi_fail(VI_EIO, why, why_size,
                       "owners' guests have too many interfaces on this host: migrate some away");

    begin(&b);
    for (size_t i = 0; i < ARRAY_SIZE(owners_families); i++) {
        b.family = owners_families[i];
        add_table(&b, NFT_MSG_NEWTABLE, AGENT_OWNERS_TABLE);
        add_table(&b, NFT_MSG_DELTABLE, AGENT_OWNERS_TABLE);
    }
    if (f->n_clusters) {
        add_bridge_table(&b, f);
        add_input_table(&b, NFPROTO_ARP, NF_ARP_IN);
        add_input_table(&b, NFPROTO_INET, NF_INET_LOCAL_IN);
        add_routing_chain(&b);
    }
    if (f->n_clusters && f->unbridged.n)
        add_ingress_table(&b, &f->unbridged);

    int err = ask(&b, end(&b), NULL);
    if (!err || !f->n_clusters)
        return 0;
    for (unsigned i = 0; i < f->unbridged.n; i++)
        if (!if_nametoindex(f->unbridged.name[i]))
            return VI_EAGAIN;
    return vi_fail(VI_EIO, why, why_size,
                   "nf_tables can't keep owners' guests from this host: %s "
                   "(modprobe -a nf_tables nft_meta_bridge)",
                   strerror(err));
}

bool agent_owners_filter_stands(const struct agent_owners_filter *f)
{
    if (!f->n_clusters)
        return !has_chain(NFPROTO_BRIDGE, AGENT_OWNERS_TABLE, CHAIN, NULL);

    return has_chain(NFPROTO_BRIDGE, AGENT_OWNERS_TABLE, CHAIN, NULL) &&
           has_chain(NFPROTO_ARP, AGENT_OWNERS_TABLE, CHAIN, NULL) &&
           has_chain(NFPROTO_INET, AGENT_OWNERS_TABLE, CHAIN, NULL) &&
           (!f->unbridged.n ||
            has_chain(NFPROTO_NETDEV, AGENT_OWNERS_TABLE, f->unbridged.name[0], NULL));
}
