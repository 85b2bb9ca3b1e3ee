/* Bridges of Open vSwitch, which only its own programs can change. They run beside the agent. */
#ifndef PEER_AGENT_OVS_H
#define PEER_AGENT_OVS_H

#include <uv.h>

#include "peer/root/agent/bridges/tap.h"

/* A bridge as xl's configuration names it for vif-openvswitch: "xenbr0", or "xenbr0.102". */
struct agent_ovs_bridge {
    char name[AGENT_IFNAME];
    unsigned vlan; /* 0: none */
};
/* False: what follows the dot is no VLAN's number. */
bool agent_ovs_bridge_read(struct agent_ovs_bridge *b, const char *text);

typedef void agent_ovs_done(void *arg, bool good);
/* Takes the port out of whichever bridge has it, and puts it into b, unless that is NULL. `done`
 * may be NULL, and may be called before this returns. */
void agent_ovs_port(uv_loop_t *loop, const char *port, const struct agent_ovs_bridge *b,
                    agent_ovs_done *done, void *arg);
/* Makes the bridge forget where it saw which MAC address. */
void agent_ovs_forget(uv_loop_t *loop, const struct agent_ovs_bridge *b);
/* Writes a line "name,tag,trunks,vlan_mode" for each port of any bridge to the file `out`, which
 * must stay open until `done`. */
void agent_ovs_list_ports(uv_loop_t *loop, int out, agent_ovs_done *done, void *arg);

#endif
