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
/* Would `env resize` or a grant take a guest of this name for a node of e, which may be NULL? */
bool edits_is_name_of_node(const struct env *e, const char *name);
#define EDITS_NAME_OF_NODE "the name `%s` is reserved for a node of %s: choose another"

void edits_do_text(struct daemon *d, struct rpc_call *call);
void edits_do_config(struct daemon *d, struct rpc_call *call);
void edits_do_create(struct daemon *d, struct rpc_call *call);
void edits_do_edit(struct daemon *d, struct rpc_call *call);
void edits_do_rename(struct daemon *d, struct rpc_call *call);

#endif
