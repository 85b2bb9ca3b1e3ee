/* See objections.h. */
#include "peer/base/objections.h"

#include <stdio.h>

#include "peer/base/text.h"

void objections_add(struct objections *f, bool certain, const char *fmt, ...)
{
    if (certain ? f->refusal[0] != '\0' : f->n == OBJECTIONS_WARNINGS)
        return;

    char *text = certain ? f->refusal : f->warning[f->n++];
    VI_FORMAT_ARGUMENTS(text, OBJECTION_TEXT, fmt);
    vi_text_make_utf8(text); /* a quotation may end within a character */
}
