/* See objections.h. */
#include "peer/base/objections.h"

#include <stdarg.h>
#include <stdio.h>

#include "peer/base/text.h"

void objections_add(struct objections *f, bool certain, const char *fmt, ...)
{
    va_list args;
    if (certain ? f->refusal[0] != '\0' : f->n == OBJECTIONS_WARNINGS)
        return;

    char *text = certain ? f->refusal : f->warning[f->n++];
    va_start(args, fmt);
    vsnprintf(text, OBJECTION_TEXT, fmt, args);
    va_end(args);
    vi_text_make_utf8(text); /* a quotation may end within a character */
}
