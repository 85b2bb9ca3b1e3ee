/* The daemon: `violin peer-child`, the process that talks to the network and has no privileges. */
#ifndef PEER_DAEMON_H
#define PEER_DAEMON_H

#include "peer/common/config/config.h"

/* Runs until SIGTERM or SIGINT. agent_fd and supervisor_fd are this process's ends of its links.
 * Returns the exit status; supervisor.h says what the supervisor makes of it. */
int daemon_main(const struct config *cfg, int agent_fd, int supervisor_fd);

#endif
