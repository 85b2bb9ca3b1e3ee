/* The part of `violin env apply` that isn't about nodes: it compares an environment's settings with
 * its file, and sets those that differ. Functions return 0, or an exit status with the reason
 * printed. */
#ifndef PEER_CLI_ENV_SETTINGS_H
#define PEER_CLI_ENV_SETTINGS_H

#include "peer/client/commands/env/present.h"

_Static_assert(ENVFILE_RULE_TEXT <= ENVFILE_CHOICE_TEXT, "a difference takes either");

struct env_difference {
    const char *key;
    char guest[ENVFILE_NAME];                                /* "": it is the environment's */
    char old[ENVFILE_CHOICE_TEXT], new[ENVFILE_CHOICE_TEXT]; /* "": an item comes or goes */
    unsigned rule_number;                                    /* of a rule that goes */
    const struct envfile_rule *rule;                         /* that comes */
    const struct envfile_of_guest *of_guest;
};

/* The parameter `rules` of `env.make`. */
#define ENV_NODE_RULES 64
struct env_node_rules {
    unsigned n;
    struct cli_param rule[ENV_NODE_RULES];
    const char *word[ENV_NODE_RULES][2 + POLICY_RULE_GUESTS];
    char host[ENV_NODE_RULES][ENVFILE_NAME];
};

struct env_differences {
    unsigned n;
    struct env_difference *all;
    char other_bridge[ENVFILE_TEXT]; /* which it has instead of the file's; "-": it has none */
    unsigned surplus_points;         /* that the file's `replica-keep` deletes */
    struct env_node_rules of_nodes;
    char broken_rule[ENVFILE_RULE_TEXT]; /* the first of the file's that running guests break */

    /* The first guest of a difference that no host has. */
    char unknown_guest[ENVFILE_NAME], silent_host[ENVFILE_NAME];
    unsigned unknown_line;
};

/* ---- compare.c ---- */

/* Changes nothing. `out` points into `f`, and must be freed in any case. */
int env_compare(struct cli_client *c, const struct envfile *f, bool exists,
                struct env_differences *out);
void env_differences_free(struct env_differences *d);
bool env_differs_in(const struct env_differences *d, const char *key);
bool env_migration_differs(const struct env_differences *d);
bool env_protection_differs(const struct env_differences *d);
int env_refuse_unknown_guest(const struct envfile *f, const struct env_differences *d,
                             const char *consequence);
void env_print_differences(const struct envfile *f, const struct env_differences *d, bool did);
/* The array `differences` of the command's JSON. */
void env_print_differences_as_json(const struct env_differences *d);

/* ---- settings.c ---- */

/* Before nodes are removed: asks whether points may be deleted, and unlocks what the file does. */
int env_prepare_settings(struct cli_client *c, const struct args *a, const struct envfile *f,
                         const struct env_differences *d);
/* After nodes are made. */
int env_set_settings(struct cli_client *c, const struct envfile *f,
                     const struct env_differences *d);

#endif
