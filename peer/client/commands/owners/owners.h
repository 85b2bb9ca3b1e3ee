/* What the commands for and about owners share. */
#ifndef PEER_COMMANDS_OWNERS_H
#define PEER_COMMANDS_OWNERS_H

#include "peer/client/commands/internal.h"

/* grant.c */
extern const struct cli_field cli_grant_fields[];

/* shell.c */
int cli_owner_shell(struct cli_client *c, struct args *a);

/* sshd.c */
int cli_owner_keys(struct cli_client *c, struct args *a);
int cli_owners_enable(struct cli_client *c, struct args *a);
int cli_owners_disable(const struct cli_context *x, struct args *a);
bool cli_owners_enabled(void);

#endif
