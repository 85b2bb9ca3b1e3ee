/* `violin guest release`, and the same file for `violin guest file`. */
#ifndef PEER_COMMANDS_RELEASE_H
#define PEER_COMMANDS_RELEASE_H

#include "peer/client/cli/command.h"

#define CLI_OTHER_BRIDGE                                                                           \
    CLI_VALUE("bridge", 0, "BRIDGE", bridge,                                                       \
              "Put the interfaces whose network ends with Violin on this bridge of the host.")

extern const struct cli_command cli_guest_release_commands[];

/* Is this a host whose peer is stopped, and may the caller read its records? */
bool cli_is_without_peer(struct cli_client *c);
int cli_standalone_file(struct cli_client *c, struct args *a);

#endif
