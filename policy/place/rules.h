/* The rules of an environment about where its guests may be. These are pure functions of a list of
 * rules and the known places of guests.
 *
 *   spread    no two of these guests are on one host
 *   together  these guests are on one host if possible; never a reason to refuse
 *   pin       this guest is only on that host
 *   never     this guest is never on that host
 *
 * The filter (place.h) applies them for all who choose a host. A destination does so once more
 * before it accepts a guest, because it knows its own guests best.
 *
 * Rules name guests by a tag: 8 bytes of a hash of the UUID. So a rule with 16 guests fits into a
 * record beside a certificate. */
#ifndef POLICY_PLACE_RULES_H
#define POLICY_PLACE_RULES_H

#include "peer/base/id.h"

#define POLICY_RULE_GUESTS 16
#define POLICY_RULE_TAG    8
#define POLICY_RULE_TEXT   80

enum policy_rule_kind {
    POLICY_RULE_SPREAD = 1,
    POLICY_RULE_TOGETHER,
    POLICY_RULE_PIN,
    POLICY_RULE_NEVER
};
const char *policy_rule_kind_text(enum policy_rule_kind k); /* "spread" … */

struct policy_rule {
    struct vi_id env;
    unsigned number; /* its number in the environment's list, from 1; 0: it is only in a file yet */
    enum policy_rule_kind kind;
    struct vi_id host; /* for pin and never */
    unsigned n;
    uint8_t guest[POLICY_RULE_GUESTS][POLICY_RULE_TAG];
};

/* Where a guest is. A guest that is arriving at a host counts as being there. */
struct policy_place {
    struct vi_id env, guest, host;
    uint8_t tag[POLICY_RULE_TAG];
    uint64_t epoch; /* how often the guest has migrated; 0: not known */
};

struct policy_rules { /* the arrays belong to the caller */
    const struct policy_rule *rule;
    unsigned n;
    const struct policy_place *place;
    unsigned n_places;
};

void policy_rule_tag(const struct vi_id *guest, uint8_t tag[POLICY_RULE_TAG]);

/* Returns a rule that forbids this guest to be on that host, or NULL. */
const struct policy_rule *policy_rule_against(const struct policy_rules *r, const struct vi_id *env,
                                              const uint8_t tag[POLICY_RULE_TAG],
                                              const struct vi_id *host);
/* Returns the rule that pins this guest to that host, or NULL. A `host` of NULL is any. */
const struct policy_rule *policy_rule_pins(const struct policy_rules *r, const struct vi_id *env,
                                           const uint8_t tag[POLICY_RULE_TAG],
                                           const struct vi_id *host);
/* Returns a rule that is broken because the guest is on this host, and that would hold if it left,
 * or NULL. *to becomes the only host where the rule would hold, or zero if that is any host that no
 * rule forbids. For `together` it is the host with most of the rule's guests, and of several the
 * one with the lowest id, so that two guests never change places. */
const struct policy_rule *policy_rule_broken(const struct policy_rules *r, const struct vi_id *env,
                                             const uint8_t tag[POLICY_RULE_TAG],
                                             const struct vi_id *host, struct vi_id *to);
/* Returns how many guests that it should be together with are on that host. */
unsigned policy_rule_companions(const struct policy_rules *r, const struct vi_id *env,
                                const uint8_t tag[POLICY_RULE_TAG], const struct vi_id *host);
/* Returns how many guests the largest `spread` rule with this guest has, or 0. */
unsigned policy_rule_widest_spread(const struct policy_rules *r, const struct vi_id *env,
                                   const uint8_t tag[POLICY_RULE_TAG]);
/* Writes, for example, "rule 3 (spread: another of its guests is there)", to explain why a guest
 * isn't on a host. Returns out. */
const char *policy_rule_text(const struct policy_rule *r, char out[POLICY_RULE_TEXT]);
#define RULE_TEXT_OF(rule) policy_rule_text(rule, (char[POLICY_RULE_TEXT]){""})
/* Returns a bit for each `spread` rule with this guest. Rules share bits if there are over 8. */
uint8_t policy_rule_spreads(const struct policy_rules *r, const struct vi_id *env,
                            const uint8_t tag[POLICY_RULE_TAG]);
/* Returns a rule that keeps these two guests apart, or NULL. For plans that place several guests at
 * once. */
const struct policy_rule *policy_rule_apart(const struct policy_rules *r, const struct vi_id *env,
                                            const uint8_t a[POLICY_RULE_TAG],
                                            const uint8_t b[POLICY_RULE_TAG]);

#endif
