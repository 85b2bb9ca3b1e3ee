/* The VLANs of bridges' ports, as the kernel and Open vSwitch tell them. */
#ifndef PEER_AGENT_PORTS_H
#define PEER_AGENT_PORTS_H

#include <stdio.h>

#include "peer/root/agent/bridges/links.h"

#include "xen/hypervisor.h"

#define PORT_VLANS HV_VLANS

struct agent_port {
    char name[AGENT_IFNAME];
    char bridge[AGENT_IFNAME]; /* "": one of Open vSwitch */
    uint32_t domid;            /* of the Xen guest whose port it is; 0: none */
    /* Such as "102" or "1, 200-299 tagged". A long list is cut. Of a Linux bridge, only the ports
     * are listed that have other VLANs than a new port gets. */
    char vlans[PORT_VLANS];
};

struct agent_ports {
    unsigned n;
    struct agent_port *port;
};

/* The Xen guest whose port it is; 0: none. */
uint32_t agent_port_domid(const struct agent_link *l);
/* Both replace what `ports` had, or return false and leave it. */
bool agent_ports_read_linux(struct agent_ports *ports, const struct agent_links *links);
/* `table` is what agent_ovs_list_ports() has written. */
bool agent_ports_read_ovs(struct agent_ports *ports, const struct agent_links *links, FILE *table);
/* NULL: it isn't listed. */
const struct agent_port *agent_ports_find(const struct agent_ports *ports, const char *name);
void agent_ports_free(struct agent_ports *ports);

#endif
