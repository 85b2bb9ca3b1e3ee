/* Locks against deletion and rollback. That of a guest is among its settings, and that of an
 * environment holds for all of its guests. host_job_admit() asks here for each job. */
#ifndef PEER_ENVS_LOCKS_H
#define PEER_ENVS_LOCKS_H

#include "peer/daemon/envs/envs.h"

bool envs_is_locked(const struct env *e);

/* Both return 0, or VI_EREFUSED with a sentence that names the way out. */
int envs_check_guest_lock(struct daemon *d, const struct vi_id *guest, char *why, size_t cap);
/* Is the environment locked, or one of its guests on this host? */
int envs_check_locks(struct daemon *d, const struct vi_id *env, char *why, size_t cap);

void envs_do_lock(struct daemon *d, struct rpc_call *call);
void envs_do_unlock(struct daemon *d, struct rpc_call *call);

#endif
