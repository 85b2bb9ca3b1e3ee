/* For methods of the control socket that are about one environment. */
#ifndef PEER_ENVS_NAMED_H
#define PEER_ENVS_NAMED_H

#include "peer/daemon/envs/envs.h"

/* Answers the call, and returns true, if several partners have an environment of that name. */
bool envs_refuse_ambiguous(struct daemon *d, struct rpc_call *call, const char *name);
/* Answers a call for whose name envs_by_name() has found nothing. */
void envs_refuse_name(struct daemon *d, struct rpc_call *call, const char *name);
/* The environment of the parameter `name`. NULL: the call has been answered with an error. */
struct env *envs_named(struct daemon *d, struct rpc_call *call);
/* The same for a method that puts something there, for which another domain's is NAME@DOMAIN. */
struct env *envs_named_in_full(struct daemon *d, struct rpc_call *call);
/* The field `hosts`: those that take part. */
void envs_write_hosts(struct daemon *d, struct vi_writer *w, const struct env *e);

#endif
