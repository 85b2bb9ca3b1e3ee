/* Gives the policy core the other hosts' summaries, as the gossip has them. */
#ifndef PEER_DAEMON_POLICY_PEERS_H
#define PEER_DAEMON_POLICY_PEERS_H

#include "policy/policy.h"

/* Sets the functions that list hosts. Their `peers_arg` must be the daemon. */
void policy_peers_attach(struct policy_config *c);

#endif
