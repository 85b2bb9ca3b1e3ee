/* Tells programs whether a command has changed something, and what. */
#ifndef PEER_CLI_CHANGED_H
#define PEER_CLI_CHANGED_H

#include "peer/client/cli/client.h"

/* One change makes the whole command a change. Each answer with `changed` is noted in this way. */
void cli_note_change(struct cli_client *c, bool changed);
/* Prints a command's result as a line of JSON, with `changed` if that is known. */
void cli_json_result(const struct cli_client *c, const msgpack_object *result);
/* The same for a command that has found everything as it should be. */
void cli_json_unchanged(struct cli_client *c, const msgpack_object *result);
/* For a result that the caller prints itself: the field after a comma, or "". */
const char *cli_changed_field(const struct cli_client *c);

/* Prints a line such as "db: memory would change from 64 to 96". Without `old` an item of a list is
 * added, and without `new` it is removed. */
void cli_print_difference(const char *subject, const char *setting, const char *old,
                          const char *new, bool is_done);

#endif
