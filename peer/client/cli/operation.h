/* How a command has the peer run an operation, and waits for it. */
#ifndef PEER_CLI_OPERATION_H
#define PEER_CLI_OPERATION_H

#include "peer/client/cli/client.h"

/* As cli_call() and cli_call_make(), but the peer then follows the order to its end. */
int cli_begin(struct cli_client *c, const char *method, const struct cli_param *params,
              msgpack_object *result);
int cli_begin_make(struct cli_client *c, const char *method, const struct cli_param *params,
                   msgpack_object *result);

/* Gets the operation's `progress` whenever there is news, and at its end. */
typedef void cli_progress(void *arg, const msgpack_object *progress,
                          const msgpack_object *operation);
/* Waits for c->operation. Returns as cli_try(), so the caller passes the status to cli_ended().
 * *last is the last progress, or nil if the work was lost sight of. show may be NULL. */
int cli_await(struct cli_client *c, cli_progress *show, void *arg, msgpack_object *last);
/* Waits while a guest migrates or starts, for three minutes at most. False: it can't. */
bool cli_await_guest(const struct cli_client *c, const char *guest);
/* Prints the error if the operation has failed. Returns the status. */
int cli_ended(const struct cli_client *c, int status);
bool cli_is_over(const msgpack_object *operation);

#endif
