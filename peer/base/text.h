/* Texts that people type and paste, and texts that are put together. */
#ifndef PEER_BASE_TEXT_H
#define PEER_BASE_TEXT_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* How many bytes the UTF-8 character at s has (RFC 3629), of at most n; 0 if there is none. */
size_t vi_utf8(const char *s, size_t n);
bool vi_text_is_utf8(const char *s);
#define VI_NOT_UTF8 "is not a text in UTF-8: save it in that encoding" /* follows a file's name */
void vi_text_make_utf8(char *s);                                       /* other bytes become `?` */
bool vi_text_is_printable(const char *s); /* ASCII without control characters */
void vi_text_make_printable(char *s);     /* other bytes become `?` */

bool vi_text_begins(const char *text, const char *beginning);
/* Is the whole text a decimal number of at most `most`? Only then it sets *out. */
bool vi_text_number(const char *text, uint64_t most, uint64_t *out);
/* Where `ending` begins, if the text ends with it and has more; otherwise NULL. As with strchr(),
 * the caller may write there if the text is its own. */
char *vi_text_ending(const char *text, const char *ending);

/* For a function with the parameters `fmt, ...`: formats them into out. */
#define VI_FORMAT_ARGUMENTS(out, cap, fmt)                                                         \
    do {                                                                                           \
        va_list arguments;                                                                         \
        va_start(arguments, fmt);                                                                  \
        vsnprintf(out, cap, fmt, arguments);                                                       \
        va_end(arguments);                                                                         \
    } while (0)

/* Appends to the text in out. What doesn't fit is cut off between two characters: then false. */
bool vi_text_add(char *out, size_t cap, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* The same for an item of a list: `between` comes first, unless the text is empty. */
bool vi_text_item(char *out, size_t cap, const char *between, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* Copies a code that was pasted from a mail, a chat or a file: a prefix and then base64url. What
 * stands before the prefix is left out, such as a byte-order mark or the command that it belongs
 * to, and so are line breaks, blanks, quotes and quotation marks within the code. Dashes that a
 * word processor changed become plain again. A checksum in the code must find what this misses.
 * False: there is no such prefix, or the code and 2 bytes more don't fit. */
bool vi_text_code(char *out, size_t cap, const char *text, const char *prefix);

/* Is the word one of the list's, which have the separator between them? */
bool vi_text_has_word(const char *list, const char *word, char separator);

#endif
