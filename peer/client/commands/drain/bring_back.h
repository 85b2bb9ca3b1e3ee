/* `violin undrain --bring-back`: one migration after the other, each an operation of its own. The
 * drained host knows who is still away, so the command can be repeated after any failure. */
#ifndef PEER_COMMANDS_BRING_BACK_H
#define PEER_COMMANDS_BRING_BACK_H

#include "peer/client/cli/command.h"

/* `host` takes guests again. Returns the exit status. */
int cli_bring_back(struct cli_client *c, const struct args *a, const char *host);

#endif
