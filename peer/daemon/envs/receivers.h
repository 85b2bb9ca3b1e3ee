/* Whom an environment's home allows to keep replicas of it, and to recover it from them. */
#ifndef PEER_ENVS_RECEIVERS_H
#define PEER_ENVS_RECEIVERS_H

#include "peer/daemon/envs/envs.h"

/* The home itself may always read. Any other domain must also be allowed its guests. */
enum env_receiver envs_domain_may(const struct env *e, const char *domain);
/* May that other domain read any environment that is known here? */
bool envs_have_reader(const struct daemon *d, const char *domain);
/* May any other domain read this one? */
bool envs_is_read_abroad(const struct env *e);
/* For this host, a member, or a host of another domain that has a session. */
bool envs_may_recover(struct daemon *d, const struct env *e, const struct vi_id *host);

/* who: another domain's name, or a member's whole id. Returns 0, or a vi_err with why. */
int envs_set_receiver(struct daemon *d, struct env *e, const char *who, enum env_receiver may,
                      char *why, size_t cap);
/* The fields `replicas_in` and `recovery_by`, if it has any. */
void envs_write_receivers(struct daemon *d, struct vi_writer *w, const struct env *e);

#endif
