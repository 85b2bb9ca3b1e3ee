/* Counts what each environment uses on this host, and adds that up over all hosts.
 * deploy/doc/grants.md says what counts. */
#ifndef PEER_USAGE_USAGE_H
#define PEER_USAGE_USAGE_H

#include "peer/daemon/remote/remote.h"

/* ledger.c */
int usage_open(struct daemon *d);
/* After each new list of guests. */
void usage_count(struct daemon *d);
/* Stores what is counted, and frees the state. */
void usage_close(struct daemon *d);

/* copies.c */
void usage_turn(struct daemon *d, vi_time now);

/* parting.c: `revoke` and `unfederate`, after a last copy of the hours there. */
rpc_method usage_do_revoke, usage_do_unfederate;

/* report.c */
/* CALL_USAGE. Another domain gets only what its own environments have used. */
int usage_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                 uint8_t *out);
void usage_do_usage(struct daemon *d, struct rpc_call *call);

#endif
