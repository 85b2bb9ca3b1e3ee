/* Checks of the texts that go into a guest's seed. A seed is written once, and a guest that ignores
 * it tells nobody. Pure. */
#ifndef PEER_PROVISION_INPUT_H
#define PEER_PROVISION_INPUT_H

#include <stddef.h>

#include "peer/base/objections.h"

/* Finds the next line that is neither empty nor a comment, and moves *text behind it. */
const char *ssh_key_next(const char **text, size_t *len);
/* text: as in authorized_keys. where: how messages name it. */
void ssh_keys_check(const char *text, const char *where, struct objections *f);
/* The SHA-256 of the key on a checked line. False: the line begins with options. */
bool ssh_key_hash(const char *line, unsigned char hash[32]);
/* The same for a line of that length, which may begin with options. */
bool ssh_key_find(const char *line, size_t len, unsigned char hash[32]);

/* User data, or a part of it. */
struct user_data {
    struct objections *objections;
    bool has_keys;     /* the seed has keys for the default user */
    const char *where; /* how messages name it */
    unsigned lines_above;
};

/* text has at most SEED_USER_DATA bytes. */
void user_data_check(const char *text, bool has_keys, struct objections *f);
/* The YAML of `#cloud-config`, or of `#cloud-config-archive`. */
void cloud_config_check(const struct user_data *u, const char *text, bool archive);

#endif
