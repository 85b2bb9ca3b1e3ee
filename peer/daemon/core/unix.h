/* What the control socket asks the system. */
#ifndef PEER_CORE_UNIX_H
#define PEER_CORE_UNIX_H

#include <stdbool.h>

/* If nobody listens, a peer that was killed left the socket file behind, and it can be replaced. */
bool unix_socket_listens(const char *path);

#endif
