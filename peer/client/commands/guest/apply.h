/* `violin guest apply`. */
#ifndef PEER_COMMANDS_GUEST_APPLY_H
#define PEER_COMMANDS_GUEST_APPLY_H

#include "peer/client/commands/guest/config.h"

#define CLI_ANY_CPUS 4096 /* the guest's host judges `cpus` by its own */

extern const struct cli_command cli_guest_apply_commands[];

/* apply_images.c: as cli_config_submit() for `guest.edit`. It reads the text's kernels and discs on
 * this host even if the guest is on another, and makes only checks for a guest that needs no edit.
 */
int cli_apply_edit(struct cli_client *c, const struct args *a, struct cli_guest_config *g,
                   msgpack_object *r);

/* Adds the writable disks that an answer of `guest.edit` detaches to the list. False: there are
 * none. */
bool cli_list_dropped_disks(const msgpack_object *r, char list[CLI_LOSS_MAX]);
/* As cli_confirm() for such a list, which may be empty. */
int cli_confirm_dropped_disks(const struct args *a, const char *list);

#endif
