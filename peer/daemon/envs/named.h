/* For methods of the control socket that are about one environment. */
#ifndef PEER_ENVS_NAMED_H
#define PEER_ENVS_NAMED_H

#include "peer/daemon/envs/envs.h"

/* The environment of the parameter `name`. NULL: the call has been answered with an error. */
struct env *envs_named(struct daemon *d, struct rpc_call *call);
/* The same for a method that puts something there, for which another domain's is NAME@DOMAIN. */
struct env *envs_named_in_full(struct daemon *d, struct rpc_call *call);
/* The field `hosts`: those that take part. */
void envs_write_hosts(struct daemon *d, struct vi_writer *w, const struct env *e);

#endif
