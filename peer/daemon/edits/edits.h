/* Creates, edits and renames one guest, on the host that has it. Each order is a draft of the
 * guest's description, which is checked and then stored as guests/change.c does it. */
#ifndef PEER_EDITS_EDITS_H
#define PEER_EDITS_EDITS_H

#include "peer/daemon/guests/guests.h"

struct edits *edits_new(void);
void edits_turn(struct daemon *d, vi_time now);
void edits_free(struct daemon *d);

/* Goes through the drafts whose names and addresses no other guest may take. *pos begins at 0. */
const struct hv_description *edits_next_claim(const struct daemon *d, unsigned *pos);
/* The environment for whose node `env resize` or a grant would take a guest of this name, or NULL.
 * `own` is the guest's own environment, and may be NULL. */
const struct env *edits_reserver_of(struct daemon *d, const struct env *own, const char *name);
#define EDITS_NAME_OF_NODE "the name `%s` is reserved for a node of %s: choose another"

void edits_do_text(struct daemon *d, struct rpc_call *call);
void edits_do_config(struct daemon *d, struct rpc_call *call);
void edits_do_create(struct daemon *d, struct rpc_call *call);
void edits_do_edit(struct daemon *d, struct rpc_call *call);
void edits_do_rename(struct daemon *d, struct rpc_call *call);
/* These two pass the call on to provision/, unless another guest has the name of a new node. */
void edits_do_env_make(struct daemon *d, struct rpc_call *call);
void edits_do_env_resize(struct daemon *d, struct rpc_call *call);

#endif
