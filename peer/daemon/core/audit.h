/* The audit trail: one record in the history for each command that changes something or opens a
 * console, and for each refusal. The control socket makes them for all its methods. */
#ifndef PEER_DAEMON_AUDIT_H
#define PEER_DAEMON_AUDIT_H

#include "peer/daemon/core/rpc.h"

/* One for the whole process. Until it is set, calls leave no record. */
struct audit_hooks {
    const char *(*host_name)(struct daemon *d, const struct vi_id *host);
    /* Of a guest, a disk or an environment; NULL: it isn't known. */
    const char *(*name_of)(struct daemon *d, const struct vi_id *id);
    /* The environment of a guest on this host, or NULL. */
    const char *(*env_of)(struct daemon *d, const char *guest);
};
void audit_use(const struct audit_hooks *hooks);

/* Notes what is asked. target: the host that carries it out, or NULL for this one. The result,
 * which may be NULL, goes to audit_end(). */
struct audit *audit_begin(struct daemon *d, const struct rpc_caller *by, const struct rpc_entry *e,
                          struct vi_reader params, const struct vi_id *target);
/* Records it, unless it was allowed and has only read. Frees `a`. */
void audit_end(struct audit *a, int err, const char *why);
void audit_set_subject(struct audit *a, const char *subject);

/* A further record of an accepted command: a change that its parameters don't show, or with `err`
 * why its work has failed. by may be NULL, as from rpc_caller(). */
void audit_outcome(struct daemon *d, const struct rpc_caller *by, const char *method,
                   const char *subject, int err, const char *text);

/* Records what another host has ordered by other means than a method. guest may be NULL. Hosts
 * repeat their questions, so the same refusal is recorded only once a minute. */
void audit_peer(struct daemon *d, const struct vi_id *from, const char *action, const char *guest,
                int err);

/* The user at the other end of a UNIX socket. */
struct rpc_caller audit_identify(int fd);
/* Takes the notification `caller`, by which root says whose login it is. */
void audit_take_login(struct rpc_caller *c, struct vi_reader params);

#endif
