/* The commands that lock a guest or an environment against deletion and rollback. */
#ifndef PEER_COMMANDS_LOCK_H
#define PEER_COMMANDS_LOCK_H

#include "peer/client/cli/command.h"

extern const struct cli_command cli_guest_lock_commands[], cli_env_lock_commands[];

#endif
