#include "peer/base/text.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"

size_t vi_utf8(const char *s, size_t n)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    const unsigned char *u = (const unsigned char *)s;
    size_t len = u[0] < 0x80       ? 1
                 : u[0] >> 5 == 6  ? 2
                 : u[0] >> 4 == 14 ? 3
                 : u[0] >> 3 == 30 ? 4
                                   : 0;
    uint32_t c = u[0] & (0xffU >> (len + 1));
    if (len < 2)
        return len;
    if (len > n)
        return 0;
    for (size_t i = 1; i < len; i++) {
        if ((u[i] & 0xc0) != 0x80)
            return 0;
        c = c << 6 | (u[i] & 0x3f);
    }
    return c < least[len] || c > 0x10ffff || (c >= 0xd800 && c < 0xe000) ? 0 : len;
}

bool vi_text_is_utf8(const char *s)
{
    for (size_t n = strlen(s), len; n; s += len, n -= len) {
        len = vi_utf8(s, n);
        if (!len)
            return false;
    }
    return true;
}

static bool append(char *out, size_t cap, const char *fmt, va_list ap)
{
    size_t at = strlen(out), last = cap - 1;
    int n = vsnprintf(out + at, cap - at, fmt, ap);
    if (n >= 0 && (size_t)n < cap - at)
        return true;

    while (last > at && (out[--last] & 0xc0) == 0x80)
        continue;
    if (n < 0 || !vi_utf8(out + last, cap - 1 - last))
        out[n < 0 ? at : last] = '\0';
    return false;
}

void vi_text_make_utf8(char *s)
{
    for (const char *end = s + strlen(s); s < end;) {
        size_t n = vi_utf8(s, (size_t)(end - s));
        if (n == 0)
            *s++ = '?';
        s += n;
    }
}

void vi_text_make_printable(char *s)
{
    for (; *s; s++)
        if (*s < ' ' || *s > '~')
            *s = '?';
}

bool vi_text_is_printable(const char *s)
{
    for (; *s; s++)
        if (*s < ' ' || *s > '~')
            return false;
    return true;
}

char *vi_text_ending(const char *text, const char *ending)
{
    size_t n = strlen(text), m = strlen(ending);
    return n > m && !strcmp(text + n - m, ending) ? (char *)text + n - m : NULL;
}

bool vi_text_add(char *out, size_t cap, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    bool fits = append(out, cap, fmt, ap);
    va_end(ap);
    return fits;
}

bool vi_text_item(char *out, size_t cap, const char *between, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    bool fits = (!out[0] || vi_text_add(out, cap, "%s", between)) && append(out, cap, fmt, ap);
    va_end(ap);
    return fits;
}

/* Hyphens and minus signs stand for one dash, a long dash for the two that were typed. */
static const char *dashes(const char *p)
{
    static const char *const one[] = {"\u2010", "\u2011", "\u2012", "\u2013", "\u2212"};
    for (unsigned i = 0; i < ARRAY_SIZE(one); i++)
        if (!strncmp(p, one[i], 3))
            return "-";
    return strncmp(p, "\u2014", 3) ? "" : "--";
}

bool vi_text_code(char *out, size_t cap, const char *text, const char *prefix)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_",
                      between[] = " \t\r\n>|\"'`";
    size_t n = strlen(prefix);
    const char *p = strstr(text, prefix);
    if (!p || n >= cap)
        return false;
    memcpy(out, prefix, n);
    for (p += n; *p; p++) {
        const char *dash = *p & 0x80 ? dashes(p) : "";
        if (n + 2 >= cap)
            return false;
        if (strchr(digits, *p)) {
            out[n++] = *p;
        } else if (*p & 0x80) { /* the rest of the character has none either */
            memcpy(out + n, dash, strlen(dash));
            n += strlen(dash);
        } else if (!strchr(between, *p))
            break;
    }
    out[n] = '\0';
    return !*p;
}

bool vi_text_has_word(const char *list, const char *word, char separator)
{
    size_t len = strlen(word);

    for (const char *at = list; len && (at = strstr(at, word)); at++)
        if ((at == list || at[-1] == separator) && (!at[len] || at[len] == separator))
            return true;
    return false;
}

bool vi_text_begins(const char *text, const char *beginning)
{
    return !strncmp(text, beginning, strlen(beginning));
}

bool vi_text_number(const char *text, uint64_t most, uint64_t *out)
{
    char *end;

    errno = 0;
    uint64_t n = strtoull(text, &end, 10);
    bool is_number = isdigit((unsigned char)*text) && !errno && !*end && n <= most;
    if (is_number)
        *out = n;
    return is_number;
}
