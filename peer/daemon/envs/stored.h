/* What the store says of environments, also while no daemon runs. */
#ifndef PEER_ENVS_STORED_H
#define PEER_ENVS_STORED_H

#include "peer/daemon/envs/envs.h"

/* The operator's own bridge that this host has for it. False: it has only Violin's. (bridges.c) */
bool envs_stored_bridge(struct store *s, const char *domain, const struct vi_id *env,
                        char out[ENV_BRIDGE_MAX]);

#endif
