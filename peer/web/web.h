/* `violin web`: a status page and metrics over HTTP. It is a process of its own without privileges,
 * and a client of the control socket that only asks. */
#ifndef PEER_WEB_WEB_H
#define PEER_WEB_WEB_H

#include "peer/client/cli/command.h"

extern const struct cli_command cli_web_commands[];

/* Does what a start does before it serves, and so gives up root's rights: the process must end
 * afterwards. Returns an exit status, with the reason printed. */
int web_try(const struct config *c);

#endif
