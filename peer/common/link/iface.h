/* Questions about a host's network interfaces that both the peer and its agent ask. They need no
 * privileges. */
#ifndef PEER_LINK_IFACE_H
#define PEER_LINK_IFACE_H

#include "peer/base/id.h"

/* Is it a valid name: 1 to 15 letters, digits, '.', '_', '-' or '@', beginning with a letter or
 * digit? */
bool iface_name_ok(const char *name);
/* Is the interface a port of this bridge? */
bool iface_in_bridge(const char *iface, const char *bridge);

/* An environment may be a bridge that exists already: it is `declared`. This name stands for the
 * guests that have no network card. */
#define IFACE_NO_BRIDGE "none"
/* Is it an interface's name, and not that of one of Violin's own? */
bool iface_may_be_declared(const char *bridge);
/* Is there a bridge of this name, as far as can be told without privileges? */
bool iface_may_be_bridge(const char *bridge);
/* Lists the Linux bridges that may be declared: "br0, xenbr0". "": there is none. */
void iface_list_bridges(char *out, size_t cap);
/* False if the bridge has ports that lead to other machines, and none of them has a link. */
bool iface_bridge_has_cable(const char *bridge);
/* The agent connects a pair of virtual interfaces to a declared bridge. The port "vl-…" is in that
 * bridge, and the other end is "vk-…", each with the first 8 hex digits of the environment's id. */
void iface_pair_names(const struct vi_id *env, char port[16], char end[16]);

/* What the peer wants of an environment's declared bridge. */
struct agent_bridge {
    char name[16]; /* "": there is none on this host */
    bool direct;   /* it is the environment's LAN, so guests that arrive or start are put on it */
    bool joined;   /* the pair connects it to the environment's own bridge; only if `direct` */
};

/* Guests of an environment, and the addresses of others that they may not use. */
#define AGENT_RESERVED 256
struct agent_reserved {
    unsigned n_guests, n;
    uint32_t domid[AGENT_RESERVED];
    struct {
        uint8_t mac[6], ip[16]; /* IPv4 is mapped into IPv6 */
    } address[AGENT_RESERVED];
    /* The first n_nodes guests may use no IPv4 address of these ranges either. */
    unsigned n_nodes, n_ranges;
    struct agent_range {
        uint8_t first[4], last[4];
    } range[2];
};

/* The guests that may not reach this host, because they have owners. */
#define AGENT_CLUSTERS 512
#define AGENT_OWNED    1024
struct agent_owners {
    unsigned n_clusters, n_guests;
    /* Of each environment with a grant: its nodes' MAC address, with 0 as the last byte. */
    uint8_t cluster_mac[AGENT_CLUSTERS][6];
    struct agent_owned {
        struct vi_id uuid;
        uint8_t is_head;  /* its second interface has the MAC address that Violin gives a head's */
    } guest[AGENT_OWNED]; /* those that run here, or are about to */
};

#endif
