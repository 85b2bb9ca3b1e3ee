/* What the files that rewrite a seed share. Each function returns a file's new text, which the
 * caller frees, or NULL. */
#ifndef PEER_COMMANDS_BACKUP_RESEED_INTERNAL_H
#define PEER_COMMANDS_BACKUP_RESEED_INTERNAL_H

#include "peer/client/commands/backup/reseed.h"

/* Only the nearest ones are named. One of them that has booted stands for all before it. */
#define RESEED_ORIGINALS 64

struct reseed_identity {
    char host_name[HV_NAME_MAX];
    char originals[RESEED_ORIGINALS * VI_UUID_TEXT]; /* instance ids with blanks between them */
    bool has_keys;
};

/* reseed_hook.c */
char *reseed_user_data(const char *text, const struct reseed_identity *copy);
char *reseed_vendor_data(const char *text, const struct reseed_identity *copy);

/* reseed_network.c */
char *reseed_network_config(const char *text, const struct reseed *copy);

#endif
