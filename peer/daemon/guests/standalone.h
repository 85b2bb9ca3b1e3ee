/* Writes the file of peer/common/keeper/standalone.h. */
#ifndef PEER_GUESTS_STANDALONE_H
#define PEER_GUESTS_STANDALONE_H

#include "peer/common/keeper/standalone.h"

/* The caller must know that the guest is still this host's. */
void standalone_write(const struct standalone_host *h, const struct guest_record *g,
                      struct standalone_file *out);

/* For a command that finds no peer: one for each guest that the store has on this host. The caller
 * frees them. NULL: there is no memory. (standalone_stored.c) */
struct standalone_file *standalone_of_store(const struct standalone_host *h, unsigned *n);

#endif
