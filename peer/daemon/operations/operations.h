/* Runs the operations that were ordered on this host (peer/common/operation/), and lets every
 * member list, await and cancel them. peer/daemon/operations/rules.md has the rules. */
#ifndef PEER_OPERATIONS_OPERATIONS_H
#define PEER_OPERATIONS_OPERATIONS_H

#include "peer/daemon/remote/remote.h"

/* operations.c */
int operations_open(struct daemon *d, const struct rpc_entry *methods);
void operations_turn(struct daemon *d, vi_time now);
vi_time operations_deadline(const struct daemon *d);
/* Call this when no method can answer any more. */
void operations_free(struct daemon *d);

/* announced.c */
void operations_do_announce(struct daemon *d, struct rpc_call *call);
/* For host_hooks.operation. */
const char *operations_id_of(const struct daemon *d, const char *method, const char *subject);

/* stored.c */
void operations_load(struct daemon *d);

/* rpc.c */
void operations_do_id(struct daemon *d, struct rpc_call *call);
void operations_do_retry(struct daemon *d, struct rpc_call *call);
void operations_do_start(struct daemon *d, struct rpc_call *call);
/* The same for an environment's owner. `done` gets the answer of `operation.start`. */
struct owned_operation {
    struct vi_id env;
    const struct rpc_caller *by;
    const struct vi_id *host; /* NULL: this one */
    const char *method;
    const uint8_t *params;
    size_t len;
};
void operations_start_owned(struct daemon *d, const struct owned_operation *o, rpc_done *done,
                            void *arg);
bool operations_is_owned(struct daemon *d, const char *id, const struct vi_id *env);
void operations_do_list(struct daemon *d, struct rpc_call *call);
void operations_do_wait(struct daemon *d, struct rpc_call *call);
void operations_do_cancel(struct daemon *d, struct rpc_call *call);

/* commands.c */
void operations_do_attach(struct daemon *d, struct rpc_call *call);
void operations_do_report(struct daemon *d, struct rpc_call *call);

/* Of `timeout_s`. Another host's call stays for so long, even if its client has gone. */
#define OPERATION_WAIT_MAX_S 600

#endif
