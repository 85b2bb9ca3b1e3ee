/* Gives the cores the other hosts' summaries, as the gossip has them. */
#ifndef PEER_PLACES_PEERS_H
#define PEER_PLACES_PEERS_H

#include "policy/policy.h"

/* Sets the functions that list hosts. Their `peers_arg` must be the daemon. */
void places_peers_attach(struct policy_config *c);
/* One of them: `next_peer`. */
bool places_next_peer(void *daemon, vi_time now, size_t *pos, struct place_host *out);

#endif
