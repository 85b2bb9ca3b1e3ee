/* Converts the guests of a store of format 1, which has them in two kinds of rows. */
#ifndef PEER_CONVERT_GUESTS_H
#define PEER_CONVERT_GUESTS_H

#include "peer/base/store.h"
#include "peer/common/keeper/record.h"

/* Reads a row of STORE_KEPT or STORE_MOVED. Returns 0 or VI_EPROTO. */
int convert_guest_row(enum store_kind kind, const struct vi_id *key, struct guest_record *g,
                      const uint8_t *data, size_t len);
/* It is one transaction, so a store is converted either wholly or not at all. Rows that can't be
 * read stay where they are. `fault` is as in keeper_hooks. After an error, see store_error(). */
int convert_guest_rows(struct store *s, void (*fault)(void *arg, const char *name), void *arg);

#endif
