/* Lets an environment be attached to a bridge of the host. No bridge can be a port of another, so a
 * pair of virtual interfaces stands between them. It stays until the environment is removed. */
#ifndef PEER_AGENT_UPLINK_H
#define PEER_AGENT_UPLINK_H

#include "peer/root/agent/internal.h"

/* The interface that stands for `iface`: that itself, or the pair's free end if it is a bridge. */
void agent_uplink_name(const struct vi_id *env, const char *iface, char out[AGENT_IFNAME]);
/* Makes the pair and puts its other end into `iface`, if that is a bridge. */
int agent_uplink_open(const struct agent *a, const struct vi_id *env, const char *iface, char *why,
                      size_t cap);
void agent_uplink_remove(const struct vi_id *env);

#endif
