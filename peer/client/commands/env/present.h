/* An environment as it is now, in the terms of its file. Functions return 0, or an exit status with
 * the reason printed. */
#ifndef PEER_CLI_ENV_PRESENT_H
#define PEER_CLI_ENV_PRESENT_H

#include "peer/client/commands/internal.h"

struct present_guest {
    char name[ENVFILE_NAME];
    char host[ENVFILE_NAME]; /* where it runs; "": it is off or abroad */
    struct vi_id uuid;
    bool is_abroad, is_read;
    uint32_t value[ENVFILE_GUEST_KEYS]; /* once it is read */
};

struct env_present {
    struct envfile is; /* without nodes, and without the settings of guests */
    bool has_nodes, is_foreign;
    unsigned rule_number[ENVFILE_RULES];

    unsigned n_guests;
    struct present_guest *guest;
    char silent_host[ENVFILE_NAME]; /* it may have further guests; "": all have answered */
};

/* That of a new environment. NULL: the reason is printed. */
struct env_present *env_present_new(const char *name);
void env_present_free(struct env_present *p);

/* with_guests: all hosts are asked for its guests, and the rules get their names. */
int env_present_read(struct cli_client *c, struct env_present *p, bool with_guests);
int env_present_read_replicas(struct cli_client *c, struct env_present *p);
int env_present_read_guest(const struct cli_client *c, struct present_guest *g);

/* By its name or its UUID; NULL: no host that answers has it. */
struct present_guest *env_present_guest(const struct env_present *p, const char *name);

/* ---- print_file.c ---- */

/* `violin env show --print` */
int env_print_file(struct cli_client *c, const struct args *a);

#endif
