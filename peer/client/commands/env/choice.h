/* Chosen guests on the command line, and in calls. */
#ifndef PEER_CLI_ENV_CHOICE_H
#define PEER_CLI_ENV_CHOICE_H

#include "peer/client/commands/internal.h"

/* clang-format off */
#define CLI_CHOICE_OPTIONS(verb) \
    CLI_VALUE("only", 0, "GUESTS", guest, verb " only these guests, like `db,mail`; at most 20."), \
    CLI_VALUE("without", 0, "GUESTS", without, verb " all guests but these; at most 20."), \
    CLI_FLAG("all", 0, all, verb " all guests again.")

/* Two parameters for a struct cli_choice_params. */
#define P_CHOICE(p) P_TEXTS((p).key, (p).guest, (p).n), P_FLAG("all", (p).all)
/* clang-format on */

struct cli_choice_params {
    const char *key;
    const char *guest[CHOICE_GUESTS];
    unsigned n;
    bool all;
};

/* Reads those options. Returns 0, or an exit status with the reason printed. */
int cli_read_choice(const struct args *a, struct envfile_choice *out);
/* The result points into `choice`. */
struct cli_choice_params cli_choice_params(const struct envfile_choice *choice);
/* Warns of those that no guest in this answer about replicas is. */
void cli_warn_of_unfound(const struct envfile_choice *choice, const msgpack_object *replicas);

/* protect.c: calls env.protect. witnesses: "3", "5" or NULL. */
int cli_order_protection(struct cli_client *c, const char *env, bool disks, const char *witnesses,
                         const struct envfile_choice *choice, msgpack_object *r);

#endif
