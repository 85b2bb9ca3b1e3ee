/* UNIX sockets, see unix(7). After a failure errno says why. */
#ifndef PEER_BASE_LOCAL_H
#define PEER_BASE_LOCAL_H

#include <sys/socket.h>

/* These return a descriptor that no other program inherits, or -1. `type` is as for socket(2). */
int local_connect(const char *path, int type);
/* Replaces a former socket there. Only this user may connect. */
int local_listen(const char *path, int type, int backlog);

#endif
