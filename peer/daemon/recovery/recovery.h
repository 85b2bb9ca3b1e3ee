/* Recovers an environment from its replicas, settles which copies yield when the sites meet again,
 * and shows how old the replicas are. README.md has the design. */
#ifndef PEER_RECOVERY_RECOVERY_H
#define PEER_RECOVERY_RECOVERY_H

#include "peer/daemon/replicas/replicas.h"

int recovery_open(struct daemon *d, const struct rpc_entry *methods);
void recovery_turn(struct daemon *d, vi_time now);
/* Call this after the event loop's last iteration, and after backups_free(). */
void recovery_free(struct daemon *d);

/* CALL_RECOVERY */
int recovery_answer(struct daemon *d, const struct vi_id *from, const uint8_t *body, size_t len,
                    uint8_t *out);

/* The fields `replicas`, `sent` and `recoveries` of `status`. */
void recovery_write_status(struct daemon *d, struct vi_writer *w);

rpc_method recovery_do_recover, recovery_do_choose, recovery_do_adopt;

#endif
