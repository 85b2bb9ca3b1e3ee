/* Which account of this host is at the other end of a connection, and which groups it is in. */
#ifndef PEER_BASE_ACCOUNTS_H
#define PEER_BASE_ACCOUNTS_H

#include <stdbool.h>
#include <sys/types.h>

/* By the system's lists of users and groups. Threads may call it. */
bool account_in_group(uid_t uid, gid_t group);

/* Whose is the other end of this TCP connection? False: it isn't on this host, or is closed. For a
 * connection that ssh forwards, it is the account that has logged in. */
bool account_of_connection(int fd, uid_t *uid);

#endif
