/* Keeps an owner's guests from using the MAC and IP addresses of the other guests in their
 * environment. The agent filters their ports, since frames within a host never reach the daemon.
 *
 * The switch knows the addresses that guests have claimed. A guest that only answers guests of its
 * own host is never heard there, so its host asks for each address of the networks in use.
 *
 * Nothing is heard of a guest that is off. So in the network that Violin has given them, nodes may
 * use only the addresses of the nodes that their grant allows. */
#include "peer/daemon/owners/internal.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/amount.h"
#include "peer/base/bytes.h"
#include "peer/daemon/envs/lookup.h"
#include "peer/daemon/ethernet/ethernet.h"

#define LOOK_EVERY  (500 * VI_MSEC)
#define ORDER_EVERY (2 * VI_SEC) /* a port may appear after its guest is listed */
#define ASK_EVERY   VI_MIN
#define KEPT_FOR    VI_HOUR /* after this host has last known of the address's guest */
#define NETWORKS    4       /* of 256 addresses each, in which a host asks */

static const uint8_t mapped_ip4[12] = {[10] = 0xff, 0xff};

/* Of one environment. */
struct reservations {
    struct vi_id env;
    unsigned n;
    struct reservation {
        uint8_t mac[6], ip[IP_BYTES];
        vi_time claimed, seen; /* the address, and its guest */
    } address[AGENT_RESERVED];
    bool overflows;
    uint64_t ordered, asked; /* hashes of the latest order, and of the networks */
    vi_time ordered_at, asked_at;
};

/* What one look has found. */
struct look {
    struct daemon *d;
    const struct env *e;
    struct reservations *r;
    vi_time now;
    struct agent_reserved order;
    bool has_others, has_head;      /* run on this host */
    uint32_t mask, cluster_network; /* of the nodes here, in the host's byte order */
    unsigned last_node;             /* the highest number here, which may exceed a lowered grant */
    unsigned n_networks;
    uint8_t network[NETWORKS][3];
};

static bool is_owners(const struct look *k, const struct hv_guest *g)
{
    return envs_of_guest(k->d, g) == k->e && envs_if_granted(k->e, g->name);
}

/* The names of other hosts' guests aren't known here, so only nodes count there. */
static bool is_owners_mac(const struct look *k, const uint8_t mac[6])
{
    uint8_t of_node[6];

    provision_mac(&k->e->def.id, mac[5], of_node);
    for (const struct hv_guest *g = host_first(k->d); g; g = host_next(k->d, g))
        for (unsigned i = 0; i < g->n_vifs; i++)
            if (!memcmp(g->vifs[i].mac, mac, 6) && is_owners(k, g))
                return true;
    return !memcmp(of_node, mac, 6);
}

/* Returns the place of the address that was claimed longest ago, if that is over KEPT_FOR ago.
 * Otherwise returns the end of the full table. */
static struct reservation *make_way(const struct look *k)
{
    struct reservation *oldest = k->r->address, *end = oldest + AGENT_RESERVED;

    for (struct reservation *a = oldest; a < end; a++)
        oldest = a->claimed < oldest->claimed ? a : oldest;
    return k->now - oldest->claimed > KEPT_FOR ? oldest : end;
}

static void reserve(struct look *k, const uint8_t mac[6], const uint8_t ip[IP_BYTES])
{
    struct reservations *r = k->r;
    struct reservation *a = r->address;

    while (a < r->address + r->n && (memcmp(a->mac, mac, 6) || memcmp(a->ip, ip, IP_BYTES)))
        a++;
    if (a == r->address + AGENT_RESERVED)
        a = make_way(k);
    if (a == r->address + AGENT_RESERVED) {
        if (!r->overflows)
            daemon_warn(k->d, WARN_GUEST,
                        "the owner of %s can take addresses of your guests there, which have more "
                        "than %d: move some to another environment",
                        k->e->def.name, AGENT_RESERVED);
        r->overflows = true;
        return;
    }

    r->n += a == r->address + r->n;
    memcpy(a->mac, mac, 6);
    memcpy(a->ip, ip, IP_BYTES);
    a->claimed = a->seen = k->now;
}

/* Keeps the addresses of a guest that is still there, however silent. */
static void keep_addresses_of(struct look *k, const uint8_t mac[6])
{
    for (struct reservation *a = k->r->address; a < k->r->address + k->r->n; a++)
        if (!memcmp(a->mac, mac, 6))
            a->seen = k->now;
}

/* With its link-local address by RFC 4291, which it may never claim aloud. */
static void reserve_mac(struct look *k, const uint8_t m[6])
{
    reserve(
        k, m,
        (uint8_t[IP_BYTES]){0xfe, 0x80, [8] = m[0] ^ 2, m[1], m[2], 0xff, 0xfe, m[3], m[4], m[5]});
}

static void note_network(struct look *k, const uint8_t ip[IP_BYTES])
{
    unsigned i = 0;

    while (i < k->n_networks && memcmp(k->network[i], ip + 12, 3))
        i++;
    if (i == k->n_networks && i < NETWORKS && !memcmp(ip, mapped_ip4, sizeof mapped_ip4))
        memcpy(k->network[k->n_networks++], ip + 12, 3);
}

/* The order has the nodes first that Violin has given an address. */
static void add_owners_guest(struct look *k, const struct hv_guest *g)
{
    const struct kept_guest *made = keeper_kept(k->d->keeper, &g->uuid, ORIGIN_MADE);
    struct agent_reserved *o = &k->order;
    uint8_t given[4];
    unsigned prefix = made ? provision_given_address(&made->is, given) : 0;
    uint32_t mask = prefix ? UINT32_MAX << (32 - prefix) : 0;
    uint32_t network = prefix ? get_be32(given) & mask : 0;
    bool is_held = prefix && (!o->n_nodes || (mask == k->mask && network == k->cluster_network));
    unsigned place = is_held ? o->n_nodes++ : o->n_guests;

    o->domid[o->n_guests++] = o->domid[place];
    o->domid[place] = g->domid;
    if (is_held) {
        k->mask = mask;
        k->cluster_network = network;
        k->has_head |= made->is.head;
        k->last_node = (unsigned)vi_greater(k->last_node, made->is.number);
    }
}

static void add_range(struct agent_reserved *o, uint32_t first, uint32_t last)
{
    if (first > last)
        return;

    put_be(o->range[o->n_ranges].first, 4, first);
    put_be(o->range[o->n_ranges++].last, 4, last);
}

/* Without a head here, the head's address may be a router's. */
static void add_ranges(struct look *k)
{
    struct provision_spec s = {.prefix = (unsigned)__builtin_popcount(k->mask)};
    unsigned last_node = (unsigned)vi_greater(vi_greater(k->last_node, k->e->grant.max_guests), 1);
    if (!k->order.n_nodes)
        return;

    put_be(s.net4, 4, k->cluster_network);
    add_range(&k->order, provision_address(&s, 0) + k->has_head, provision_address(&s, 1) - 1);
    add_range(&k->order, provision_address(&s, 1) + last_node, k->cluster_network | ~k->mask);
}

static void look_here(struct look *k)
{
    uint8_t given[IP_BYTES] = {[10] = 0xff, 0xff};
    struct hv_description desc;
    struct found_guest g;

    for (const struct hv_guest *runs = host_first(k->d); runs; runs = host_next(k->d, runs)) {
        if (!is_owners(k, runs))
            k->has_others |= envs_has_guest(k->d, k->e, runs);
        else if (k->order.n_guests < AGENT_RESERVED)
            add_owners_guest(k, runs);
    }
    add_ranges(k);

    for (unsigned pos = 0; envs_find_guest(k->d, k->e, &pos, &g);) {
        bool has_address = g.record && provision_given_address(&g.record->is, given + 12);
        if (has_address)
            note_network(k, given);
        if (!g.record || envs_if_granted(k->e, g.name) || !guest_described(&g.record->is, &desc))
            continue;

        if (has_address)
            reserve(k, desc.vifs[0].mac, given);
        for (unsigned i = 0; i < desc.n_vifs; i++)
            keep_addresses_of(k, desc.vifs[i].mac);
    }
}

/* The others' networks come first, so that an owner can't crowd them out. */
static void look_at_switch(struct look *k, bool of_owner)
{
    struct switch_place p;

    for (unsigned pos = 0; switch_place_next(k->d->vswitch, &k->e->def.id, &pos, &p);) {
        if (p.learned || is_owners_mac(k, p.mac) != of_owner)
            continue;

        if (!of_owner) {
            reserve_mac(k, p.mac);
            keep_addresses_of(k, p.mac);
        }
        for (unsigned i = 0; i < p.n_ips; i++) {
            note_network(k, p.ips[i]);
            if (!of_owner)
                reserve(k, p.mac, p.ips[i]);
        }
    }
}

static void forget_outdated(struct look *k)
{
    struct reservations *r = k->r;

    for (unsigned i = r->n; i-- > 0;)
        if (k->now - r->address[i].seen > KEPT_FOR || is_owners_mac(k, r->address[i].mac))
            r->address[i] = r->address[--r->n];
}

/* By probes (RFC 5227), which change nobody's neighbours. A LAN's stations are spared them. */
static void ask_guests(struct look *k)
{
    const uint8_t *id = k->e->def.id.b, mac[6] = {2, id[0], id[1], id[2], id[3], 0xfe};
    uint8_t probe[FRAME_ANNOUNCEMENT] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, [12] = 8, 6,
                                         0,    1,    8,    0,    6,    4,    0,        1};
    uint64_t networks = vi_bucket(k->network, sizeof k->network);
    bool is_due = networks != k->r->asked || k->now - k->r->asked_at > ASK_EVERY;
    if (!is_due || !k->has_others || k->e->attached || k->e->def.bridge[0])
        return;

    k->r->asked = networks;
    k->r->asked_at = k->now;
    memcpy(probe + 6, mac, 6);
    memcpy(probe + 22, mac, 6);
    for (unsigned i = 0; i < k->n_networks * 256; i++) {
        memcpy(probe + 38, k->network[i / 256], 3);
        probe[41] = (uint8_t)i;
        datapath_write(k->d->datapath, &k->e->def.id, probe);
    }
}

static void on_ordered(void *daemon, int err, const char *detail)
{
    if (err == VI_EIO)
        daemon_warn(daemon, WARN_GUEST, "an owner's guests can take other guests' addresses: %s",
                    detail);
}

static void order(struct look *k)
{
    struct reservations *r = k->r;
    struct agent_reserved *o = &k->order;

    for (; o->n_guests && o->n < r->n; o->n++) {
        memcpy(o->address[o->n].mac, r->address[o->n].mac, 6);
        memcpy(o->address[o->n].ip, r->address[o->n].ip, IP_BYTES);
    }

    uint64_t hash = vi_bucket(o, sizeof *o);
    bool filters = o->n || o->n_nodes;
    if (hash == r->ordered && (!filters || k->now - r->ordered_at < ORDER_EVERY))
        return;
    if (!agent_env_reserve(host_agent(k->d), &k->e->def.id, o, on_ordered, k->d)) {
        r->ordered = hash;
        r->ordered_at = k->now;
    }
}

static void look_at(struct daemon *d, const struct env *e, vi_time now)
{
    struct reservations **r = &d->owners->reservations[e->place];
    if (!*r && !(*r = calloc(1, sizeof **r)))
        return;
    if (!vi_id_equal(&(*r)->env, &e->def.id))
        **r = (struct reservations){.env = e->def.id};

    struct look k = {d, e, *r, now, .n_networks = 0};
    if (e->grant.owner[0] && e->grant.guests.only_named) {
        look_at_switch(&k, false);
        look_here(&k);
        look_at_switch(&k, true);
        forget_outdated(&k);
        ask_guests(&k);
    }
    order(&k);
}

/* A grant that has ended while this daemon didn't run still has its filter. */
void grant_reserved_turn(struct daemon *d, vi_time now)
{
    if (now < d->owners->next_reservation)
        return;

    d->owners->next_reservation = now + LOOK_EVERY;
    for (const struct env *e = envs_first(d); e; e = envs_next(d, e))
        if (e->open && e->former.n_keys + e->grant.n_keys)
            look_at(d, e, now);
}

void grant_reserved_free(struct daemon *d)
{
    for (unsigned i = 0; i < ENV_MAX; i++) {
        free(d->owners->reservations[i]);
        d->owners->reservations[i] = NULL;
    }
}
