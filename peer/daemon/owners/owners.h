/* The owners of environments: their grants, their own socket, and the end date. README.md has the
 * design, and deploy/doc/owners.md the commands. */
#ifndef PEER_OWNERS_OWNERS_H
#define PEER_OWNERS_OWNERS_H

#include "peer/daemon/operations/operations.h"

/* owners.c */
int owners_open(struct daemon *d, const struct rpc_entry *methods);
void owners_close(struct daemon *d);
void owners_turn(struct daemon *d, vi_time now);

/* grants.c */
void owners_do_env_grant(struct daemon *d, struct rpc_call *call);
void owners_do_env_ungrant(struct daemon *d, struct rpc_call *call);
void owners_do_env_grants(struct daemon *d, struct rpc_call *call);
/* Into an open map: the field `grant`, if the environment has one. */
void owners_write_grant(struct vi_writer *w, const struct env *e);
/* The same for `root_qemu` in `status`. */
void owners_write_status(struct daemon *d, struct vi_writer *w);

/* Says whether the CPUs hold the environment back, and who has them. r lists its guests. For an
 * owner, no other environment and no host is named. */
#define OWNERS_VERDICT 400
void owners_verdict(struct daemon *d, const struct roster *r, const struct env *e, bool for_owner,
                    char out[OWNERS_VERDICT]);

#endif
