/* Characters that word processors, browsers and spreadsheets put in the place of plain ones, in
 * UTF-8. Each function returns how many bytes such a character at p has; 0: there is none. */
#ifndef PEER_CONFIG_CHARACTERS_H
#define PEER_CONFIG_CHARACTERS_H

#include <stddef.h>

/* A blank, also one without a width. */
size_t config_odd_blank(const char *p, size_t len);
/* A quotation mark. *kind: the plain one that it stands for. */
size_t config_odd_quote(const char *p, size_t len, char *kind);
/* A minus sign or a dash. */
size_t config_odd_minus(const char *p, size_t len);

#endif
