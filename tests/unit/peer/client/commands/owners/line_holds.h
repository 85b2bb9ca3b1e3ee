/* What holds for any text that an owner sends. The fuzz target checks it, too. */
#ifndef TESTS_OWNER_LINE_HOLDS_H
#define TESTS_OWNER_LINE_HOLDS_H

#include <ctype.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/client/commands/owners/line.h"

/* A range gives words that the text doesn't have. */
static inline bool is_harmless(const char word[OWNER_WORD], const char *text)
{
    size_t len = strnlen(word, OWNER_WORD);
    bool may_be_counted = len && isdigit((unsigned char)word[len - 1]) && strpbrk(text, "[-");

    return memchr(word, 0, OWNER_WORD) && vi_text_is_printable(word) &&
           !strpbrk(word, "/~$`'\"\\;&|<>*?[] ") && (may_be_counted || strstr(text, word));
}

static inline bool owner_line_holds(const char *text)
{
    struct owner_line l;
    if (!owner_line_parse(&l, text))
        return l.why[0] && vi_text_is_printable(l.why);

    for (unsigned i = 0; i < OWNER_ARGS; i++)
        if (!is_harmless(l.arg[i], text))
            return false;
    return l.verb < OWNER_VERBS && strlen(text) <= OWNER_LINE_MAX && l.n_args <= OWNER_ARGS &&
           is_harmless(l.env, text) && is_harmless(l.month, text) && is_harmless(l.since, text) &&
           is_harmless(l.until, text) && is_harmless(l.run_time, text) &&
           (!l.yes || strstr(text, "-y")) &&
           (l.arg[0][0] || (l.verb != OWNER_RESIZE && l.verb != OWNER_CONSOLE));
}

#endif
