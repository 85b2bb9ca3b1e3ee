/* Parses a line of /proc/self/mountinfo in place. */
#include "deploy/guest/agent/mountinfo.h"

#include <stdlib.h>
#include <string.h>

#define DIGITS_MOST 10 /* of a 32-bit number */

/* These fields begin each line. Any number of tags follows, then `-`, the type and the source. */
enum { ID, PARENT, DEVICE, ROOT, PATH, OPTIONS, FIRST_FIELDS };

static bool parse_number(const char *text, uint32_t *number)
{
    size_t digits = text ? strspn(text, "0123456789") : 0;
    if (!digits || digits > DIGITS_MOST || text[digits])
        return false;

    unsigned long long value = strtoull(text, NULL, 10);
    *number = (uint32_t)value;
    return value <= UINT32_MAX;
}

/* Returns the byte for which `text` begins with a backslash and three octal digits, or 0. */
static unsigned char escaped_byte(const char *text)
{
    bool is_escape = text[0] == '\\' && text[1] >= '0' && text[1] <= '3' && text[2] >= '0' &&
                     text[2] <= '7' && text[3] >= '0' && text[3] <= '7';
    if (!is_escape)
        return 0;
    return (unsigned char)((text[1] - '0') * 64 + (text[2] - '0') * 8 + (text[3] - '0'));
}

static const char *unescape(char *text)
{
    char *to = text;

    for (const char *from = text; *from;) {
        unsigned char byte = escaped_byte(from);

        *to++ = byte ? (char)byte : *from;
        from += byte ? strlen("\\040") : 1;
    }
    *to = '\0';
    return text;
}

bool mountinfo_parse(char *line, struct mountinfo *out)
{
    char *field[FIRST_FIELDS];
    const char *tag;

    line[strcspn(line, "\n")] = '\0';
    for (unsigned i = 0; i < FIRST_FIELDS; i++)
        field[i] = strsep(&line, " ");
    do
        tag = strsep(&line, " ");
    while (tag && strcmp(tag, "-") != 0);

    char *type = strsep(&line, " ");
    char *source = strsep(&line, " ");
    if (!source) /* strsep() has found all earlier fields if it finds this one */
        return false;

    char *minor_text = field[DEVICE];
    const char *major_text = strsep(&minor_text, ":");
    out->path = unescape(field[PATH]);
    out->type = unescape(type);
    out->source = unescape(source);
    return parse_number(field[ID], &out->id) && parse_number(major_text, &out->major) &&
           parse_number(minor_text, &out->minor);
}
