/* The tables of odd characters. See characters.h. */
#include "peer/common/config/characters.h"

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
