/* What checks have found in an operator's input. What is certainly wrong is refused, and what is
 * doubtful gets a warning. */
#ifndef PEER_BASE_OBJECTIONS_H
#define PEER_BASE_OBJECTIONS_H

#include <stdbool.h>

#define OBJECTION_TEXT      300
#define OBJECTIONS_WARNINGS 12 /* further ones are left out */

struct objections {
    char refusal[OBJECTION_TEXT]; /* the first one; "": there is none */
    unsigned n;
    char warning[OBJECTIONS_WARNINGS][OBJECTION_TEXT];
};

void objections_add(struct objections *f, bool certain, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
#define objections_refuse(f, ...) objections_add(f, true, __VA_ARGS__)
#define objections_warn(f, ...)   objections_add(f, false, __VA_ARGS__)

#endif
