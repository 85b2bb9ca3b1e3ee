/* `violin selftest`: see README.md. */
#ifndef PEER_COMMANDS_SELFTEST_SELFTEST_H
#define PEER_COMMANDS_SELFTEST_SELFTEST_H

#include "peer/client/cli/command.h"

extern const struct cli_command cli_selftest_commands[];

#endif
