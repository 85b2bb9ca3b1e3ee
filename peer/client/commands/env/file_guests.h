/* The lines of an environment's file that name guests. Pure.
 *
 *   rule = "spread db mail"    as the arguments of `violin env rule`
 *   start-order = "db 1"       so are start-delay, autostart and guest-lock
 *   protect-only = {db, mail}  so are protect-without, replica-only and replica-without
 */
#ifndef PEER_CLI_ENV_FILE_GUESTS_H
#define PEER_CLI_ENV_FILE_GUESTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "peer/common/keeper/choice.h"
#include "policy/policy.h"

#define ENVFILE_NAME        64 /* bytes of a guest's or a host's name, with NUL */
#define ENVFILE_RULES       32
#define ENVFILE_RULE_TEXT   (16 + (POLICY_RULE_GUESTS + 1) * ENVFILE_NAME)
#define ENVFILE_CHOICE_TEXT (CHOICE_GUESTS * ENVFILE_NAME)
#define ENVFILE_OF_GUESTS   1024

struct envfile_rule {
    enum policy_rule_kind kind;
    unsigned line, n;
    char guest[POLICY_RULE_GUESTS][ENVFILE_NAME];
    char host[ENVFILE_NAME]; /* "" for `spread` and `together` */
};

enum envfile_guest_key {
    ENVFILE_START_ORDER,
    ENVFILE_START_DELAY,
    ENVFILE_AUTOSTART,
    ENVFILE_GUEST_LOCK,
    ENVFILE_GUEST_KEYS
};
extern const char *const envfile_guest_keys[ENVFILE_GUEST_KEYS];

struct envfile_of_guest {
    enum envfile_guest_key key;
    char guest[ENVFILE_NAME];
    uint32_t value; /* seconds, an enum guest_autostart, or a plain number; 0 is the default */
    unsigned line;
};

enum envfile_chooser { ENVFILE_PROTECTION, ENVFILE_REPLICAS, ENVFILE_CHOOSERS };
/* Those of CHOICE_ALL are NULL. */
extern const char *const envfile_choice_keys[ENVFILE_CHOOSERS][CHOICE_WITHOUT + 1];

/* All guests are CHOICE_WITHOUT none. */
struct envfile_choice {
    bool is_said;
    enum choice_kind kind;
    unsigned line, n;
    char guest[CHOICE_GUESTS][ENVFILE_NAME];
};

struct envfile_guests {
    struct envfile_choice choice[ENVFILE_CHOOSERS];
    bool says_rules; /* then the environment has no others */
    unsigned n_rules, n_settings;
    struct envfile_rule rule[ENVFILE_RULES];
    struct envfile_of_guest setting[ENVFILE_OF_GUESTS];
};

bool envfile_names_guests(const char *key);
/* Adds one value of such a key; "" adds none. Returns 0, or VI_EINVAL with a sentence in why. */
int envfile_guests_add(struct envfile_guests *all, const char *key, const char *value,
                       unsigned line, char *why, size_t cap);

/* Adds a list of guests with commas or blanks between them, which may be empty; likewise. */
int envfile_choice_add(struct envfile_choice *c, enum choice_kind kind, const char *list, char *why,
                       size_t cap);

/* Sorted, with commas between them. Returns out. */
const char *envfile_choice_text(const struct envfile_choice *c, char out[ENVFILE_CHOICE_TEXT]);
/* As in a file. Rules that mean the same get the same text. Both return out. */
const char *envfile_rule_text(const struct envfile_rule *r, char out[ENVFILE_RULE_TEXT]);
const char *envfile_guest_value(enum envfile_guest_key key, uint32_t value, char out[ENVFILE_NAME]);

#endif
