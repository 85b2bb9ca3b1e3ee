/* `violin env recover`, and what `status` says about replicas. */
#ifndef PEER_COMMANDS_ENV_RECOVER_H
#define PEER_COMMANDS_ENV_RECOVER_H

#include "peer/client/cli/command.h"

extern const struct cli_command cli_env_recover_commands[];

/* The replicas and recoveries in an answer of `status`. */
void cli_print_replica_ages(const msgpack_object *status);

#endif
