/* Finds the network card by which Wake-on-LAN can wake this host. */
#ifndef PEER_AGENT_CARD_H
#define PEER_AGENT_CARD_H

#include <stdbool.h>
#include <stdint.h>

/* Makes one card listen for the magic packet, and gives its address. False: it can't listen. */
typedef bool agent_card_arm(const char *name, uint8_t mac[6]);
/* Does that to a real card, as `ethtool -s NAME wol g` would. */
agent_card_arm agent_card_ethtool;

/* Arms the interface, or else the first card below it that can listen: a Xen host has its address
 * on a bridge, perhaps over a bond or a VLAN. sys is /sys/class/net. False: there is none. */
bool agent_card_find(const char *sys, const char *iface, agent_card_arm *arm, uint8_t mac[6]);

#endif
