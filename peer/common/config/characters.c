/* The tables of odd characters. See characters.h. */
#include "peer/common/config/characters.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"

struct odd {
    const char *bytes;
    char plain;
};

static size_t find(const struct odd *odd, size_t n, const char *p, size_t len, char *plain)
{
    if (!len || !(*p & 0x80))
        return 0;
    for (size_t i = 0; i < n; i++) {
        size_t bytes = strlen(odd[i].bytes);
        if (bytes <= len && !memcmp(p, odd[i].bytes, bytes)) {
            *plain = odd[i].plain;
            return bytes;
        }
    }
    return 0;
}

size_t config_odd_blank(const char *p, size_t len)
{
    static const struct odd blanks[] = {{"\u00a0", ' '}, {"\u2002", ' '}, {"\u2003", ' '},
                                        {"\u2007", ' '}, {"\u2009", ' '}, {"\u200a", ' '},
                                        {"\u200b", ' '}, {"\u202f", ' '}, {"\u2060", ' '},
                                        {"\u3000", ' '}, {"\ufeff", ' '}};
    char plain;
    return find(blanks, ARRAY_SIZE(blanks), p, len, &plain);
}

size_t config_odd_quote(const char *p, size_t len, char *kind)
{
    static const struct odd quotes[] = {{"\u201c", '"'},  {"\u201d", '"'},  {"\u201e", '"'},
                                        {"\u201f", '"'},  {"\u00ab", '"'},  {"\u00bb", '"'},
                                        {"\u2018", '\''}, {"\u2019", '\''}, {"\u201a", '\''},
                                        {"\u201b", '\''}, {"\u2039", '\''}, {"\u203a", '\''}};
    return find(quotes, ARRAY_SIZE(quotes), p, len, kind);
}

size_t config_odd_minus(const char *p, size_t len)
{
    static const struct odd minus[] = {
        {"\u2212", '-'}, {"\u2010", '-'}, {"\u2011", '-'}, {"\u2013", '-'}};
    char plain;
    return find(minus, ARRAY_SIZE(minus), p, len, &plain);
}

static size_t put_utf8(char *out, uint32_t c)
{
    size_t n = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t i = n; i-- > 1; c >>= 6)
        out[i] = (char)(0x80 | (c & 0x3f));
    out[0] = (char)(n == 1 ? c : (0xf00U >> n & 0xf0) | c);
    return n;
}

char *config_from_utf16(const char *text, size_t len, size_t *out_len)
{
    const uint8_t *p = (const uint8_t *)text;
    bool little = len >= 2 && p[0] == 0xff && p[1] == 0xfe,
         big = len >= 2 && p[0] == 0xfe && p[1] == 0xff;
    char *out = little || big ? malloc(len / 2 * 3 + 1) : NULL;
    uint32_t high = 0;
    size_t n = 0;
    for (size_t i = 2; out && i + 1 < len; i += 2) {
        uint32_t c = (uint32_t)(p[i + little] << 8 | p[i + big]);
        if (c >= 0xd800 && c < 0xdc00) { /* the first half of a character */
            high = c;
            continue;
        }
        if (high && c >= 0xdc00 && c < 0xe000)
            c = 0x10000 + ((high & 0x3ff) << 10 | (c & 0x3ff));
        high = 0;
        n += put_utf8(out + n, c);
    }
    if (out)
        *out_len = n;
    return out;
}
