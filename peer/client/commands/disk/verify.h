/* `violin disk verify`, and the ranges that `violin disk show` prints, too. */
#ifndef PEER_COMMANDS_VERIFY_H
#define PEER_COMMANDS_VERIFY_H

#include "peer/client/commands/internal.h"

extern const struct cli_command cli_disk_verify_commands[];

/* Prints the `differences` of an answer, if it has any. */
void cli_print_differences(const msgpack_object *r);

#endif
