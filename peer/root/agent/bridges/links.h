/* What the kernel says about the host's network interfaces: which ones there are, whether they are
 * up, and which bridge each is in. */
#ifndef PEER_AGENT_LINKS_H
#define PEER_AGENT_LINKS_H

#include "peer/base/system/netdev.h"
#include "peer/root/agent/bridges/tap.h"

struct agent_link {
    char name[AGENT_IFNAME];
    int index, master; /* master: index of the bridge that it is in; 0: none */
    unsigned mtu;
    char kind[16];         /* "bridge", "veth" and so on; "" for hardware */
    bool up;               /* somebody wants it up; it may lack a carrier */
    char device[24];       /* its name on its bus; "": it is on none */
    bool filters_vlans;    /* it is a VLAN-aware bridge */
    uint16_t default_vlan; /* of such a bridge's new ports; 0: none */
};

struct agent_links {
    unsigned n;
    struct agent_link *link;
};

/* Reads all interfaces of this network namespace, in place of what l had. Returns 0, VI_ENOMEM, or
 * VI_EIO, also if the interfaces changed meanwhile: then ask again later. */
int agent_links_read(struct agent_links *l);
/* Returns NULL if there is no such interface. */
const struct agent_link *agent_links_find(const struct agent_links *l, const char *name);
const struct agent_link *agent_links_at(const struct agent_links *l, int index);
const char *agent_links_name(const struct agent_links *l, int index); /* "?": there is none */
void agent_links_free(struct agent_links *l);

/* Tells a bridge that a station with this MAC is behind a port of it, for ever. Returns 0 or an
 * errno. */
int agent_link_station(int port, const uint8_t mac[6]);
/* Needs CAP_NET_ADMIN. Returns 0 or an errno. */
int agent_link_mtu(int index, unsigned mtu);
/* Puts an interface into a bridge, and takes it out of another one before. Needs CAP_NET_ADMIN.
 * Returns 0 or an errno. */
int agent_link_join(int port, int bridge);

#endif
