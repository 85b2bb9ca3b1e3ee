/* A recall: a move that an environment's home asks the hosting domain for. */
#ifndef PEER_ENVMOVE_RECALL_H
#define PEER_ENVMOVE_RECALL_H

#include "peer/daemon/envs/envs.h"

/* Answers the call as `env.move` does. */
void envmove_recall(struct daemon *d, struct rpc_call *call, const struct env *e);
/* A move's id says so, so that every host knows it without a message. */
bool envmove_is_recall(const struct vi_id *move, const char *home);

#endif
