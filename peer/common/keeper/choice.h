/* The guests of an environment that its protection or a receiver's replicas cover. Pure.
 *
 * A choice must fit into a signed record, so it has short hashes. A guest is named if its UUID or
 * its name is: the first outlasts a rename, and the second a start by `xl` with another UUID. */
#ifndef PEER_KEEPER_CHOICE_H
#define PEER_KEEPER_CHOICE_H

#include "peer/base/id.h"

#define CHOICE_GUESTS 20 /* no more fit beside the longest certificate */
#define CHOICE_TAG    4
#define CHOICE_TOKEN  (1 + 4 * CHOICE_TAG + 1) /* `#`, both tags in hexadecimal digits, and NUL */

/* These numbers are sent and stored. */
enum choice_kind { CHOICE_ALL, CHOICE_ONLY, CHOICE_WITHOUT };

/* A tag of zeros isn't known yet. */
struct chosen_guest {
    uint8_t uuid[CHOICE_TAG], name[CHOICE_TAG];
};

/* All zeros cover all guests. */
struct guest_choice {
    enum choice_kind kind;
    unsigned n;
    struct chosen_guest guest[CHOICE_GUESTS];
};

struct codec;

/* Its two fields, for F_STRUCT() in a tuple. */
extern const struct codec guest_choice_codec;
bool choice_is_valid(const struct guest_choice *c);
/* "only" or "without", as options, parameters and keys have it. NULL for CHOICE_ALL. */
const char *choice_word(enum choice_kind kind);

/* Either may be NULL. */
struct chosen_guest chosen_guest_of(const struct vi_id *uuid, const char *name);
bool chosen_has_uuid(const struct chosen_guest *g, const struct vi_id *uuid);
bool chosen_has_name(const struct chosen_guest *g, const char *name);
/* How a guest is shown whose name isn't known. Returns out. */
const char *chosen_token(const struct chosen_guest *g, char out[CHOICE_TOKEN]);
bool chosen_token_read(struct chosen_guest *out, const char *text);

/* The place that names this guest, by its UUID rather than its name; -1: there is none. */
int choice_find(const struct guest_choice *c, const struct vi_id *uuid, const char *name);
bool choice_covers(const struct guest_choice *c, const struct vi_id *uuid, const char *name);
/* Do they mean the same guests, whatever their order and their present names? */
bool choice_is_like(const struct guest_choice *a, const struct guest_choice *b);
bool choice_equal(const struct guest_choice *a, const struct guest_choice *b);
/* Keeps the guests sorted, and has each once. There must be space. */
void choice_add(struct guest_choice *c, struct chosen_guest g);
/* The guest at this place has this UUID and name now. Places may change. */
void choice_update(struct guest_choice *c, unsigned place, const struct vi_id *uuid,
                   const char *name);

#endif
