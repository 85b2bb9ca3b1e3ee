/* Converts the guests of a store of format 1, which has them in two kinds of rows. */
#ifndef PEER_KEEPER_CONVERT_H
#define PEER_KEEPER_CONVERT_H

#include "peer/base/store.h"

/* It is one transaction, so a store is converted either wholly or not at all. Rows that can't be
 * read stay where they are. `fault` is as in keeper_hooks. After an error, see store_error(). */
int guest_rows_convert(struct store *s, void (*fault)(void *arg, const char *name), void *arg);

#endif
