/* What the files of config/ share. */
#ifndef PEER_CONFIG_INTERNAL_H
#define PEER_CONFIG_INTERNAL_H

#include "peer/common/config/config.h"

/* ---- config.c: the table of settings ---- */

enum kind { TEXT, WORD, WHOLE, REAL, LIST, PART };

/* `what` is one or more whole sentences, which `config print` and violin.conf(5) show. PART is no
 * setting: its name is the heading of those that follow. */
struct key {
    const char *name;
    enum kind kind;
    size_t at;        /* in struct config */
    size_t count_at;  /* LIST: where the number of entries is */
    const char *text; /* default of TEXT and WORD */
    double number;    /* default of WHOLE and REAL */
    double least, most;
    const char *words; /* WORD: what is allowed, separated by '|' */
    const char *unit, *what;
};

const struct key *config_key_at(unsigned i);    /* parts included; NULL behind the last */
const struct key *config_key(const char *name); /* NULL: there is no such setting */
char *config_text_of(const struct config *c, const struct key *k);
void config_set_number(struct config *c, const struct key *k, double v);
/* "1 to 65535", "0 to 86400 s", "`observe` or `auto`"; "" for any text. */
void config_allowed(const struct key *k, char *out, size_t cap);

#endif
