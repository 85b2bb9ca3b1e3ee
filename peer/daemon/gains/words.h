/* Says what a move has gained, for people and for scripts. Pure. */
#ifndef PEER_GAINS_WORDS_H
#define PEER_GAINS_WORDS_H

#include "peer/daemon/gains/wire.h"

#define GAIN_TEXT 500

/* Returns out. */
const char *gain_text(const struct gain *g, const char *env, char out[GAIN_TEXT]);

/* The same fields are in the history and in `explain`. Those that don't apply are left out. */
struct gain_fields {
    unsigned n_words, n_numbers;
    struct {
        const char *name, *value; /* valid as long as the gain is */
    } word[3];
    struct {
        const char *name;
        double value;
    } number[4];
};
struct gain_fields gain_fields(const struct gain *g);

#endif
