/* For those who look after hosts: `violin doctor`, the line of `violin status --check` for a
 * monitoring system, and the process that runs hooks. They are clients of the control socket. */
#ifndef PEER_WATCH_H
#define PEER_WATCH_H

#include "peer/client/cli/command.h"

extern const struct cli_command watch_doctor_commands[];

/* Prints one line as monitoring plugins do, and returns their exit status: 0 OK, 1 warning, 2
 * critical, 3 unknown. */
int watch_check(struct cli_client *c);

/* Runs the executables of `hooks-dir` on each event, as `hooks-user`. Returns only if that isn't
 * possible, with an exit status that the supervisor understands. */
int watch_hooks(const struct config *c);

#endif
