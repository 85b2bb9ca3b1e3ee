/* Lists directories of xenstore that grow with the number of guests.
 *
 * A message of xenstore has at most 4,096 bytes, which is 110 UUIDs or about 800 domain ids.
 * xenstored sends a longer list in parts. oxenstored sends it whole to a socket (`packet_of` in
 * connection.ml), and libxenstore then closes that connection for good (`read_message` in xs.c). */
#ifndef XEN_XENSTORE_LIST_H
#define XEN_XENSTORE_LIST_H

#include <stddef.h>
#include <xenstore.h>

/* As xs_directory() without a transaction, but a long list doesn't harm `xs`. Returns NULL with
 * errno set and *n zero if it fails, and ENOENT only if there is no such directory. */
char **xenstore_list(struct xs_handle *xs, const char *path, unsigned *n);

/* Splits an answer, in which each name ends with a NUL. One free() releases the result. */
char **xenstore_split(const char *answer, size_t len, unsigned *n);

#endif
