/* Reads this host's records without its peer. The functions print their errors. */
#ifndef PEER_CLI_STORED_H
#define PEER_CLI_STORED_H

#include "peer/client/cli/command.h"
#include "peer/common/keeper/standalone.h"

/* Calls `read` with the rights of the store's owner, unless there is no store. Both return an exit
 * status. */
typedef int cli_store_reader(struct store *s, void *arg);
int cli_read_store(const struct config *c, cli_store_reader *read, void *arg);

struct cli_stored_files {
    struct standalone_file *file; /* the caller frees it, also after an error */
    unsigned n;
};
/* Those of all guests, with `--bridge` and `--force`. Returns an exit status. */
int cli_stored_files(const struct cli_context *x, const struct args *a,
                     struct cli_stored_files *out);

#endif
